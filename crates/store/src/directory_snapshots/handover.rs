//! Passes the files of one app version on to the next, whose bases may differ.

use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;

use byzantine_base::error::SnapshotError;
use byzantine_base::runtime::tasks::lock;
use byzantine_proof::Digest;
use byzantine_recovery::Floor;

use super::{
    CHUNKS, DirectorySnapshots, Listing, RECORDS, RestartPoint, STORE, Shutdown, Summary, catalog,
    intact_chunk,
};

/// Rule 95: what the snapshot of a purge does besides copying. The default does nothing.
#[derive(Debug, Clone, Copy, Default)]
pub struct Erasure {
    /// It also has the unchanged files of the bases.
    pub is_whole: bool,
    /// The journals of `SQLite` are empty in it, and their content is in the databases.
    pub empties_journals: bool,
}

impl DirectorySnapshots {
    /// Takes a snapshot, and leaves the roots as they are. The app may be running, so this fails if
    /// a file changes meanwhile, and no hash is remembered.
    pub fn export(&self, point: RestartPoint) -> Result<Summary, SnapshotError> {
        self.export_with(point, Erasure::default())
    }

    /// Like `export`, also for a purge.
    pub fn export_with(
        &self,
        point: RestartPoint,
        erasure: Erasure,
    ) -> Result<Summary, SnapshotError> {
        let mut roots = lock(&self.roots);
        roots.prepare(false)?;
        if erasure.is_whole {
            roots.list_bases();
        }
        roots.forget();
        self.has_garbage.store(true, Ordering::Relaxed);
        let mut summary = self.store_roots(&mut roots, point, false)?;
        if erasure.empties_journals {
            summary = self.without_journals(&summary, &roots.bases())?;
        }
        self.offer_own(summary, Shutdown::Clean)
    }

    /// Shares new chunks with the stores in these directories, which need not exist yet.
    #[must_use]
    pub fn sharing_with(self, others: impl IntoIterator<Item = PathBuf>) -> Self {
        let chunks = others.into_iter().map(|data| data.join(STORE).join(CHUNKS));
        self.chunks.share_with(chunks.collect());
        self
    }

    /// The listing of a snapshot in a store that another process uses.
    pub(crate) fn peek(data: &Path, snapshot: Digest) -> Option<Listing> {
        let (store, chunks) = (data.join(STORE), data.join(STORE).join(CHUNKS));
        let summary = catalog::peek(&store.join(RECORDS), snapshot)?;
        let parts = summary
            .listing
            .chunks
            .iter()
            .map(|it| intact_chunk(&chunks, it));
        Listing::parse(&parts.collect::<Option<Vec<_>>>()?.concat()).ok()
    }

    /// The first `limit` paths at which two local snapshots differ, as printable text.
    pub fn differing_paths(
        &self,
        one: &Summary,
        other: &Summary,
        limit: usize,
    ) -> Result<Vec<String>, SnapshotError> {
        let (one, other) = (self.listing(one)?, self.listing(other)?);
        Ok(one.differences(&other).take(limit).collect())
    }

    /// Discards every snapshot. Their chunks stay until the next garbage collection.
    pub fn clear(&self) {
        self.has_garbage.store(true, Ordering::Relaxed);
        lock(&self.catalog).clear();
    }

    pub(crate) fn set_floor(&self, floor: Floor) -> Result<(), SnapshotError> {
        self.has_garbage.store(true, Ordering::Relaxed);
        lock(&self.catalog).set_floor(floor)
    }
}
