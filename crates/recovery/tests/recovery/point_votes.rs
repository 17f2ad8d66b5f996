//! When a member wishes for a restart point, and when wishes make one.

use byzantine_recovery::{LastPoint, REPAIR_INTERVAL_MS, Wish, Wisher};

const LAST: LastPoint = LastPoint::new(10, 1000);
const DUE: u64 = 1000 + REPAIR_INTERVAL_MS;

/// A crash-safe app that serves, and has had the calls up to 20.
fn healthy() -> Wisher {
    let mut wisher = Wisher::default();
    (wisher.last_point, wisher.last_call) = (LAST, 20);
    (wisher.is_serving, wisher.is_crash_safe) = (true, true);
    wisher
}

#[test]
fn a_point_needs_enough_wishes_that_the_last_one_has_not_fulfilled() {
    let yields = |calls: &[u64]| {
        let wishes = calls.iter().copied().map(Wish::demand).collect::<Vec<_>>();
        LAST.yields_to(&wishes, 2, 1000)
    };
    assert!(yields(&[11, 15]) && yields(&[10, 11, 11]));
    assert!(!yields(&[]) && !yields(&[11]) && !yields(&[10, 11]));
}

#[test]
fn a_repair_counts_only_an_interval_after_the_last_point() {
    let mixed = [Wish::repair(11), Wish::demand(11)];
    assert!(!LAST.yields_to(&mixed, 2, DUE - 1) && LAST.yields_to(&mixed, 2, DUE));
    assert!(
        LastPoint::default().yields_to(&mixed, 2, 0),
        "there is no last point"
    );
    assert!(!LastPoint::new(10, u64::MAX - 1).yields_to(&mixed, 2, u64::MAX - 1));
}

#[test]
fn a_healthy_member_seconds_only_a_wish_for_a_call_since_its_last_point() {
    let answer = |call| healthy().wish(&[Wish::repair(call)], DUE);
    assert_eq!([11, 20].map(answer), [Some(Wish::repair(11)); 2]);
    assert_eq!([10, 21, u64::MAX].map(answer), [None; 3]);
    assert_eq!(healthy().wish(&[], DUE), None);
}

#[test]
fn it_seconds_nothing_within_the_interval_or_while_it_does_not_serve() {
    let (mut wisher, others) = (healthy(), [Wish::demand(15)]);
    assert_eq!(wisher.wish(&others, DUE - 1), None);
    assert_eq!(
        wisher.wish(&others, DUE),
        Some(Wish::repair(11)),
        "it repeats no demand"
    );
    wisher.is_serving = false;
    assert_eq!(wisher.wish(&others, DUE), None);
}

#[test]
fn a_member_whose_replay_differs_wishes_at_once() {
    let mut wisher = healthy();
    (wisher.is_serving, wisher.differs_at) = (false, Some(17));
    assert_eq!(wisher.wish(&[], 0), Some(Wish::repair(17)));
}

#[test]
fn without_crash_safety_only_a_demand_that_is_not_fulfilled_makes_a_wish() {
    let (mut wisher, others) = (healthy(), [Wish::repair(15), Wish::demand(15)]);
    wisher.is_crash_safe = false;
    for differs_at in [None, Some(17)] {
        wisher.differs_at = differs_at;
        let made = [None, Some(10), Some(11)].map(|demanded| {
            wisher.demanded = demanded;
            wisher.wish(&others, DUE)
        });
        assert_eq!(made, [None, None, Some(Wish::demand(11))]);
    }
}
