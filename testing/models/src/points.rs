//! Rules 66 and 82: every reader of a log finds the same restart points, wherever it begins.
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

const DIFFER: &str = "two readers find different points";

type Batch = (Sequence, UnixMillis, Range<u64>);
type Point = (RestartPlace, PointCause);

#[cfg_attr(test, test)]
pub(crate) fn small() {
    holds(&Logs::of(2, (1, 2), 0));
    let forgetful = Logs {
        knows_time: false,
        ..Logs::of(4, (9, 9), 0)
    };
    breaks(&forgetful.with_few_calls(), DIFFER);
}

pub(crate) fn large() {
    for (rule, first) in [((2, 3), 0), ((2, 2), 0), ((9, 9), 0), ((1, 2), 1)] {
        holds(&Logs::of(MOST_CALLS, rule, first));
    }
}

#[derive(Debug)]
struct Logs {
    length: usize,
    calls: &'static [Call],
    /// `restartEvery` and `restartAtMost`.
    rule: (u64, u64),
    /// The call after which a converted app has its first point, or 0.
    first: u64,
    /// Whether a snapshot has the time of its point.
    knows_time: bool,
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

/// Where a call lies, seen from the one before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Gap {
    SameBatch,
    NextBatch,
    AfterInterval,
    AfterEmptyBatch,
}

type Log = [Option<(Gap, Call)>; MOST_CALLS];

impl Model for Logs {
    type State = Log;
    type Step = (Gap, Call);

    fn start(&self) -> Log {
        [None; MOST_CALLS]
    }

    fn steps(&self) -> Vec<(Gap, Call)> {
        use Gap::{AfterEmptyBatch, AfterInterval, NextBatch, SameBatch};
        let gaps = [SameBatch, NextBatch, AfterInterval, AfterEmptyBatch];
        let with_gaps = |call: &Call| gaps.map(|gap| (gap, *call));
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
        let batches = batches(log);
        let read = |from, batches: &[Batch]| self.read(from, batches, log);
        let whole = read(LastPoint::default(), &batches);
        let with_calls = batches
            .iter()
            .filter(|it| !it.2.is_empty())
            .cloned()
            .collect::<Vec<_>>();
        let backwards = batches.iter().rev().cycle().take(batches.len().pow(2));
        let backwards = backwards.cloned().collect::<Vec<_>>();
        let from_snapshot = |(index, (place, _)): (usize, &Point)| {
            let time = if self.knows_time { place.time.0 } else { 0 };
            let kept = &batches[batches.partition_point(|it| it.0 <= place.sequence)..];
            read(LastPoint::new(place.ordinal, time), kept) == whole[index + 1..]
        };
        let agree = read(LastPoint::default(), &with_calls) == whole
            && read(LastPoint::default(), &backwards) == whole
            && whole.iter().enumerate().all(from_snapshot);
        (!agree).then_some(DIFFER)
    }
}

impl Logs {
    const fn of(length: usize, rule: (u64, u64), first: u64) -> Self {
        use Call::{Adoption, App, Demand, Hoarded, Repair};
        Self {
            length,
            calls: &[App, Demand, Repair, Hoarded, Adoption],
            rule,
            first,
            knows_time: true,
        }
    }

    const fn with_few_calls(self) -> Self {
        let calls = &[Call::App, Call::Repair];
        Self { calls, ..self }
    }

    /// After a point it goes back to the sequences that it has been shown behind that point.
    fn read(&self, from: LastPoint, batches: &[Batch], log: Log) -> Vec<Point> {
        let mut finder = PointFinder::new(RestartSchedule::new(self.rule.0, Some(self.rule.1), 0));
        finder.count_from(from);
        finder.begin_after(self.first);
        let (mut points, mut shown) = (Vec::new(), batches.iter());
        while let Some(batch) = shown.next() {
            finder.observe(batch.clone(), |call| request(log, call));
            if let Some(point @ (place, _)) = finder.point() {
                points.push(point);
                finder.count_from(LastPoint::new(place.ordinal, place.time.0));
                shown = batches.iter();
            }
        }
        points
    }
}

fn batches(log: Log) -> Vec<Batch> {
    let (mut batches, mut time) = (Vec::<Batch>::new(), REPAIR_INTERVAL_MS);
    for (call, (gap, _)) in (1..).zip(log.iter().flatten()) {
        let mut add = |calls, passed| {
            time += passed;
            batches.push((Sequence(batches.len() as u64 + 1), UnixMillis(time), calls));
        };
        match gap {
            Gap::SameBatch if call > 1 => {}
            Gap::AfterInterval => add(call..call, REPAIR_INTERVAL_MS),
            Gap::AfterEmptyBatch => (0..2).for_each(|_| add(call..call, 1)),
            _ => add(call..call, 1),
        }
        if let Some((.., calls)) = batches.last_mut() {
            calls.end = call + 1;
        }
    }
    batches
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
