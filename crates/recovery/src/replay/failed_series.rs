//! Decides which failed writes the replay of a `Durable` app omits.
//!
//! Each further replay costs such an app its data. So nothing is tried out, and the series of failed
//! writes that must be omitted are recorded. None is proposed for voiding, because a void write costs
//! its data to each app that is not known to lack it.

use std::collections::BTreeSet;

use super::Certified;

/// The most series that are recorded.
const MAX_SERIES: usize = 256;

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct FailedSeries {
    /// The first writes of the series that would succeed. They are never withdrawn.
    recorded: BTreeSet<u64>,
    /// The app was sent the failed writes up to here, and has not stored those that it lacks.
    unstored: u64,
    in_series: bool,
    /// The failed write that has just succeeded.
    culprit: Option<u64>,
}

impl FailedSeries {
    /// For an app that continues from its data. If it lacks the last call that failed on it, then it
    /// has not stored the failed writes up to there.
    pub(super) fn new(last_failed: u64, recorded: &BTreeSet<u64>) -> Self {
        Self {
            recorded: recorded.clone(),
            unstored: last_failed,
            ..Self::default()
        }
    }

    /// Whether the replay skips its next write.
    pub(super) fn skips(&mut self, call: u64, certified: Certified) -> bool {
        let has_failed = certified.has_failed() || certified == Certified::Unknown;
        self.in_series = has_failed && (self.in_series || self.recorded.contains(&call));
        if !has_failed {
            // Its data is older than what it had stored, so that says nothing about later writes.
            self.unstored = 0;
        }
        (self.in_series || call <= self.unstored) && certified == Certified::Failure
    }

    pub(super) const fn note_success(&mut self, call: u64) {
        self.culprit = Some(call);
    }

    /// The failed write that the app has just executed, unless too many are recorded.
    pub(super) fn take_culprit(&mut self) -> Option<u64> {
        let is_new = |call: &u64| self.recorded.len() < MAX_SERIES && !self.recorded.contains(call);
        self.culprit.take().filter(is_new)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recorded_series_are_skipped_and_what_the_app_failed_to_store() {
        for (last_failed, history, expected) in [
            (0, "x.xx.x", &[3, 4][..]),
            (2, "xx..x", &[1, 2]),
            (1, "xx", &[1]),
            (6, "x...xx", &[1]),
        ] {
            let mut series = FailedSeries::new(last_failed, &BTreeSet::from([3]));
            let certified = |sign| match sign {
                'x' => Certified::Failure,
                _ => Certified::Success,
            };
            let calls = (1..).zip(history.chars());
            let skipped = calls.filter(|(call, sign)| series.skips(*call, certified(*sign)));
            let skipped: Vec<u64> = skipped.map(|(call, _)| call).collect();
            assert_eq!(skipped, expected, "{history}");
        }
    }
}
