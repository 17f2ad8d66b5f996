//! Requested restart points among scheduled ones, whichever way a replica learns the order.

use std::ops::Range;

use byzantine_consensus::{Sequence, UnixMillis};
use byzantine_proof::Digest;
use byzantine_recovery::{
    LastPoint, PointCause, PointFinder, PointRequest, PointVote, REPAIR_INTERVAL_MS, RestartPlace,
    RestartSchedule,
};

type Batch = (Sequence, UnixMillis, Range<u64>);

/// The last call, the sequence, the sequence whose time it has, and the cause.
type Point = (u64, u64, u64, PointCause);

/// Three sequences make an interval.
const STEP: u64 = REPAIR_INTERVAL_MS / 3;

const VOTES: PointCause = PointCause::Votes;
const SCHEDULE: PointCause = PointCause::Schedule;
const PAUSE: PointCause = PointCause::Pause;

/// Sequences with `|` between them, and a letter for each call. It is for the app (`.`), a `v`ote,
/// an `a`doption, or has f+1 votes: `d`emands or `r`epairs for the call before it, `o`ld demands for
/// the first call, or demands for a `f`uture one. A sequence that is only `P` begins a pause.
struct Log {
    calls: Vec<char>,
    batches: Vec<Batch>,
    pauses: Vec<RestartPlace>,
}

impl Log {
    fn new(text: &str) -> Self {
        let (mut next, mut pauses) = (1, Vec::new());
        let batch = |(sequence, calls): (u64, &str)| {
            let (first, time) = (next, UnixMillis(sequence * STEP));
            if calls == "P" {
                pauses.push(RestartPlace::new(first - 1, Sequence(sequence), time));
            } else {
                next += calls.len() as u64;
            }
            (Sequence(sequence), time, first..next)
        };
        Self {
            calls: text.chars().filter(|it| !"|P".contains(*it)).collect(),
            batches: (1..).zip(text.split('|')).map(batch).collect(),
            pauses,
        }
    }

    fn request(&self, call: u64) -> Option<PointRequest> {
        let vote = match self.calls[usize::try_from(call).unwrap() - 1] {
            '.' => return None,
            'v' => return Some(PointRequest::Nothing),
            'a' => return Some(PointRequest::Adoption(Digest::of(b"files"))),
            'd' => PointVote::demand(call - 1),
            'r' => PointVote::repair(call - 1),
            'o' => PointVote::demand(1),
            _ => PointVote::demand(u64::MAX),
        };
        Some(PointRequest::Votes(vec![vote; 2], 2))
    }

    fn show(&self, finder: &mut PointFinder, sequence: usize) {
        finder.observe(self.batches[sequence - 1].clone(), |it| self.request(it));
    }

    /// After each point the finder is shown these batches again.
    fn read(&self, mut finder: PointFinder, batches: &[Batch]) -> Vec<Point> {
        let (mut points, mut shown) = (Vec::new(), batches.iter());
        while let Some(batch) = shown.next() {
            finder.observe(batch.clone(), |it| self.request(it));
            if let Some((place, cause)) = finder.with_pauses(self.pauses.clone()).point() {
                points.push((place.ordinal, place.sequence.0, place.time.0 / STEP, cause));
                finder.count_from(LastPoint::new(place.ordinal, place.time.0));
                shown = batches.iter();
            }
        }
        points
    }
}

fn finder(every: u64, at_most: u64) -> PointFinder {
    PointFinder::new(RestartSchedule::new(every, Some(at_most), 0))
}

fn points(finder: PointFinder, text: &str) -> Vec<Point> {
    let log = Log::new(text);
    log.read(finder, &log.batches)
}

fn requested(text: &str) -> Vec<u64> {
    points(finder(100, 100), text)
        .iter()
        .map(|it| it.0)
        .collect()
}

fn adoption() -> PointCause {
    PointCause::Adoption(Digest::of(b"files"))
}

#[test]
fn a_point_lies_directly_after_its_request_and_covers_only_whole_sequences() {
    let found = |text| points(finder(100, 100), text);
    assert_eq!(found("..|.d"), [(4, 2, 2, VOTES)]);
    assert_eq!(found("..|d."), [(3, 1, 2, VOTES)]);
    assert_eq!(found(".d.d"), [(2, 0, 1, VOTES), (4, 1, 1, VOTES)]);
}

