//! Finds the restart points in an audit by replay, which sees one call at a time where a replica
//! sees whole batches.

use std::ops::RangeInclusive;

use byzantine_consensus::{Sequence, UnixMillis};
use byzantine_proof::Chain;
use byzantine_recovery::{
    LastPoint, Pause, PointFinder, PointRequest, Renewals, RestartPlace, RestartSchedule,
};
use byzantine_store::directory_snapshots::RestartPoint;

/// An ordered call, as far as restart points are concerned.
#[derive(Debug, Clone)]
pub(super) struct Call {
    pub(super) ordinal: u64,
    pub(super) sequence: Sequence,
    pub(super) time: UnixMillis,
    /// `None` if the call is meant for the app.
    pub(super) request: Option<PointRequest>,
}

/// The restart points of one app version.
pub(super) struct Points {
    finder: PointFinder,
    pauses: Vec<RestartPlace>,
    /// The points at which the replicas did not restart the app.
    skipped: Vec<RangeInclusive<u64>>,
    /// The latest call. If it follows the next restart point, it must be counted again from that
    /// point.
    latest: Option<Call>,
    /// The previous point, whether it was taken or skipped.
    previous: Option<RestartPoint>,
    /// The next call after it lies after this sequence.
    passed: Sequence,
}

impl Points {
    pub(super) fn new(every: u64, at_most: Option<u64>) -> Self {
        Self {
            finder: PointFinder::new(RestartSchedule::new(every, at_most, 0)),
            pauses: Vec::new(),
            skipped: Vec::new(),
            latest: None,
            previous: None,
            passed: Sequence(0),
        }
    }

    /// Rule 46: adds the pauses of the log.
    pub(super) fn with_pauses(self, pauses: impl IntoIterator<Item = RestartPlace>) -> Self {
        let pauses = pauses.into_iter().collect();
        Self { pauses, ..self }
    }

    pub(super) fn skip(&mut self, points: &[RangeInclusive<u64>]) {
        self.skipped = points.to_vec();
    }

    /// Rule 75: puts the first point exactly after this call.
    pub(super) const fn begin_after(&mut self, call: u64) {
        self.finder.begin_after(call);
    }

    /// Rule 107: the recoveries before and after the previous point.
    pub(super) fn renewals(&self, chain: &Chain) -> Renewals {
        Renewals::around(chain, self.passed)
    }

    /// Puts a point before the first call after the next recovery. Call it before each call.
    pub(super) fn expect_recovery(&mut self, chain: &Chain) {
        self.finder.renew_after(self.renewals(chain).next);
    }

    /// Whether `point` is the previous one, at which a recovery has the app started again.
    pub(super) fn is_reused(&self, point: RestartPoint) -> bool {
        self.previous == Some(point)
    }

    /// Whether scheduled points do not wait for idle moments.
    pub(super) const fn is_exact(&self) -> bool {
        self.finder.schedule().is_exact()
    }

    /// The point at which the app restarts directly before `call`, if any. Every call must be
    /// passed to this function, in order.
    pub(super) fn before(&mut self, call: Call) -> Option<RestartPoint> {
        let (ordinal, sequence) = (call.ordinal, call.sequence);
        self.latest = Some(call);
        self.show_latest();
        let mut point = self.restart_before(ordinal)?;
        // Only now is it known whether a request was the last call of its batch.
        point.sequence = point.sequence.min(sequence.previous());
        Some(point)
    }

    /// The point at which the app restarts between the last call and a pause that ends its version.
    pub(super) fn before_pause(&mut self, pause: &Pause) -> Option<RestartPoint> {
        let (next, time) = (pause.ordinal + 1, UnixMillis(pause.time));
        self.finder
            .observe_calls(pause.sequence, time, &(next..next));
        let point = self.restart_before(next);
        point.filter(|point| point.sequence < pause.sequence)
    }

    /// Counts towards the next restart point from `point`.
    pub(super) fn count_from(&mut self, point: RestartPoint) {
        self.finder
            .count_from(LastPoint::new(point.ordinal, point.time));
        let next = (self.latest.as_ref()).filter(|call| call.ordinal > point.ordinal);
        self.passed = next.map_or(point.sequence, |call| call.sequence.previous());
        self.previous = Some(point);
        self.show_latest();
    }

    fn restart_before(&mut self, call: u64) -> Option<RestartPoint> {
        let finder = self.finder.with_pauses(self.pauses.iter().copied());
        let (place, _) = finder.point().filter(|(it, _)| it.ordinal < call)?;
        let reused = self.previous.filter(|point| point.ordinal == place.ordinal);
        let point = reused.unwrap_or_else(|| place.into());
        if self.skipped.iter().any(|run| run.contains(&point.ordinal)) {
            self.count_from(point);
            return None;
        }
        Some(point)
    }

    fn show_latest(&mut self) {
        if let Some(call) = &self.latest {
            let alone = (call.sequence, call.time, call.ordinal..call.ordinal + 1);
            self.finder.observe(alone, |_| call.request.clone());
        }
    }
}

#[cfg(test)]
mod tests {
    use byzantine_recovery::PointVote;

    use super::*;

    /// The calls of each log that [`log`] varies.
    const VARIED: u32 = 5;

