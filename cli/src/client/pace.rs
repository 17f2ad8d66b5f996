//! A time limit that starts again whenever a transfer makes progress.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use byzantine_cli_base::output;
use tokio::time::Instant;

/// How many bytes restart the time limit. Single bytes do not, or a peer could trickle for ever.
pub(crate) const STEP_BYTES: u64 = 256 << 10;

/// How often the progress line is drawn. Shorter transfers show none.
const REDRAW: Duration = Duration::from_millis(500);

/// The extra wait after an upload, for each MiB: the replicas copy it, and their apps read it.
const WAIT_PER_MIB: Duration = Duration::from_secs(1);

/// The time limit and progress of one exchange.
#[derive(Debug)]
pub(crate) struct Pace {
    limit: Duration,
    shown: bool,
    state: Mutex<State>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Direction {
    Sending,
    Receiving,
}

#[derive(Debug)]
struct State {
    direction: Direction,
    total: Option<u64>,
    done: u64,
    restarted: Instant,
    /// Whether a progress line is on the terminal.
    drawn: bool,
}

impl Pace {
    /// Starts the time limit. If `shown`, a long transfer draws a progress line on standard error.
    pub(crate) fn new(
        direction: Direction,
        total: Option<u64>,
        limit: Duration,
        shown: bool,
    ) -> Self {
        let state = Mutex::new(State {
            direction,
            total,
            done: 0,
            restarted: Instant::now(),
            drawn: false,
        });
        Self {
            limit,
            shown,
            state,
        }
    }

    /// The response begins. A short one has to arrive in the time that is left.
    pub(crate) fn receive(&self, total: Option<u64>) {
        let mut state = self.state();
        if state.is_long() || total.is_none_or(|total| total > STEP_BYTES) {
            state.restarted = Instant::now();
        }
        (state.direction, state.total, state.done) = (Direction::Receiving, total, 0);
    }

    /// Starts the time limit again, after a delay that was not the transfer's.
    pub(crate) fn restart(&self) {
        self.state().restarted = Instant::now();
    }

    pub(crate) fn advance(&self, bytes: usize) {
        let mut state = self.state();
        let steps = state.done / STEP_BYTES;
        state.done += bytes as u64;
        if state.done / STEP_BYTES > steps {
            state.restarted = Instant::now();
        }
    }

    /// Runs `work` until it ends or the time limit passes. The error says which limit that was.
    pub(crate) async fn watch<T>(&self, work: impl Future<Output = T>) -> Result<T, String> {
        let mut work = std::pin::pin!(work);
        let mut left = self.state().left(self.limit).unwrap_or_default();
        loop {
            let slice = if self.shown { left.min(REDRAW) } else { left };
            if let Ok(result) = tokio::time::timeout(slice, &mut work).await {
                self.state().erase();
                return Ok(result);
            }
            let mut state = self.state();
            left = state
                .left(self.limit)
                .ok_or_else(|| state.stalled(self.limit))?;
            if self.shown && state.is_long() {
                state.drawn = true;
                output::status_line(&state.progress());
            }
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn is_long(&self) -> bool {
        self.total.unwrap_or(self.done) > STEP_BYTES
    }

    fn is_waiting(&self) -> bool {
        self.direction == Direction::Sending && Some(self.done) == self.total
    }

    fn allowed(&self, limit: Duration) -> Duration {
        let sent = if self.is_waiting() {
            self.done >> 20
        } else {
            0
        };
        limit.saturating_add(WAIT_PER_MIB * u32::try_from(sent).unwrap_or(u32::MAX))
    }

    fn left(&self, limit: Duration) -> Option<Duration> {
        let left = self.allowed(limit).checked_sub(self.restarted.elapsed());
        left.filter(|left| !left.is_zero())
    }

    fn stalled(&self, limit: Duration) -> String {
        let allowed = humantime::format_duration(self.allowed(limit));
        if self.is_waiting() || !self.is_long() {
            return format!("no response within {allowed}");
        }
        let step = STEP_BYTES >> 10;
        format!("the transfer stalled: less than {step} KiB in {allowed}")
    }

    fn progress(&self) -> String {
        let mib = |bytes: u64| format!("{}.{}", bytes >> 20, (bytes % (1 << 20) * 10) >> 20);
        let done = mib(self.done);
        let total = self.total.map(|total| format!(" of {}", mib(total)));
        let total = total.unwrap_or_default();
        match self.direction {
            _ if self.is_waiting() => format!("sent {done} MiB, waiting for the replicas"),
            Direction::Sending => format!("sending {done}{total} MiB"),
            Direction::Receiving => format!("receiving {done}{total} MiB"),
        }
    }

    fn erase(&mut self) {
        if std::mem::take(&mut self.drawn) {
            output::status_line("");
        }
    }
}

impl Drop for State {
    fn drop(&mut self) {
        self.erase();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMIT: Duration = Duration::from_secs(1000);

    /// Whether `bytes` restart a time limit that has passed.
    fn restarts(pace: &Pace, bytes: usize) -> bool {
        let earlier = Instant::now() - Duration::from_millis(1);
        pace.state().restarted = earlier;
        pace.advance(bytes);
        pace.state().restarted > earlier
    }

    #[test]
    fn only_a_whole_step_restarts_the_limit() {
        let pace = Pace::new(Direction::Receiving, None, LIMIT, false);
        let steps = [1, (256 << 10) - 2, 1, 1, 1 << 20].map(|bytes| restarts(&pace, bytes));
        assert_eq!(steps, [false, false, true, false, true]);
    }

    #[test]
    fn the_wait_after_an_upload_grows_with_its_size() {
        let pace = Pace::new(Direction::Sending, Some(500 << 20), LIMIT, false);
        let seen = || {
            let state = pace.state();
            (state.allowed(LIMIT).as_secs(), state.progress())
        };
        pace.advance(499 << 20);
        assert_eq!(seen(), (1000, "sending 499.0 of 500.0 MiB".into()));
        pace.advance(1 << 20);
        assert_eq!(
            seen(),
            (1500, "sent 500.0 MiB, waiting for the replicas".into())
        );
        pace.receive(Some(3 << 19));
        assert_eq!(seen(), (1000, "receiving 0.0 of 1.5 MiB".into()));
    }
}
