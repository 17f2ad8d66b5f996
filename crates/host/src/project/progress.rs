//! Progress lines for file operations that take long.

use std::time::{Duration, Instant};

use byzantine_cli_base::output;

/// The time before the first line, and between two lines.
const PERIOD: Duration = Duration::from_secs(2);

/// Counts finished files. Work that takes less than [`PERIOD`] prints nothing.
pub(super) struct Progress {
    task: String,
    done: usize,
    total: usize,
    shown: Instant,
}

impl Progress {
    pub(super) fn new(task: String, total: usize) -> Self {
        Self {
            task,
            done: 0,
            total,
            shown: Instant::now(),
        }
    }

    pub(super) fn advance(&mut self) {
        self.done += 1;
        if self.shown.elapsed() >= PERIOD {
            let (task, done, total) = (&self.task, self.done, self.total);
            output::note(format_args!("{task}: {done} of {total} files"));
            self.shown = Instant::now();
        }
    }
}
