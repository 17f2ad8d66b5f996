//! The places of restart points, whichever way a replica learns the order.

use std::ops::Range;

use byzantine_consensus::{Sequence, UnixMillis};
use byzantine_recovery::RestartSchedule;

type Batch = (Sequence, UnixMillis, Range<u64>);

/// The last call, the sequence and the time.
type Point = (u64, u64, u64);

/// Sequences from 1 on with so many calls each. The time is ten times the sequence.
fn order(sizes: &[u64]) -> Vec<Batch> {
    let mut next = 1;
    let batch = |(sequence, size): (u64, &u64)| {
        next += size;
        let time = UnixMillis(10 * sequence);
        (Sequence(sequence), time, next - size..next)
    };
    (1..).zip(sizes).map(batch).collect()
}

fn points(mut schedule: RestartSchedule, batches: &[Batch]) -> Vec<Point> {
    let mut points = Vec::new();
    for (sequence, time, calls) in batches {
        schedule.observe(*sequence, *time, calls);
        while let Some(point) = schedule.point() {
            points.push((point.ordinal, point.sequence.0, point.time.0));
            schedule.count_from(point.ordinal);
            schedule.observe(*sequence, *time, calls);
        }
    }
    points
}

fn idle(sizes: &[u64]) -> Vec<Point> {
    points(RestartSchedule::new(10, Some(30), 0), &order(sizes))
}

#[test]
fn a_due_point_follows_the_first_call_before_a_sequence_without_calls() {
    assert_eq!(idle(&[9, 0, 0]), []);
    assert_eq!(idle(&[9, 0, 1]), [], "the next sequence is not known yet");
    assert_eq!(idle(&[9, 0, 1, 0]), [(10, 3, 30)]);
    assert_eq!(idle(&[12, 5, 0, 0, 9, 0, 1, 0]), [(17, 2, 20), (27, 7, 70)]);
}

#[test]
fn a_point_is_forced_before_the_call_that_would_exceed_the_limit() {
    assert_eq!(idle(&[20, 10]), []);
    assert_eq!(idle(&[20, 10, 1]), [(30, 2, 30)]);
    assert_eq!(idle(&[20, 10, 0, 1]), [(30, 2, 20)], "it is idle after all");
    assert_eq!(idle(&[5, 70, 0]), [(30, 1, 20), (60, 1, 20), (75, 2, 20)]);
}

#[test]
fn the_exact_rule_ignores_idle_moments_and_takes_the_time_of_the_next_call() {
    for at_most in [None, Some(10), Some(3)] {
        let found = points(
            RestartSchedule::new(10, at_most, 0),
            &order(&[10, 0, 0, 15, 0, 5, 0]),
        );
        assert_eq!(found, [(10, 3, 40), (20, 3, 40)]);
    }
}

#[test]
fn a_flood_of_empty_batches_causes_no_more_points_than_the_exact_rule() {
    let flood: Vec<u64> = (0..200).flat_map(|_| [1, 0, 0, 0]).collect();
    let ordinals: Vec<u64> = idle(&flood).iter().map(|it| it.0).collect();
    assert_eq!(ordinals, (10..=200).step_by(10).collect::<Vec<_>>());
}

#[test]
fn counting_begins_at_the_origin() {
    let batches = order(&[12, 0, 4, 0, 1, 0]);
    let from = |origin| points(RestartSchedule::new(10, Some(30), origin), &batches);
    assert_eq!(from(7), [(17, 5, 50)]);
    assert_eq!(from(u64::MAX), []);
}

#[test]
fn only_what_is_known_to_precede_the_point_may_run_early() {
    let mut schedule = RestartSchedule::new(10, Some(13), 0);
    assert!(schedule.admits(Sequence(9), 10) && !schedule.admits(Sequence(9), 11));
    assert!(schedule.covers(Sequence(9), 9) && !schedule.covers(Sequence(9), 10));
    schedule.observe(Sequence(4), UnixMillis(0), &(9..13));
    assert!(schedule.admits(Sequence(5), 13) && !schedule.admits(Sequence(6), 13));
    assert!(schedule.covers(Sequence(4), 12) && !schedule.covers(Sequence(5), 12));
    schedule.observe(Sequence(5), UnixMillis(0), &(13..14));
    assert!(!schedule.admits(Sequence(6), 14), "the point is forced");
}

#[test]
fn all_ways_to_learn_the_order_give_the_same_points() {
    let mut compared = 0;
    for seed in 0..500 {
        let mut random = fastrand::Rng::with_seed(seed);
        let sizes = (0..60).map(|_| random.choice([0, 1, 1, 2, 5, 40]).unwrap());
        // The last batch lets a replica that sees only calls know of every gap.
        let batches = order(&sizes.chain([1]).collect::<Vec<_>>());
        let schedule = |origin| RestartSchedule::new(10, Some(10 + seed % 25), origin);
        let whole = points(schedule(0), &batches);

        let one_by_one = batches.iter().flat_map(|(sequence, time, calls)| {
            calls.clone().map(|it| (*sequence, *time, it..it + 1))
        });
        let one_by_one: Vec<_> = one_by_one.collect();
        assert_eq!(points(schedule(0), &one_by_one), whole, "seed {seed}");

        let noisy = batches.iter().flat_map(|batch| {
            let other = &batches[random.usize(..batches.len())];
            [other.clone(), batch.clone()]
        });
        let mut noisy: Vec<_> = noisy.collect();
        noisy.extend(batches.iter().cloned());
        assert_eq!(points(schedule(0), &noisy), whole, "seed {seed}");

        for (index, (ordinal, sequence, _)) in whole.iter().enumerate() {
            let kept = &batches[usize::try_from(*sequence).unwrap()..];
            assert_eq!(points(schedule(*ordinal), kept), whole[index + 1..]);
            compared += 1;
        }
    }
    assert!(compared > 5000, "{compared}");
}

#[test]
fn a_converted_app_has_its_first_point_at_the_pause_and_counts_from_there() {
    let converted = |call, sizes: &[u64]| {
        let mut schedule = RestartSchedule::new(10, Some(30), 0);
        schedule.begin_after(call);
        points(schedule, &order(sizes))
    };
    assert_eq!(converted(52, &[12, 0, 40, 0]), []);
    let both = [(52, 4, 50), (62, 5, 50)];
    assert_eq!(converted(52, &[12, 0, 40, 0, 10, 0]), both);
    assert_eq!(converted(3, &[3, 0, 1]), [(3, 2, 30)]);
    assert_eq!(converted(0, &[10, 0]), [(10, 1, 10)]);
}
