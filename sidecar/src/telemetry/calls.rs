//! Which of the latest calls of the app got a certified 502.

use byzantine_status::RecentCalls;

/// Failures are forgotten this long after the last one, so that a quiet service recovers.
const MEMORY_MS: u64 = 5 * 60 * 1000;

#[derive(Debug, Default)]
pub(super) struct Calls {
    count: u32,
    /// One bit for each call, the latest lowest.
    failures: u32,
    last_failure_ms: u64,
}

impl Calls {
    pub(super) fn add(&mut self, has_failed: bool, time_ms: u64) {
        self.expire(time_ms);
        self.count = RecentCalls::MAX.min(self.count + 1);
        self.failures = ((self.failures << 1) | u32::from(has_failed)) % (1 << RecentCalls::MAX);
        if has_failed {
            self.last_failure_ms = time_ms;
        }
    }

    pub(super) fn recent(&mut self, now_ms: u64) -> RecentCalls {
        self.expire(now_ms);
        let mut recent = RecentCalls::default();
        (recent.count, recent.failed) = (self.count, self.failures.count_ones());
        recent
    }

    fn expire(&mut self, now_ms: u64) {
        if self.failures != 0 && now_ms.saturating_sub(self.last_failure_ms) >= MEMORY_MS {
            *self = Self::default();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// One call a second, of which each `x` fails.
    fn after(letters: &str) -> Calls {
        let mut calls = Calls::default();
        for (second, letter) in (0..).zip(letters.chars()) {
            calls.add(letter == 'x', 1000 * second);
        }
        calls
    }

    #[test]
    fn a_service_fails_while_most_of_the_latest_calls_do() {
        for (letters, expected) in [
            ("", (0, 0, false)),
            ("xxx", (3, 3, false)),
            ("xxxxxxxxx", (9, 9, true)),
            ("x.x.x.x.x.x.x.x.x.x.x", (16, 8, false)),
            ("xxxxxxxxxxxxxxxxxxxx.......", (16, 9, true)),
            ("xxxxxxxxxxxxxxxxxxxx........", (16, 8, false)),
        ] {
            let it = after(letters).recent(60_000);
            let found = (it.count, it.failed, it.are_failing());
            assert_eq!(found, expected, "{letters}");
        }
    }

    #[test]
    fn failures_are_forgotten_some_time_after_the_last() {
        let (mut calls, end) = (after("xxxxxxxxx"), 8000 + MEMORY_MS);
        assert!(calls.recent(end - 1).are_failing());
        assert_eq!(calls.recent(end), RecentCalls::default());
        calls = after("xxxxxxxxx");
        calls.add(true, end);
        assert_eq!(calls.recent(end).failed, 1);
    }
}
