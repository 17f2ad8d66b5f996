//! Rules 46, 66, 82 and 107: every reader of a log finds the same restart points, wherever it begins.
//! One lies at each pause, and the key of the app's start changes exactly at each recovery.
//!
//! The states are all short logs. The production [`PointFinder`] reads each in order, backwards again
//! and again, without its empty sequences, and from each of its points on.

use std::ops::Range;

use byzantine_consensus::{Sequence, UnixMillis};
use byzantine_proof::Digest;
use byzantine_recovery::{
    LastPoint, PointCause, PointFinder, PointRequest, PointVote, REPAIR_INTERVAL_MS, RestartPlace,
    RestartSchedule,
};

use crate::search::Model;
use crate::{breaks, holds};

const MOST_CALLS: usize = 4;
const BEGINNING: RestartPlace = RestartPlace::new(0, Sequence(0), UnixMillis(0));

const DIFFER: &str = "two readers find different points";
const TWICE: &str = "two snapshots follow the same call";
const REPLAYS: &str = "an abort needs a replay";
const REPEATS: &str = "a call after a recovery gets the random numbers of lost ones";
const CHANGES: &str = "a call that a recovery keeps gets other random numbers";

type Batch = (Sequence, UnixMillis, Range<u64>);

#[cfg_attr(test, test)]
pub(crate) fn small() {
    holds(&Logs::of(2, (1, 2), 0));
    holds(&Logs::interrupted(2, (1, 2), 0));
    let forgetful = Logs {
        calls: &[Call::App, Call::Repair],
        without: Some(Clause::SnapshotTime),
        ..Logs::of(4, (9, 9), 0)
    };
    breaks(&forgetful, DIFFER);
    for (clause, promise) in [
        (Clause::SnapshotSequence, DIFFER),
        (Clause::PausePoint, REPLAYS),
        (Clause::CallBeforePause, TWICE),
        (Clause::RecoveryPoint, REPEATS),
        (Clause::StartAgain, REPEATS),
        (Clause::ReuseSnapshot, TWICE),
        (Clause::AfterCarried, CHANGES),
    ] {
        let (without, logs) = (Some(clause), Logs::interrupted(3, (9, 9), 0));
        breaks(&Logs { without, ..logs }, promise);
    }
}

pub(crate) fn large() {
    for (rule, first) in [((2, 3), 0), ((2, 2), 0), ((9, 9), 0), ((1, 2), 1)] {
        holds(&Logs::of(MOST_CALLS, rule, first));
        holds(&Logs::interrupted(3, rule, first));
        holds(&Logs {
            calls: &[Call::App],
            ..Logs::interrupted(MOST_CALLS, rule, first)
        });
    }
}

#[derive(Debug)]
struct Logs {
    length: usize,
    calls: &'static [Call],
    /// Whether there are pauses and recoveries.
    is_interrupted: bool,
    /// `restartEvery` and `restartAtMost`.
    rule: (u64, u64),
    /// The call after which a converted app has its first point, or 0.
    first: u64,
    without: Option<Clause>,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Clause {
    /// A snapshot has the time of its point.
    SnapshotTime,
    /// It has the sequence too, which tells the recoveries before it.
    SnapshotSequence,
    /// A pause is a point.
    PausePoint,
    /// It is none if no call has followed the last point.
    CallBeforePause,
    /// A point precedes the first call after a recovery.
    RecoveryPoint,
    /// If the previous point follows the same call, the app starts there again.
    StartAgain,
    /// It does so from that point's snapshot, and there is no new one.
    ReuseSnapshot,
    /// The carried batches precede the point of a recovery.
    AfterCarried,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Call {
    App,
    /// f+1 votes for the call before it.
    Demand,
    Repair,
    /// f+1 votes for the first call.
    Hoarded,
    Adoption,
}

/// What lies between two calls.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Event {
    /// A sequence begins. It has calls only if it is the last event before one.
    Batch,
    /// The interval between repairs passes.
    Interval,
    /// The sequence of a pause.
    Pause,
    /// A recovery that carries so many sequences.
    Recovery(u64),
}

type Gap = &'static [Event];
type Log = [Option<(Gap, Call)>; MOST_CALLS];

/// The first four have no pause and no recovery. The sequence after a pause is its abort, unless a
/// recovery ends it.
const GAPS: [Gap; 14] = {
    use Event::{Batch, Interval, Pause, Recovery};
    [
        &[],
        &[Batch],
        &[Interval, Batch],
        &[Batch, Batch],
        &[Pause, Batch, Batch],
        &[Pause, Batch, Pause, Batch, Batch],
        &[Recovery(0), Batch],
        &[Recovery(1), Batch],
        &[Recovery(0), Batch, Batch],
        &[Batch, Recovery(0), Batch],
        &[Recovery(0), Batch, Recovery(0), Batch],
        &[Recovery(0), Pause, Batch, Batch],
        &[Pause, Recovery(0), Batch],
        &[Pause, Batch, Recovery(0), Batch],
    ]
};

/// A log, as its readers see it.
#[derive(Default)]
struct History {
    log: Log,
    batches: Vec<Batch>,
    pauses: Vec<RestartPlace>,
    /// The last sequence that each recovery keeps, and how many it carries.
    recoveries: Vec<(u64, u64)>,
}

/// A start of the app.
#[derive(Clone, Copy, PartialEq)]
struct Start {
    place: RestartPlace,
    /// Absent if it reuses the snapshot of the previous one.
    cause: Option<PointCause>,
    /// How many recoveries its key follows.
    key: usize,
}

impl Model for Logs {
    type State = Log;
    type Step = (Gap, Call);