    fn call(ordinal: u64, sequence: u64, vote: Option<PointVote>) -> Call {
        Call {
            ordinal,
            sequence: Sequence(sequence),
            // Three sequences span the time between two repairs.
            time: UnixMillis(sequence * 50_000),
            request: vote.map(|it| PointRequest::Votes(vec![it; 2], 2)),
        }
    }

    /// Each call is for the app, a demand or a repair, and lies 0 to 2 sequences after the last one.
    fn log(mut number: u64) -> Vec<Call> {
        let mut calls = vec![call(1, 1, None)];
        for ordinal in 2..=u64::from(VARIED) + 1 {
            let vote = match number % 3 {
                0 => None,
                1 => Some(PointVote::demand(ordinal - 1)),
                _ => Some(PointVote::repair(ordinal - 1)),
            };
            let sequence = calls.last().unwrap().sequence.0 + number / 3 % 3;
            calls.push(call(ordinal, sequence, vote));
            number /= 9;
        }
        calls
    }

    fn audited(mut points: Points, log: &[Call]) -> Vec<RestartPoint> {
        let restart = |call: &Call| {
            let point = points.before(call.clone())?;
            assert_eq!(point.ordinal + 1, call.ordinal);
            points.count_from(point);
            Some(point)
        };
        log.iter().filter_map(restart).collect()
    }

    /// The restart points that a replica finds, which reads whole batches. A point at the end of
    /// the log is left out, because an audit finds a point only at the next call.
    fn replicated(every: u64, at_most: Option<u64>, log: &[Call]) -> Vec<RestartPoint> {
        let mut finder = PointFinder::new(RestartSchedule::new(every, at_most, 0));
        let (mut points, end) = (Vec::new(), log.last().unwrap().ordinal);
        loop {
            for batch in log.chunk_by(|one, next| one.sequence == next.sequence) {
                let calls = batch[0].ordinal..batch.last().unwrap().ordinal + 1;
                finder.observe((batch[0].sequence, batch[0].time, calls), |ordinal| {
                    let found = batch.iter().find(|it| it.ordinal == ordinal);
                    found.unwrap().request.clone()
                });
            }
            let Some((place, _)) = finder.point().filter(|(it, _)| it.ordinal < end) else {
                return points;
            };
            finder.count_from(LastPoint::new(place.ordinal, place.time.0));
            points.push(place.into());
        }
    }

    #[test]
    fn every_short_log_has_the_points_that_a_replica_finds() {
        for (every, at_most) in [(100, None), (2, None), (1, Some(3)), (2, Some(4))] {
            for log in (0..9_u64.pow(VARIED)).map(log) {
                assert_eq!(
                    audited(Points::new(every, at_most), &log),
                    replicated(every, at_most, &log),
                    "every {every}, at most {at_most:?}: {log:?}"
                );
            }
        }
    }

    #[test]
    fn an_aborted_pause_is_repeated_and_the_last_one_is_left_to_the_handover() {
        let place =
            |ordinal, sequence| RestartPlace::new(ordinal, Sequence(sequence), UnixMillis(7));
        let (aborted, last) = (place(2, 3), place(4, 8));
        let mut points = Points::new(100, None).with_pauses([aborted, last]);
        let calls = [(1, 1), (2, 2), (3, 6), (4, 7)];
        let found = calls.map(|(ordinal, sequence)| {
            let point = points.before(call(ordinal, sequence, None))?;
            points.count_from(point);
            Some(point)
        });
        assert_eq!(found, [None, None, Some(aborted.into()), None]);
        let switch = byzantine_proof::Switch {
            version: "v2".to_owned(),
            handover: byzantine_proof::Handover::Snapshot,
            max_pause_ms: 1000,
        };
        let (sequence, ordinal, time) = (last.sequence, last.ordinal, last.time.0);
        let pause = Pause {
            switch,
            sequence,
            ordinal,
            time,
        };
        assert_eq!(points.before_pause(&pause), None);
    }

    #[test]
    fn a_recovery_directly_after_a_point_reuses_it() {
        let mut points = Points::new(100, None);
        let floor = RestartPoint {
            sequence: Sequence(3),
            ordinal: 2,
            time: 7,
        };
        points.count_from(floor);
        points.finder.renew_after(Some(Sequence(4)));
        assert_eq!(points.before(call(3, 6, None)), Some(floor));
        assert!(points.is_reused(floor));
        points.count_from(floor);
        assert_eq!(points.passed, Sequence(5));
        assert_eq!(points.before(call(4, 7, None)), None);
    }

    #[test]
    fn the_schedule_counts_from_a_requested_point_even_if_that_was_skipped() {
        let vote = |ordinal| (ordinal == 2).then_some(PointVote::demand(1));
        let log = (1..=8).map(|it| call(it, it, vote(it))).collect::<Vec<_>>();
        for (skipped, expected) in [(vec![], vec![2, 6]), (vec![2..=2, 9..=9], vec![6])] {
            let mut points = Points::new(4, None);
            points.skip(&skipped);
            let found = audited(points, &log);
            assert_eq!(
                found.iter().map(|it| it.ordinal).collect::<Vec<_>>(),
                expected
            );
        }
    }
}