#[test]
fn votes_need_a_call_for_the_app_since_the_last_point_and_an_adoption_does_not() {
    assert_eq!(requested("vd|.d|vd|d|.|d"), [4, 9]);
    assert_eq!(
        points(finder(100, 100), "a|a"),
        [(1, 1, 1, adoption()), (2, 2, 2, adoption())]
    );
}

#[test]
fn a_pause_is_a_point_unless_no_call_has_followed_the_last() {
    let found = |text| points(finder(100, 100), text);
    assert_eq!(found("..|P||.|P"), [(2, 2, 2, PAUSE), (3, 5, 5, PAUSE)]);
    assert_eq!(found("P||..|P||P||."), [(2, 4, 4, PAUSE)]);
    assert_eq!(found(".d|P||."), [(2, 1, 1, VOTES)]);
    assert_eq!(found(".|P||.d"), [(1, 2, 2, PAUSE), (3, 4, 4, VOTES)]);
}

#[test]
fn a_pause_replaces_a_forced_point_and_follows_an_idle_one() {
    assert_eq!(points(finder(3, 3), "...|P||."), [(3, 2, 2, PAUSE)]);
    assert_eq!(points(finder(3, 9), "...|P||."), [(3, 1, 1, SCHEDULE)]);
    assert_eq!(
        points(finder(3, 3), "....|P||...|."),
        [(3, 0, 1, SCHEDULE), (4, 2, 2, PAUSE), (7, 4, 5, SCHEDULE)]
    );
}

#[test]
fn no_call_passes_a_pause_and_a_conversion_ignores_earlier_ones() {
    let (log, mut finder) = (Log::new("..|P||.."), finder(100, 100));
    (1..=4).for_each(|sequence| log.show(&mut finder, sequence));
    let paused = finder.with_pauses(log.pauses.clone());
    assert_eq!(paused.last_call(), 2);
    assert!(paused.is_clear_through(1) && !paused.is_clear_through(2));
    finder.begin_after(3);
    assert!(!finder.with_pauses(log.pauses).has_pause());
}

#[test]
fn a_vote_causes_one_point_at_most() {
    assert_eq!(requested(".o|.o|.o"), [2]);
    assert_eq!(requested(".f|.f|.f"), [0; 0]);
}

#[test]
fn a_repair_waits_for_the_interval_after_a_point_of_any_kind() {
    assert_eq!(requested(".r|.r|.r|.r|.r"), [2, 8]);
    assert_eq!(requested(".r|.d|.r|.r|.r"), [2, 4, 10]);
    assert_eq!(requested("a|.r|.r|.r"), [1, 7]);
    let found = points(finder(4, 9), "....||.r|r");
    assert_eq!(found, [(4, 1, 1, SCHEDULE), (7, 4, 4, VOTES)]);
}

#[test]
fn the_schedule_counts_from_a_requested_point() {
    assert_eq!(
        points(finder(3, 3), ".d|..|.."),
        [(2, 1, 1, VOTES), (5, 2, 3, SCHEDULE)]
    );
    assert_eq!(
        points(finder(3, 9), ".d|..||.|"),
        [(2, 1, 1, VOTES), (5, 4, 4, SCHEDULE)]
    );
}

#[test]
fn of_two_points_after_one_call_the_requested_one_counts() {
    assert_eq!(points(finder(3, 3), "..d|."), [(3, 1, 1, VOTES)]);
    assert_eq!(points(finder(3, 9), "..a|"), [(3, 1, 1, adoption())]);
    assert_eq!(points(finder(3, 3), "..f|."), [(3, 1, 2, SCHEDULE)]);
}

#[test]
fn a_point_precedes_the_first_call_after_a_recovery_unless_a_scheduled_one_does() {
    let first = |mut finder: PointFinder, text| {
        finder.renew_after(Some(Sequence(2)));
        points(finder, text).first().copied()
    };
    let recovery = PointCause::Recovery;
    assert_eq!(first(finder(9, 9), ".|..|"), None);
    assert_eq!(first(finder(9, 9), ".|..||d."), Some((3, 3, 4, recovery)));
    assert_eq!(first(finder(2, 9), ".|..|."), Some((3, 2, 3, recovery)));
    assert_eq!(first(finder(2, 9), ".|..||."), Some((3, 2, 2, SCHEDULE)));
    assert_eq!(first(finder(3, 3), ".|..|."), Some((3, 2, 3, SCHEDULE)));
}

