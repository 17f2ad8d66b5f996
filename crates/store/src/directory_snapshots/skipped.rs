//! Remembers the restart points at which the app was not restarted.
//!
//! A restart gives the app new random numbers and empties its memory, so every replay must pass
//! these points as the first execution did, even if the app has learned to stop cleanly since.

use std::io;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::STORE;

/// The most runs that are remembered. Only a change of settings can begin another.
pub(super) const MAX_RUNS: usize = 64;

/// The skipped restart points of one replica.
pub struct SkippedPoints {
    path: PathBuf,
    record: Record,
}

#[derive(Clone, Default, Serialize, Deserialize)]
struct Record {
    /// Consecutive points, by their last calls, in ascending order.
    runs: Vec<RangeInclusive<u64>>,
    /// The grace period when the last point was skipped.
    grace: Duration,
}

impl SkippedPoints {
    /// The skipped restart points of the app version whose files are in `data`.
    pub(crate) fn load(data: &Path) -> Self {
        let path = data.join(STORE).join("skipped-points");
        let parse = |bytes: Vec<u8>| serde_json::from_slice(&bytes).ok();
        let effect = "the other replicas must tell which restart points were skipped";
        let record = crate::record::load_or(&path, parse, None, effect).unwrap_or_default();
        Self { path, record }
    }

    pub(crate) fn runs(&self) -> &[RangeInclusive<u64>] {
        &self.record.runs
    }

    pub fn contains(&self, point: u64) -> bool {
        self.runs().iter().any(|run| run.contains(&point))
    }

    /// The first point of the run that ends at `point`, unless the grace period has changed since.
    pub fn skipped_since(&self, point: u64, grace: Duration) -> Option<u64> {
        let run = self.runs().iter().find(|run| *run.end() == point)?;
        (self.record.grace == grace).then(|| *run.start())
    }

    /// Adds the point that follows `previous`, durably or not at all.
    pub fn add(&mut self, previous: u64, point: u64, grace: Duration) -> io::Result<()> {
        let mut runs = self.record.runs.clone();
        match runs.iter_mut().find(|run| *run.end() == previous) {
            Some(run) => *run = *run.start()..=point,
            None => runs.push(point..=point),
        }
        runs.sort_by_key(|run| *run.start());
        runs.drain(..runs.len().saturating_sub(MAX_RUNS));
        let record = Record { runs, grace };
        byzantine_files::write_atomically(&self.path, &serde_json::to_vec(&record)?)?;
        self.record = record;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_point_counts_as_skipped_only_once_it_is_stored() {
        let (data, grace) = (tempfile::tempdir().unwrap(), Duration::from_secs(1));
        let mut skipped = SkippedPoints::load(data.path());
        assert!(skipped.add(0, 10, grace).is_err() && !skipped.contains(10));
        std::fs::create_dir(data.path().join(STORE)).unwrap();
        for point in [50, 10, 20] {
            skipped.add(point - 10, point, grace).unwrap();
        }
        let skipped = SkippedPoints::load(data.path());
        assert_eq!(skipped.runs(), [10..=20, 50..=50]);
        assert_eq!(skipped.skipped_since(20, grace), Some(10));
        assert_eq!(skipped.skipped_since(20, 2 * grace), None);
        assert_eq!(skipped.skipped_since(30, grace), None);
    }
}
