//! Time that counts only while a primary has no excuse.

use std::time::Duration;

#[derive(Debug, Default, Clone, Copy)]
pub(crate) struct Stopwatch {
    counted: Duration,
    running_since: Option<Duration>,
}

impl Stopwatch {
    pub(crate) fn read(&self, now: Duration) -> Duration {
        let running = self.running_since.map(|since| now.saturating_sub(since));
        self.counted + running.unwrap_or_default()
    }

    pub(crate) fn set_running(&mut self, running: bool, now: Duration) {
        self.counted = self.read(now);
        self.running_since = running.then_some(now);
    }
}