#[test]
fn a_pause_between_a_recovery_and_the_next_call_is_the_point() {
    let pause = RestartPlace::new(2, Sequence(3), UnixMillis(3 * STEP));
    let (log, mut finder) = (Log::new("..||||."), finder(9, 9));
    finder.renew_after(Some(Sequence(1)));
    (1..=5).for_each(|sequence| log.show(&mut finder, sequence));
    assert_eq!(finder.point().unwrap().1, PointCause::Recovery);
    let paused = finder.with_pauses([pause]);
    assert_eq!(paused.point(), Some((pause, PointCause::Pause)));
}

#[test]
fn a_scheduled_point_fulfils_the_votes_of_a_later_request() {
    assert_eq!(points(finder(3, 3), "...d"), [(3, 0, 1, SCHEDULE)]);
    assert_eq!(points(finder(3, 9), "...||d"), [(3, 1, 1, SCHEDULE)]);
    assert_eq!(
        points(finder(3, 9), "...|d"),
        [(4, 2, 2, VOTES)],
        "the service was not idle"
    );
}

#[test]
fn no_request_counts_before_the_first_point_of_a_converted_app() {
    let mut converted = finder(100, 100);
    assert!(converted.begin_after(4) && !converted.begin_after(4));
    let found = points(converted, ".d|.a|.d");
    assert_eq!(found, [(4, 2, 3, SCHEDULE), (6, 3, 3, VOTES)]);
}

#[test]
fn it_vouches_only_for_the_calls_that_it_has_seen_without_a_gap() {
    let (log, mut finder) = (Log::new("..|.v|d.|.."), finder(100, 100));
    log.show(&mut finder, 1);
    log.show(&mut finder, 3);
    assert_eq!(
        (finder.needed_call(), finder.last_call(), finder.point()),
        (Some(3), 2, None)
    );
    assert!(finder.is_clear_through(2) && !finder.is_clear_through(3));

    (2..=4).for_each(|sequence| log.show(&mut finder, sequence));
    assert_eq!(
        (
            finder.needed_call(),
            finder.last_call(),
            finder.last_app_call()
        ),
        (None, 5, 3)
    );
    assert!(finder.is_clear_through(4) && !finder.is_clear_through(5));
    assert_eq!(finder.last_point(), LastPoint::new(5, 3 * STEP));
}

#[test]
fn a_scheduled_point_is_withheld_until_the_calls_before_it_are_seen() {
    let (log, mut finder) = (Log::new(".d|.."), finder(3, 3));
    log.show(&mut finder, 2);
    assert!(finder.schedule().point().is_some() && finder.point().is_none());
    log.show(&mut finder, 1);
    assert_eq!(finder.point().map(|(it, _)| it.ordinal), Some(2));
}

#[test]
fn all_ways_to_learn_the_order_give_the_same_points() {
    let (mut requested, mut scheduled) = (0, 0);
    for seed in 0..300 {
        let mut random = fastrand::Rng::with_seed(seed);
        let letters = "............|||||||vdrrofa".chars().collect::<Vec<_>>();
        let text = (0..120).map(|_| *random.choice(&letters).unwrap());
        // The last batch lets a replica that sees only calls know of every gap.
        let log = Log::new(&text.chain("|.".chars()).collect::<String>());
        let mut new = finder(5, 5 + seed % 4);
        new.begin_after(random.choice([0, 0, 7]).unwrap());
        let whole = log.read(new, &log.batches);

        let mut with_calls = log.batches.clone();
        with_calls.retain(|it| !it.2.is_empty());
        assert_eq!(log.read(new, &with_calls), whole, "seed {seed}");

        let other = |batch: &Batch| [random.choice(&log.batches).unwrap().clone(), batch.clone()];
        let noisy = log.batches.iter().flat_map(other).collect::<Vec<_>>();
        assert_eq!(log.read(new, &noisy), whole, "seed {seed}");

        for (index, (ordinal, sequence, time, cause)) in whole.iter().enumerate() {
            let mut restored = new;
            restored.count_from(LastPoint::new(*ordinal, time * STEP));
            let kept = &log.batches[usize::try_from(*sequence).unwrap()..];
            assert_eq!(log.read(restored, kept), whole[index + 1..], "seed {seed}");
            requested += usize::from(*cause == VOTES);
            scheduled += usize::from(*cause == SCHEDULE);
        }
    }
    assert!(
        requested > 1000 && scheduled > 1000,
        "{requested} and {scheduled}"
    );
}
