//! Rules 103 and 104: the times of calls under load, and under a primary that misplaces its timestamps.

use std::time::Duration;

use byzantine_consensus::limits::BATCH_REQUESTS;
use byzantine_consensus::{Content, Event, UnixMillis};

use crate::group::forge::vote;
use crate::group::{BACKUPS, Group};

fn times(group: &Group) -> Vec<u64> {
    let all = group.nodes[1].host.app.times.values();
    all.map(|it| it.0).collect()
}

/// Proposes two requests as the primary of view 0.
fn propose_at(group: &mut Group, sequence: u64, at: UnixMillis) -> byzantine_consensus::Vote {
    let requests = [group.new_request(), group.new_request()];
    let mut batch = group.batch(sequence, &requests);
    if let Content::Requests { time, .. } = &mut batch.content {
        *time = at;
    }
    group.propose(0, BACKUPS, &batch, &requests);
    vote(0, &batch)
}

#[test]
fn a_primary_that_goes_back_repeats_a_time_but_never_reverses_it() {
    let mut group = Group::of_four();
    let now = group.time().unix.0;
    for (sequence, at) in (1..).zip([now, now - 500, now + 1]) {
        propose_at(&mut group, sequence, UnixMillis(at));
    }
    let at = now * 1000;
    assert_eq!(times(&group), [at - 1000, at, at, at, at + 500, at + 1000]);
}

#[test]
fn a_backup_agrees_as_soon_as_a_timestamp_is_within_the_bound() {
    let mut group = Group::of_four();
    let beyond = group.config.clock_bound + Duration::from_millis(3);
    let at = group.time().unix.after(beyond);
    let vote = propose_at(&mut group, 1, at);
    let waited = group.advance_until(1000, |group| group.agreed(1, vote));
    assert_eq!(waited, Some(Duration::from_millis(3)));
}

#[test]
fn under_any_load_calls_stay_apart_and_the_lead_stays_bounded() {
    for (bound, lead) in [(1000, 250), (100, 25), (86_400_000, 250)] {
        let mut group = Group::of_four();
        group.config.clock_bound = Duration::from_millis(bound);
        group.reboot(&[0, 1, 2, 3]);
        group.advance(5000);
        let mut sent = 0;
        for count in [BATCH_REQUESTS, BATCH_REQUESTS, 1, 1, 7, 1, 1, 100, 1, 1] {
            let requests = (0..count).map(|_| group.new_request()).collect();
            group.handle(1, Event::Submitted(requests));
            sent += count;
            let waited = group.advance_until(1, |group| group.calls() == [sent; 4]);
            assert!(waited.is_some(), "{sent} requests, bound {bound}");
            assert!(group.standing(1).time.0 <= group.time().unix.0 + lead + 1);
        }
        assert!(group.standing(1).time.0 >= group.time().unix.0 + lead);
        assert!(times(&group).is_sorted_by(|one, next| one < next));
    }
}
