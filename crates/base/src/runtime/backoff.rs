//! Exponential backoff for retries that never give up.

use std::time::Duration;

use backon::{BackoffBuilder as _, ExponentialBuilder};

/// Every schedule has reached its longest pause after this many failures.
const MAX_FAILURES: usize = 64;

/// A pause that doubles with each failure in a row.
///
/// It does not sleep, so that the caller can add jitter, or wait for something else as well.
#[derive(Debug, Clone, Copy)]
pub struct Backoff {
    schedule: ExponentialBuilder,
    failures: usize,
}

impl Backoff {
    /// A schedule whose pauses grow from `first` to at most `longest`.
    pub const fn new(first: Duration, longest: Duration) -> Self {
        let schedule = ExponentialBuilder::new()
            .with_min_delay(first)
            .with_max_delay(longest)
            .without_max_times();
        Self {
            schedule,
            failures: 0,
        }
    }

    /// The pause before the next attempt: zero until one has failed.
    pub fn pause(&self) -> Duration {
        let pauses = self.schedule.build().take(self.failures);
        pauses.last().unwrap_or_default()
    }

    /// Counts a failure, and returns the pause that follows it.
    pub fn fail(&mut self) -> Duration {
        self.failures = MAX_FAILURES.min(self.failures + 1);
        self.pause()
    }

    /// Whether a failure was counted since the creation or the last reset.
    pub const fn has_failed(&self) -> bool {
        self.failures > 0
    }

    /// Returns to the shortest pause. Call this after a success.
    pub const fn reset(&mut self) {
        self.failures = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_up_to_the_limit_and_stay_there_until_a_reset() {
        let first = Duration::from_millis(250);
        let mut backoff = Backoff::new(first, Duration::from_secs(3));
        assert_eq!(backoff.pause(), Duration::ZERO);
        let pauses: Vec<_> = (0..1000).map(|_| backoff.fail().as_millis()).collect();
        assert_eq!(pauses[..4], [250, 500, 1000, 2000]);
        assert_eq!(pauses[4..], [3000; 996]);
        backoff.reset();
        assert!(!backoff.has_failed());
        assert_eq!(backoff.fail(), first);
    }
}
