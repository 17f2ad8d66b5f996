//! Measures how fast the use of the ledger's volume grows.
//!
//! Only changes within one process count, and only the time for which it runs. So neither downtime,
//! nor a step of the clock, nor the space that a restarted ledger no longer counts as free, is growth.

use std::fs::File;
use std::io::{BufReader, Read as _};
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::Duration;

use byzantine_base::runtime::tasks::lock;
use tokio::time::Instant;

/// In the data directory: the samples, as a JSON list. Without it, measuring begins anew.
const FILE: &str = "growth.json";

/// Between two samples.
const INTERVAL: Duration = Duration::from_mins(10);

const SAMPLES_PER_DAY: usize = 144;

/// The most samples that are kept: eight days, which even out a weekly pattern.
const MAX_SAMPLES: usize = 8 * SAMPLES_PER_DAY;

/// The most that is read of the file.
const MAX_FILE_BYTES: u64 = 64 << 10;

/// The growth of one volume.
pub struct Growth {
    path: PathBuf,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The growth since the first measurement, in bytes, oldest first.
    samples: Vec<i64>,
    /// When this process began the current interval, and the bytes that were in use then.
    began: Option<(Instant, u64)>,
}

impl Growth {
    /// Continues the measurements in a data directory.
    pub fn open(data: &Path) -> Self {
        let path = data.join(FILE);
        let file = File::open(&path).map(|it| BufReader::new(it.take(MAX_FILE_BYTES)));
        let samples = file.ok().and_then(|it| serde_json::from_reader(it).ok());
        let state = Mutex::new(State {
            samples: samples.unwrap_or_else(|| vec![0]),
            began: None,
        });
        Self { path, state }
    }

    /// Takes note of the bytes in use. Returns whether that made a sample, which is to be saved.
    pub fn observe(&self, now: Instant, used: u64) -> bool {
        let state = &mut *lock(&self.state);
        let (began, before) = *state.began.get_or_insert((now, used));
        if now.duration_since(began) < INTERVAL {
            return false;
        }
        state.began = Some((now, used));
        let last = state.samples.last().copied().unwrap_or_default();
        let grown = used.checked_signed_diff(before).unwrap_or_default();
        state.samples.push(last.saturating_add(grown));
        let surplus = state.samples.len().saturating_sub(MAX_SAMPLES);
        state.samples.drain(..surplus);
        true
    }

    /// A failure, as on a full disk, costs only the samples since the last success.
    pub fn save(&self) {
        let text = serde_json::json!(lock(&self.state).samples).to_string();
        if let Err(error) = byzantine_files::write_atomically(&self.path, text.as_bytes()) {
            tracing::debug!(%error, "cannot save the measurements of the volume's growth");
        }
    }

    /// The greater of the growth over the last day and over all samples; absent with fewer than four.
    pub fn bytes_per_day(&self) -> Option<u64> {
        let samples = &lock(&self.state).samples;
        rate(samples, SAMPLES_PER_DAY).max(rate(samples, MAX_SAMPLES))
    }
}

/// Compares the two halves of the newest samples. Both the lowest and the highest use must have
/// risen, so a single step is no growth, and neither is a use that rises and falls with pruning.
fn rate(samples: &[i64], window: usize) -> Option<u64> {
    let half = Some(samples.len().min(window) / 2).filter(|it| *it >= 2)?;
    let (earlier, later) = samples[samples.len() - 2 * half..].split_at(half);
    let lowest = later.iter().min()?.saturating_sub(*earlier.iter().min()?);
    let highest = later.iter().max()?.saturating_sub(*earlier.iter().max()?);
    let grown = u64::try_from(lowest.min(highest)).unwrap_or(0);
    Some(grown.saturating_mul(SAMPLES_PER_DAY as u64) / half as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: u64 = SAMPLES_PER_DAY as u64;

    /// Runs for so many intervals, with the use at each.
    fn run(growth: &Growth, intervals: u64, used: impl Fn(u64) -> u64) -> Option<u64> {
        let mut now = Instant::now();
        for interval in 0..=intervals {
            assert_eq!(growth.observe(now, used(interval)), interval > 0);
            assert!(!growth.observe(now + INTERVAL / 2, u64::MAX));
            now += INTERVAL;
        }
        growth.bytes_per_day()
    }

    fn measured(intervals: u64, used: impl Fn(u64) -> u64) -> Option<u64> {
        let growth = Growth::open(Path::new("/no/such/directory"));
        let rate = run(&growth, intervals, used);
        assert!(lock(&growth.state).samples.len() <= MAX_SAMPLES);
        rate
    }

    #[test]
    fn steady_and_daily_growth_are_measured() {
        assert_eq!(measured(2, |it| 10 * it), None);
        assert_eq!(measured(3, |it| 10 * it), Some(10 * DAY));
        assert_eq!(measured(20 * DAY, |it| 10 * it), Some(10 * DAY));
        assert_eq!(measured(20 * DAY, |it| it / DAY * 5000), Some(5000));
        let after_idle_weeks = |it: u64| 10 * it.saturating_sub(19 * DAY);
        assert_eq!(measured(20 * DAY, after_idle_weeks), Some(10 * DAY));
    }

    #[test]
    fn a_use_that_does_not_keep_rising_is_no_growth() {
        assert_eq!(measured(DAY, |_| 7), Some(0));
        assert_eq!(measured(9 * DAY, |it| it % 50 * 1000), Some(0));
        assert_eq!(measured(DAY, |it| u64::from(it > 100) << 30), Some(0));
        assert_eq!(measured(DAY, |it| 1_000_000 - it), Some(0));
        assert_eq!(measured(3 * DAY, |it| 10 * it.min(DAY)), Some(0));
    }

    #[test]
    fn a_restart_keeps_the_rate_whatever_changed_meanwhile() {
        let directory = tempfile::tempdir().unwrap();
        let first = Growth::open(directory.path());
        run(&first, 6, |it| 10 * it);
        first.save();
        let second = Growth::open(directory.path());
        assert_eq!(second.bytes_per_day(), Some(10 * DAY));
        assert_eq!(run(&second, 7, |it| (1 << 30) + 10 * it), Some(10 * DAY));

        std::fs::write(directory.path().join(FILE), "[1, 2, 3, 4, 5").unwrap();
        let third = Growth::open(directory.path());
        assert_eq!(third.bytes_per_day(), None);
        assert_eq!(run(&third, 3, |it| it), Some(DAY));
    }
}