    fn start(&self) -> Log {
        [None; MOST_CALLS]
    }

    fn steps(&self) -> Vec<(Gap, Call)> {
        let gaps = &GAPS[..if self.is_interrupted { GAPS.len() } else { 4 }];
        let with_gaps = |&call: &Call| gaps.iter().map(move |gap| (*gap, call));
        self.calls.iter().flat_map(with_gaps).collect()
    }

    fn after(&self, mut log: Log, step: (Gap, Call)) -> Option<Log> {
        let free = log[..self.length].iter_mut().find(|it| it.is_none())?;
        *free = Some(step);
        Some(log)
    }

    fn canonical(&self, log: Log) -> Log {
        log
    }

    fn broken(&self, &log: &Log) -> Option<&'static str> {
        let history = History::of(log);
        let starts = self.read(BEGINNING, &history.batches, &history);
        let points = || starts.iter().filter(|it| it.cause.is_some());
        let is_point = |call| call == 0 || points().any(|it| it.place.ordinal == call);
        if !points().is_sorted_by(|one, next| one.place.ordinal < next.place.ordinal) {
            Some(TWICE)
        } else if !history.pauses.iter().all(|it| is_point(it.ordinal)) {
            Some(REPLAYS)
        } else if !self.readers_agree(&starts, &history) {
            Some(DIFFER)
        } else {
            wrong_key(&starts, &history)
        }
    }
}

impl Logs {
    const fn of(length: usize, rule: (u64, u64), first: u64) -> Self {
        use Call::{Adoption, App, Demand, Hoarded, Repair};
        Self {
            length,
            calls: &[App, Demand, Repair, Hoarded, Adoption],
            is_interrupted: false,
            rule,
            first,
            without: None,
        }
    }

    const fn interrupted(length: usize, rule: (u64, u64), first: u64) -> Self {
        Self {
            calls: &[Call::App, Call::Repair, Call::Adoption],
            is_interrupted: true,
            ..Self::of(length, rule, first)
        }
    }

    fn readers_agree(&self, whole: &[Start], history: &History) -> bool {
        let batches = &history.batches;
        let with_calls = batches.iter().filter(|it| !it.2.is_empty());
        let backwards = batches.iter().rev().cycle().take(batches.len().pow(2));
        let from_snapshot = |(index, start): (usize, &Start)| {
            let mut place = start.place;
            let kept = &batches[batches.partition_point(|it| it.0 <= place.sequence)..];
            match self.without {
                Some(Clause::SnapshotTime) => place.time = BEGINNING.time,
                Some(Clause::SnapshotSequence) => place.sequence = BEGINNING.sequence,
                _ => {}
            }
            start.cause.is_none() || self.read(place, kept, history) == whole[index + 1..]
        };
        self.read(BEGINNING, with_calls, history) == whole
            && self.read(BEGINNING, backwards, history) == whole
            && whole.iter().enumerate().all(from_snapshot)
    }

