//! When a member votes for a restart point, and when the votes make one.

use byzantine_recovery::{LastPoint, PointVote, PointVoter, REPAIR_INTERVAL_MS};

const LAST: LastPoint = LastPoint::new(10, 1000);
const DUE: u64 = 1000 + REPAIR_INTERVAL_MS;

/// A crash-safe app that serves, and has had the calls up to 20.
fn healthy() -> PointVoter {
    let mut voter = PointVoter::default();
    (voter.last_point, voter.last_call) = (LAST, 20);
    (voter.is_serving, voter.is_crash_safe) = (true, true);
    voter
}

#[test]
fn a_point_needs_enough_votes_that_the_last_one_has_not_fulfilled() {
    let yields = |calls: &[u64]| {
        let votes = calls
            .iter()
            .copied()
            .map(PointVote::demand)
            .collect::<Vec<_>>();
        LAST.yields_to(&votes, 2, 1000)
    };
    assert!(yields(&[11, 15]) && yields(&[10, 11, 11]));
    assert!(!yields(&[]) && !yields(&[11]) && !yields(&[10, 11]));
}

#[test]
fn a_repair_counts_only_an_interval_after_the_last_point() {
    let mixed = [PointVote::repair(11), PointVote::demand(11)];
    assert!(!LAST.yields_to(&mixed, 2, DUE - 1) && LAST.yields_to(&mixed, 2, DUE));
    assert!(
        LastPoint::default().yields_to(&mixed, 2, 0),
        "there is no last point"
    );
    assert!(!LastPoint::new(10, u64::MAX - 1).yields_to(&mixed, 2, u64::MAX - 1));
}

#[test]
fn a_healthy_member_seconds_only_a_vote_for_a_call_since_its_last_point() {
    let answer = |call| healthy().vote(&[PointVote::repair(call)], DUE);
    assert_eq!([11, 20].map(answer), [Some(PointVote::repair(11)); 2]);
    assert_eq!([10, 21, u64::MAX].map(answer), [None; 3]);
    assert_eq!(healthy().vote(&[], DUE), None);
}

#[test]
fn it_seconds_nothing_within_the_interval_or_while_it_does_not_serve() {
    let (mut voter, others) = (healthy(), [PointVote::demand(15)]);
    assert_eq!(voter.vote(&others, DUE - 1), None);
    assert_eq!(
        voter.vote(&others, DUE),
        Some(PointVote::repair(11)),
        "it repeats no demand"
    );
    voter.is_serving = false;
    assert_eq!(voter.vote(&others, DUE), None);
}

#[test]
fn a_member_whose_replay_differs_votes_at_once() {
    let mut voter = healthy();
    (voter.is_serving, voter.differs_at) = (false, Some(17));
    assert_eq!(voter.vote(&[], 0), Some(PointVote::repair(17)));
}

#[test]
fn without_crash_safety_only_a_demand_that_is_not_fulfilled_makes_a_vote() {
    let (mut voter, others) = (healthy(), [PointVote::repair(15), PointVote::demand(15)]);
    voter.is_crash_safe = false;
    for differs_at in [None, Some(17)] {
        voter.differs_at = differs_at;
        let made = [None, Some(10), Some(11)].map(|demanded| {
            voter.demanded = demanded;
            voter.vote(&others, DUE)
        });
        assert_eq!(made, [None, None, Some(PointVote::demand(11))]);
    }
}
