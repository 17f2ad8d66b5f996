//! Copies the files of a running app for a backup, whose restore then needs no replay to get the
//! writes after the last snapshot.
//!
//! The backup's thread asks, and the executor copies between two batches. The copy is what a crash
//! meanwhile could have left. It has no record, and its chunks stay only while the backup runs.

use std::sync::mpsc::{self, Receiver, Sender};
use std::sync::{Arc, atomic};

use byzantine_base::error::SnapshotError;
use byzantine_base::runtime::tasks::lock;
use byzantine_consensus::LedgerState;

use super::roots::Roots;
use super::{DirectorySnapshots, Kept};
use crate::serving_record::Extent;

/// How often files that keep changing are read.
const MAX_READINGS: usize = 4;

/// The executor's response: a copy, none because it would add nothing, or why there is none.
pub type Copied = Result<Option<RunningCopy>, String>;

/// The files of a running app.
pub struct RunningCopy {
    store: Arc<DirectorySnapshots>,
    /// What they become in a restore.
    pub kept: Kept,
    /// The end of the ledger when they were copied.
    pub end: LedgerState,
}

impl Drop for RunningCopy {
    fn drop(&mut self) {
        lock(&self.store.copies).running = None;
        (self.store.has_garbage).store(true, atomic::Ordering::Relaxed);
    }
}

impl DirectorySnapshots {
    /// Asks the executor for a copy. Only one backup may run at a time.
    pub fn ask_for_copy(&self) -> Receiver<Copied> {
        let (sender, receiver) = mpsc::channel();
        *lock(&self.copy_request) = Some(sender);
        receiver
    }

    /// Whether a backup waits for a copy that nobody has begun.
    pub fn is_copy_wanted(&self) -> bool {
        lock(&self.copy_request).is_some()
    }

    /// Takes the open request, to respond to it or to withdraw it.
    pub fn take_copy_request(&self) -> Option<Sender<Copied>> {
        lock(&self.copy_request).take()
    }

    /// Copies the roots of an app that has no call in progress. `None` if they have no files.
    pub fn copy_running(
        self: &Arc<Self>,
        extent: Extent,
        end: LedgerState,
        is_crash_safe: bool,
    ) -> Copied {
        let _no_collection = lock(&self.roots);
        // What the store remembers of the roots decides the times in the next snapshot.
        let roots = || Roots::new(&self.settings, &self.directory);
        let summary = settled(|| self.copy_roots(&mut roots()?, end.time.0))?;
        let kept = self.describe_copy(summary, extent, is_crash_safe);
        let kept = kept.map_err(|error| error.to_string())?;
        Ok(kept.map(|kept| {
            lock(&self.copies).running = Some(kept.summary.clone());
            let store = Arc::clone(self);
            RunningCopy { store, kept, end }
        }))
    }
}

/// What two readings in a row have found, and so was there at one moment. A thread of the app may move
/// data from one file to another during a reading, as a checkpoint of `SQLite` does.
fn settled<T: PartialEq>(mut read: impl FnMut() -> Result<T, SnapshotError>) -> Result<T, String> {
    let mut last = read();
    for _ in 1..MAX_READINGS {
        match (last, read()) {
            (Ok(last), Ok(next)) if last == next => return Ok(next),
            (_, next) => last = next,
        }
    }
    Err(match last {
        Ok(_) | Err(SnapshotError::Changing { .. }) => {
            "they keep changing between requests".to_owned()
        }
        Err(error) => error.to_string(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_two_equal_readings_in_a_row_make_a_copy() {
        let copied = |readings: [Option<u8>; MAX_READINGS]| {
            let mut readings = readings.into_iter();
            let changing = || SnapshotError::Changing { path: "db".into() };
            settled(|| readings.next().unwrap().ok_or_else(changing)).ok()
        };
        assert_eq!(copied([Some(1), Some(1), None, None]), Some(1));
        assert_eq!(copied([Some(1), None, Some(2), Some(2)]), Some(2));
        assert_eq!(copied([Some(1), Some(2), Some(1), Some(2)]), None);
        assert_eq!(copied([Some(1), None, Some(1), None]), None);
    }
}