    /// It knows the pauses up to the highest sequence that it has been shown. After a start it goes back
    /// to the sequences that it has been shown behind that point.
    fn read<'a>(
        &self,
        mut last: RestartPlace,
        batches: impl IntoIterator<Item = &'a Batch, IntoIter: Clone>,
        history: &History,
    ) -> Vec<Start> {
        let mut finder = PointFinder::new(RestartSchedule::new(self.rule.0, Some(self.rule.1), 0));
        finder.count_from(LastPoint::new(last.ordinal, last.time.0));
        finder.begin_after(self.first);
        let ends = history.ends(self.has(Clause::AfterCarried));
        let (mut starts, mut known, batches) = (Vec::new(), last.sequence, batches.into_iter());
        let mut shown = batches.clone();
        while let Some(batch) = shown.next() {
            let next = ends.clone().find(|end| *end > last.sequence);
            finder.renew_after(next.filter(|_| self.has(Clause::RecoveryPoint)));
            finder.observe(batch.clone(), |call| request(history.log, call));
            known = known.max(batch.0);
            let pauses = history.pauses.iter().copied();
            let pauses = pauses.filter(|it| it.sequence <= known && self.has(Clause::PausePoint));
            let again = (pauses
                .clone()
                .filter(|_| !self.has(Clause::CallBeforePause)))
            .find(|it| it.ordinal == last.ordinal && it.sequence > last.sequence);
            let again = again.map(|it| (it, PointCause::Pause));
            let Some((place, cause)) = again.or(finder.with_pauses(pauses).point()) else {
                continue;
            };
            let is_reused = cause == PointCause::Recovery
                && place.ordinal == last.ordinal
                && self.has(Clause::ReuseSnapshot);
            if is_reused {
                finder.start_over();
            } else {
                finder.count_from(LastPoint::new(place.ordinal, place.time.0));
            }
            if !is_reused || self.has(Clause::StartAgain) {
                let key = ends.clone().filter(|end| *end <= place.sequence).count();
                let cause = (!is_reused).then_some(cause);
                starts.push(Start { place, cause, key });
            }
            (last, shown) = (place, batches.clone());
        }
        starts
    }

    fn has(&self, clause: Clause) -> bool {
        self.without != Some(clause)
    }
}

impl History {
    fn of(log: Log) -> Self {
        let (mut this, mut time) = (Self::default(), UnixMillis(REPAIR_INTERVAL_MS));
        this.add(&mut time, 1);
        for (call, (gap, _)) in (1..).zip(log.iter().flatten()) {
            for event in *gap {
                match *event {
                    Event::Batch => _ = this.add(&mut time, call),
                    Event::Interval => time.0 += REPAIR_INTERVAL_MS,
                    Event::Pause => {
                        let sequence = this.add(&mut time, call);
                        this.pauses
                            .push(RestartPlace::new(call - 1, sequence, time));
                    }
                    Event::Recovery(carried) => {
                        this.recoveries.push((this.batches.len() as u64, carried));
                    }
                }
            }
            if let Some((.., calls)) = this.batches.last_mut() {
                calls.end = call + 1;
            }
        }
        Self { log, ..this }
    }

    /// Adds a sequence without calls, a moment later.
    fn add(&mut self, time: &mut UnixMillis, next_call: u64) -> Sequence {
        let sequence = Sequence(self.batches.len() as u64 + 1);
        time.0 += 1;
        self.batches.push((sequence, *time, next_call..next_call));
        sequence
    }

    /// The last sequence of each recovery.
    fn ends(&self, with_carried: bool) -> impl Iterator<Item = Sequence> + Clone {
        let end = move |&(kept, carried)| Sequence(kept + if with_carried { carried } else { 0 });
        self.recoveries.iter().map(end)
    }
}

/// No point precedes the first call, so that one is exempt.
fn wrong_key(starts: &[Start], history: &History) -> Option<&'static str> {
    history.batches.iter().find_map(|(sequence, _, calls)| {
        let due = history.ends(true).filter(|end| end < sequence).count();
        calls.clone().filter(|call| *call > 1).find_map(|call| {
            let start = starts.iter().rfind(|it| it.place.ordinal < call);
            let key = start.map_or(0, |it| it.key);
            (key != due).then_some(if key < due { REPEATS } else { CHANGES })
        })
    })
}

fn request(log: Log, ordinal: u64) -> Option<PointRequest> {
    let (_, call) = log[usize::try_from(ordinal - 1).ok()?]?;
    let vote = match call {
        Call::App => return None,
        Call::Adoption => return Some(PointRequest::Adoption(Digest::of(b"files"))),
        Call::Demand => PointVote::demand(ordinal - 1),
        Call::Repair => PointVote::repair(ordinal - 1),
        Call::Hoarded => PointVote::demand(1),
    };
    Some(PointRequest::Votes(vec![vote; 2], 2))
}
