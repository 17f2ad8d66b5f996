//! A member that lost its disk sends no vote where it may have sent one before.

use byzantine_consensus::limits::EMPTY_WINDOWS;
use byzantine_consensus::{Abstention, Event, Frame, Sequence, Status, View};

use crate::group::{ALL, BACKUPS, Group, TIMEOUT};

/// Member 2 has lost its disk after three sequences, and hears nobody yet.
fn wiped() -> Group {
    let mut group = Group::new(4, 1, 8);
    group.serve(0, 3);
    group.wipe(2);
    group.network.isolate(2);
    group.network.sent.clear();
    group.start(2);
    group
}

#[test]
fn its_bound_comes_from_a_quorum_and_one_report_moves_it_neither_way() {
    for lie in [0, u64::MAX] {
        let mut group = wiped();
        for (id, known) in [(0, 3), (1, 3), (3, lie)] {
            assert_eq!(group.standing(2).abstention, Some(Abstention::Unbounded));
            let status = Status {
                committed: Sequence(known),
                certified: Sequence(known),
                ..Status::default()
            };
            group.forge(id, &[2], &Frame::Status(status));
        }
        group.handle(2, Event::Renew);
        group.reboot(&[2]);
        assert_eq!(
            group.standing(2).abstention,
            Some(Abstention::Until {
                sequence: Sequence(3 + 8),
                view: View(0)
            })
        );
    }
}

#[test]
fn it_sends_no_vote_meanwhile() {
    let mut group = wiped();
    group.network.heal();
    group.network.withhold("STATUS", &[2]);
    group.advance(TIMEOUT);
    group.serve(2, 1);
    group.odd(ALL, true);
    group.serve(2, 1);
    (0..2).for_each(|view| group.end_view(view, ALL));
    assert_eq!(group.calls(), [5; 4]);
    for kind in [
        "PRE-PREPARE",
        "PREPARE",
        "COMMIT",
        "RESULT",
        "PROMISE",
        "ATTEST",
        "VIEW-CHANGE",
        "NEW-VIEW",
    ] {
        assert_eq!(group.said(2, kind), []);
    }
}

#[test]
fn a_view_that_it_alone_knows_to_have_ended_ends_for_all() {
    let mut group = wiped();
    group.end_view(0, &[2]);
    group.network.heal();
    group.advance(5 * TIMEOUT);
    assert_eq!(group.standing(2).abstention, None);
    group.assert_at_rest();
}

#[test]
fn a_liar_that_tells_the_primary_alone_that_it_abstains_evicts_nobody() {
    let mut group = Group::new(4, 1, 8);
    group.crash(3);
    for _ in 0..200 {
        let certified = group.replica(0).standing().certified;
        let status = Status {
            awaits: Some(certified + 8),
            certified,
            ..Status::default()
        };
        group.forge(3, &[0], &Frame::Status(status));
        group.advance(250);
    }
    let empty = group.certified()[1];
    assert!(
        (8..=EMPTY_WINDOWS * 8).contains(&empty),
        "{empty} empty batches"
    );
    assert_eq!([0, 1, 2].map(|id| group.reasons(id)).concat(), []);
}

/// Rule 89: its app may respond otherwise this time, and must then be given up.
#[test]
fn a_batch_on_which_it_may_have_voted_is_marked_until_it_votes_again() {
    let mut group = Group::new(4, 1, 8);
    group.network.withhold("ATTEST", ALL);
    group.serve(0, 1);
    assert_eq!(group.said(2, "RESULT").len(), 1);
    group.wipe(2);
    group.start(2);
    group.advance_until(5 * TIMEOUT, |it| it.calls()[2] == 1);
    assert_eq!((group.calls(), group.certified()), (vec![1; 4], vec![0; 4]));
    assert_eq!(group.nodes[2].host.app.abstained, [1]);

    group.network.heal();
    group.advance(10 * TIMEOUT);
    assert_eq!(group.standing(2).abstention, None);
    group.serve(0, 1);
    assert_eq!(group.calls(), [2; 4]);
    let marked = group.nodes.iter().map(|it| it.host.app.abstained.len());
    assert_eq!(Vec::from_iter(marked), [0, 0, 1, 0]);
}

/// Rule 89: so no new write can make more than f members give up their apps.
#[test]
fn no_new_batch_runs_while_more_than_f_abstain() {
    for ids in [&BACKUPS[..2], BACKUPS] {
        let mut group = Group::new(4, 1, 8);
        for id in ids {
            group.wipe(*id);
        }
        group.reboot(ids);
        group.serve(0, 1);
        group.advance(10 * TIMEOUT);
        assert_eq!(group.calls(), [0; 4]);
    }
}
