//! Timeouts that follow the progress of a transfer instead of its total time.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::time::error::Elapsed;
use tokio::time::{Instant, timeout_at};

use crate::runtime::tasks::lock;

/// How many bytes a transfer has moved, and when. Clones share the count.
#[derive(Debug, Clone)]
pub struct Progress {
    started: Instant,
    /// The lowest average rate that is tolerated, in bytes per second.
    slowest: u64,
    moved: Arc<Mutex<(u64, Instant)>>,
}

impl Progress {
    /// A transfer that starts now and must average `slowest` bytes per second.
    pub fn new(slowest: u64) -> Self {
        let started = Instant::now();
        Self {
            started,
            slowest,
            moved: Arc::new(Mutex::new((0, started))),
        }
    }

    /// Counts `bytes` as transferred, and records now as the time of the last progress.
    pub fn advance(&self, bytes: usize) {
        let mut moved = lock(&self.moved);
        *moved = (moved.0 + bytes as u64, Instant::now());
    }

    /// When the transfer will have stalled for `timeout`, or be that far behind the slowest rate.
    pub fn deadline(&self, timeout: Duration) -> Instant {
        let (bytes, last) = *lock(&self.moved);
        let earned = Duration::from_millis(bytes * 1000 / self.slowest);
        last.min(self.started + earned) + timeout
    }

    /// Runs `work` until the [deadline](Self::deadline) has passed.
    pub async fn within<T>(
        &self,
        timeout: Duration,
        work: impl Future<Output = T>,
    ) -> Result<T, Elapsed> {
        let mut work = std::pin::pin!(work);
        loop {
            let deadline = self.deadline(timeout);
            let result = timeout_at(deadline, &mut work).await;
            if result.is_ok() || self.deadline(timeout) == deadline {
                return result;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(30);

    /// A transfer at 1,000 bytes per second at least, which last moved after `seconds`.
    fn allowed_seconds(bytes: u64, seconds: u64) -> u64 {
        let progress = Progress::new(1000);
        *lock(&progress.moved) = (bytes, progress.started + Duration::from_secs(seconds));
        (progress.deadline(TIMEOUT) - progress.started).as_secs()
    }

    #[test]
    fn only_steady_progress_extends_the_deadline() {
        assert_eq!(allowed_seconds(0, 0), 30);
        assert_eq!(allowed_seconds(600_000, 500), 530, "slow and steady");
        assert_eq!(allowed_seconds(600_000, 1), 31, "fast, then stalled");
        assert_eq!(allowed_seconds(29, 29), 30, "a byte per second");
    }
}
