//! Passes the files of one app version on to the next, whose bases may differ.

use std::sync::atomic::Ordering;

use byzantine_recovery::Floor;

use super::{DirectorySnapshots, RestartPoint, Shutdown, Summary};
use crate::error::SnapshotError;
use crate::runtime::tasks::lock;

impl DirectorySnapshots {
    /// Takes a snapshot, and leaves the roots as they are. The app may be running, so this fails if
    /// a file changes meanwhile, and no hash is remembered.
    pub(crate) fn export(&self, point: RestartPoint) -> Result<Summary, SnapshotError> {
        let mut roots = lock(&self.roots);
        roots.prepare(false)?;
        roots.forget();
        self.has_garbage.store(true, Ordering::Relaxed);
        self.capture_roots(&mut roots, point, Shutdown::Clean, false)
    }

    /// The first `limit` paths at which two local snapshots differ, as printable text.
    pub(crate) fn differing_paths(
        &self,
        one: &Summary,
        other: &Summary,
        limit: usize,
    ) -> Result<Vec<String>, SnapshotError> {
        let (one, other) = (self.listing(one)?, self.listing(other)?);
        Ok(one.differences(&other).take(limit).collect())
    }

    /// Discards every snapshot. Their chunks stay until the next garbage collection.
    pub(crate) fn clear(&self) {
        self.has_garbage.store(true, Ordering::Relaxed);
        lock(&self.catalog).clear();
    }

    pub(in crate::storage) fn set_floor(&self, floor: Floor) -> Result<(), SnapshotError> {
        self.has_garbage.store(true, Ordering::Relaxed);
        lock(&self.catalog).set_floor(floor)
    }
}
