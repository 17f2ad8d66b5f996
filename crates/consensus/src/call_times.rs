//! The time of each call of a batch. Live execution, replays, audits and the doctor all derive it here.

use std::ops::Range;

use byzantine_behavior::Feature;

use crate::{UnixMicros, UnixMillis};

/// The step between two calls where the batch has room for it, in microseconds.
const FULL_STEP: u64 = 1000;

/// The times of the calls of one batch.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct CallTimes {
    batch: UnixMillis,
    /// The ordinal that follows the batch's last call.
    end: u64,
    /// In microseconds.
    step: u64,
}

impl CallTimes {
    /// Rule 103: the times of the `calls` of a batch with the agreed time `batch`. `previous` is that
    /// of the sequence before it, and `behavior` the version of the configuration that ordered it.
    pub fn new(behavior: u32, previous: UnixMillis, batch: UnixMillis, calls: &Range<u64>) -> Self {
        if !Feature::CallTimes.is_in(behavior) {
            return batch.into();
        }
        let gap = batch.micros().0.saturating_sub(previous.micros().0);
        let step = gap.checked_div(calls.end.saturating_sub(calls.start));
        Self {
            batch,
            end: calls.end,
            step: step.unwrap_or(0).min(FULL_STEP),
        }
    }

    /// The time of one of the batch's calls. For a later ordinal it is the batch's.
    pub const fn of(self, ordinal: u64) -> UnixMicros {
        let later = self.end.saturating_sub(1).saturating_sub(ordinal);
        let earlier_by = later.saturating_mul(self.step);
        UnixMicros(self.batch.micros().0.saturating_sub(earlier_by))
    }
}

impl From<UnixMillis> for CallTimes {
    /// Gives every call this time.
    fn from(batch: UnixMillis) -> Self {
        Self {
            batch,
            ..Self::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use byzantine_behavior::LATEST;

    use super::*;
    use crate::limits::BATCH_REQUESTS;

    fn times(behavior: u32, previous: u64, batch: u64, calls: Range<u64>) -> Vec<u64> {
        let times = CallTimes::new(behavior, UnixMillis(previous), UnixMillis(batch), &calls);
        calls.map(|it| times.of(it).0).collect()
    }

    #[test]
    fn the_step_is_a_millisecond_or_an_equal_share_of_the_gap() {
        assert_eq!(times(LATEST, 0, 9, 5..8), [7000, 8000, 9000]);
        assert_eq!(times(LATEST, 6, 9, 5..8), [7000, 8000, 9000]);
        assert_eq!(times(LATEST, 8, 9, 5..8), [8334, 8667, 9000]);
        assert_eq!(times(LATEST, 9, 9, 5..8), [9000; 3]);
    }

    #[test]
    fn any_gap_keeps_the_calls_of_any_batch_apart_and_within_it() {
        let most = BATCH_REQUESTS as u64;
        for (gap, count) in (1..=most + 1).flat_map(|gap| (1..=most).map(move |it| (gap, it))) {
            let all = times(LATEST, 1000, 1000 + gap, 7..7 + count);
            let is_within = all[0] > 1_000_000 && all.last() == Some(&((1000 + gap) * 1000));
            assert!(is_within && all.is_sorted_by(|a, b| a < b), "{gap} {count}");
        }
    }

    /// Old data: a history must replay with the times that it ran with.
    #[test]
    fn before_version_9_all_calls_have_the_time_of_their_batch() {
        assert_eq!(times(8, 0, 9, 5..8), [9000; 3]);
    }
}
