//! Announces the steps on standard error, with the time so far and the time limit.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use byzantine_cli_base::output;
use tokio::time::Instant;

use super::orphans::Orphans;

/// The shortest interval between two lines about one step.
const REMINDER: Duration = Duration::from_secs(10);

pub(crate) struct Progress<'a> {
    orphans: &'a Orphans,
    started: Instant,
    limit: Duration,
    step: RefCell<String>,
    shown: Cell<Duration>,
}

impl<'a> Progress<'a> {
    pub(crate) fn start(orphans: &'a Orphans, limit: Duration) -> Self {
        Self {
            orphans,
            started: Instant::now(),
            limit,
            step: RefCell::default(),
            shown: Cell::default(),
        }
    }

    /// Announces a step, after ending the processes that the previous step left running.
    pub(crate) fn next(&self, step: &str) {
        self.orphans.end();
        self.show(step);
        self.step.replace(step.to_owned());
    }

    /// Says from time to time how far a long step has come.
    pub(crate) fn remind(&self, place: &str) {
        if self.elapsed() >= self.shown.get() + REMINDER {
            self.show(&format!("{}: {place}", self.step.borrow()));
        }
    }

    fn show(&self, text: &str) {
        self.shown.set(self.elapsed());
        let share = share(self.elapsed(), self.limit);
        output::note(format_args!("[{share}] {text} ..."));
    }

    pub(crate) fn elapsed(&self) -> Duration {
        self.started.elapsed()
    }

    pub(crate) fn into_step(self) -> String {
        self.step.into_inner()
    }
}

/// Formats the elapsed time and the limit, as in `41s of at most 15m`.
pub(crate) fn share(elapsed: Duration, limit: Duration) -> String {
    let whole = |time: Duration| humantime::format_duration(Duration::from_secs(time.as_secs()));
    format!("{} of at most {}", whole(elapsed), whole(limit))
}
