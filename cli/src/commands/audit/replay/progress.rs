//! A progress bar on a terminal, and an occasional line elsewhere.

use std::time::{Duration, Instant};

use byzantine_cli_base::output;
use indicatif::{ProgressBar, ProgressStyle};

/// The time between two lines.
const PERIOD: Duration = Duration::from_secs(10);

/// The progress of one phase. The bar is erased when this is dropped.
pub(super) struct Progress {
    bar: ProgressBar,
    noted: Instant,
}

impl Progress {
    pub(super) fn new(task: &'static str, total: u64, unit: &'static str) -> Self {
        let style = ProgressStyle::with_template("{prefix} [{bar:20}] {pos} of {len} {msg}");
        let style = style.expect("it is constant").progress_chars("#-");
        let bar = ProgressBar::new(total).with_style(style);
        let bar = bar.with_prefix(task).with_message(unit);
        bar.tick();
        let noted = Instant::now();
        Self { bar, noted }
    }

    pub(super) fn show(&mut self, done: u64) {
        let bar = &self.bar;
        bar.set_position(done);
        if bar.is_hidden() && self.noted.elapsed() >= PERIOD {
            let (task, total, unit) = (bar.prefix(), bar.length().unwrap_or(done), bar.message());
            output::note(format_args!("{task}: {done} of {total} {unit}"));
            self.noted = Instant::now();
        }
    }
}
