//! Where the time of this gateway's requests goes: ordering, the app and certification.
//!
//! The stages follow each other without a gap, on this replica's clock, so their sum is the time
//! from a request's submission until its certificate.

use std::collections::BTreeMap;
use std::time::Duration;

use byzantine_consensus::Sequence;
use tokio::time::Instant;

/// Sequences that are timed at once; more than the core's window.
const TIMED: usize = 1024;

/// When the executor got and finished the sequences that are not certified yet.
#[derive(Debug, Default)]
pub(super) struct Stages(BTreeMap<Sequence, Executed>);

#[derive(Debug)]
struct Executed {
    started: Instant,
    finished: Option<Instant>,
}

impl Stages {
    pub(super) fn started(&mut self, sequence: Sequence, started: Instant) {
        if self.0.len() == TIMED {
            self.0.pop_first();
        }
        let finished = None;
        self.0.insert(sequence, Executed { started, finished });
    }

    pub(super) fn finished(&mut self, sequence: Sequence, now: Instant) {
        if let Some(executed) = self.0.get_mut(&sequence) {
            executed.finished = Some(now);
        }
    }

    /// Forgets a sequence, and returns the stages of its requests that were submitted at the given
    /// times. There are none if it was certified before this replica began to execute it.
    pub(super) fn certified(
        &mut self,
        sequence: Sequence,
        now: Instant,
        submitted: impl Iterator<Item = Instant>,
    ) -> impl Iterator<Item = [Duration; 3]> {
        let executed = self.0.remove(&sequence);
        submitted.filter_map(move |submitted| {
            let Executed { started, finished } = executed.as_ref()?;
            // A retry can arrive during any stage, and the other apps can finish before this one.
            let started = submitted.max(*started);
            let finished = started.max(finished.unwrap_or(now));
            Some([started - submitted, finished - started, now - finished])
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The stages, in milliseconds, of a request whose sequence is certified after 100.
    fn stages(submitted: u64, started: Option<u64>, finished: Option<u64>) -> Vec<[u128; 3]> {
        let (origin, sequence, mut stages) = (Instant::now(), Sequence(7), Stages::default());
        let at = |millis| origin + Duration::from_millis(millis);
        if let Some(started) = started {
            stages.started(sequence, at(started));
        }
        if let Some(finished) = finished {
            stages.finished(sequence, at(finished));
        }
        let timed = stages.certified(sequence, at(100), [at(submitted)].into_iter());
        let timed = timed.map(|it| it.map(|stage| stage.as_millis())).collect();
        assert!(stages.0.is_empty());
        timed
    }

    #[test]
    fn the_stages_divide_the_time_from_submission_to_certificate() {
        assert_eq!(stages(5, Some(15), Some(80)), [[10, 65, 20]]);
    }

    #[test]
    fn an_app_that_has_not_finished_takes_the_remaining_time() {
        assert_eq!(stages(5, Some(15), None), [[10, 85, 0]]);
    }

    #[test]
    fn a_retry_counts_only_the_time_that_it_waited() {
        assert_eq!(stages(50, Some(15), Some(80)), [[0, 30, 20]]);
        assert_eq!(stages(90, Some(15), Some(80)), [[0, 0, 10]]);
    }

    #[test]
    fn a_sequence_that_was_fetched_is_not_timed() {
        assert_eq!(stages(5, None, None), Vec::<[u128; 3]>::new());
    }

    #[test]
    fn sequences_that_are_never_certified_are_forgotten() {
        let mut stages = Stages::default();
        for sequence in 0..2 * TIMED as u64 {
            stages.started(Sequence(sequence), Instant::now());
        }
        assert_eq!(stages.0.len(), TIMED);
    }
}
