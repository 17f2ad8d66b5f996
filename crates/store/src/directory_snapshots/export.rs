//! What backups and recoveries take from a store, and how kept files get into another one.

use std::collections::HashSet;
use std::path::Path;

use byzantine_base::error::SnapshotError;
use byzantine_base::runtime::tasks::lock;
use byzantine_proof::Digest;

use super::contents::contents;
use super::kept::ending_in;
use super::record::Record;
use super::{CHUNKS, DirectorySnapshots, Ended, Kept, Listing, Summary, intact_chunk};
use crate::serving_record::Extent;

const KEPT: &str = "kept";

/// The files that a backup has beside its certified snapshot.
pub struct BackupCopy {
    /// What they become in a restore.
    pub kept: Kept,
    /// Under which name this store has them.
    pub stored: Summary,
    /// Whether they are those of an uncertified snapshot.
    pub is_snapshot: bool,
}

impl DirectorySnapshots {
    /// The files of the `running` app. Without them, the kept files, or an `uncertified` snapshot of
    /// this store if that has later calls.
    ///
    /// No record of failed writes goes with them, so they claim only the calls before the first.
    pub fn backup_copy(
        &self,
        running: Option<&Kept>,
        uncertified: Option<Summary>,
    ) -> Option<BackupCopy> {
        let kept = self.kept();
        let finished = kept.as_ref().map(|kept| kept.extent.finished);
        let later = uncertified.filter(|snapshot| Some(snapshot.point.ordinal) >= finished);
        let (mut kept, stored, is_snapshot, failed) = if let Some(running) = running {
            // Such an app may save by a timer, and its stale files must not stop a correct replay.
            let mut kept = running.clone();
            kept.extent.begun.take_if(|_| !running.is_crash_safe);
            (kept, running.summary.clone(), false, self.failed_writes())
        } else if let Some(snapshot) = later {
            let call = snapshot.point.ordinal;
            let kept = Kept {
                summary: snapshot.as_copy(),
                extent: Extent {
                    finished: call,
                    begun: Some(call),
                    is_outvoted: false,
                    is_terminated: true,
                },
                is_crash_safe: self.settings.crash_safe,
            };
            (kept, snapshot, true, self.failed_writes())
        } else {
            let stored = kept.as_ref()?.summary.clone();
            let is_snapshot = lock(&self.copies).ended() == Some(Ended::AtPoint);
            let failed = self.failed_writes_of(stored.digest());
            (kept?, stored, is_snapshot, failed)
        };
        if let Some(first) = failed.first() {
            kept.extent.finished = kept.extent.finished.min(first.saturating_sub(1));
        }
        Some(BackupCopy {
            kept,
            stored,
            is_snapshot,
        })
    }

    /// Each chunk once, in an order that a [`Download`](super::Download) takes: the listing's first.
    pub fn chunks_of(&self, summary: &Summary) -> Result<Vec<Digest>, SnapshotError> {
        Ok(chunks_of(summary, &self.listing(summary)?))
    }
}

impl Kept {
    /// The copy in a store that is not open, whether or not it is intact.
    pub fn read_from(store: &Path) -> Result<Option<Self>, SnapshotError> {
        Ok(Record::<Option<Self>>::load(store.join(KEPT))?
            .get()
            .clone())
    }

    /// Whether it is an uncertified snapshot from a backup, according to a store that is not open.
    pub fn is_snapshot_in(&self, store: &Path) -> bool {
        *ending_in(store).get() == Some((self.name(), Ended::AtPoint))
    }

    /// Makes it the copy of a store that is not open, and that has its chunks.
    pub fn write_to(self, store: &Path, is_snapshot: bool) -> Result<(), SnapshotError> {
        ending_in(store).set(is_snapshot.then(|| (self.name(), Ended::AtPoint)))?;
        Record::load(store.join(KEPT))?.set(Some(self))
    }

    /// If it is intact in a store that must not be changed: its chunks, and a digest that is equal
    /// for copies with the same data.
    pub fn examine(&self, store: &Path) -> Option<(Vec<Digest>, Digest)> {
        let directory = store.join(CHUNKS);
        let read = |digest: &Digest| intact_chunk(&directory, digest);
        let listing = Some(&self.summary).filter(|it| it.is_copy() && it.is_valid())?;
        let parts: Option<Vec<_>> = listing.listing.chunks.iter().map(read).collect();
        let listing = Listing::parse(&parts?.concat()).ok()?;
        let chunks = chunks_of(&self.summary, &listing);
        let is_intact = chunks.iter().all(|it| read(it).is_some());
        is_intact.then(|| (chunks, data_digest(listing)))
    }
}

fn chunks_of(summary: &Summary, listing: &Listing) -> Vec<Digest> {
    let mut seen = HashSet::new();
    let all = [&summary.listing].into_iter().chain(listing.contents());
    let chunks = all.flat_map(|it| it.chunks.iter().copied());
    chunks.filter(|it| seen.insert(*it)).collect()
}

fn data_digest(listing: Listing) -> Digest {
    Digest::of(&contents(listing).encode())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::directory_snapshots::tests::Replica;

    fn examined(files: &[(&str, &str)], time: u64, corrupt: Option<&str>) -> Option<Digest> {
        let replica = Replica::new();
        for (name, content) in files {
            replica.write(name, content);
        }
        replica.store.keep(Extent::default(), time, true).unwrap();
        let chunk = replica.chunk_path(corrupt.unwrap_or_default().as_bytes());
        if corrupt.is_some() {
            std::fs::write(&chunk, "corrupt").unwrap();
        }
        let store = chunk.ancestors().nth(2).unwrap();
        let found = Kept::read_from(store).unwrap().unwrap().examine(store);
        found.map(|(_, digest)| digest)
    }

    #[test]
    fn a_backup_has_the_later_files_and_claims_no_failed_write() {
        let replica = Replica::new();
        replica.write("notes", "some");
        replica.capture(1);
        let chosen = || {
            let copy = replica
                .store
                .backup_copy(None, replica.store.newest_summary());
            copy.map(|copy| (copy.is_snapshot, copy.kept.extent.finished))
        };
        assert!(replica.store.backup_copy(None, None).is_none());
        assert_eq!(chosen(), Some((true, 100)));
        replica.store.note_failed_writes(&[40]);
        assert_eq!(chosen(), Some((true, 39)));
        for (finished, is_snapshot) in [(90, true), (150, false)] {
            let extent = Extent {
                finished,
                ..Extent::default()
            };
            replica.store.keep(extent, 0, true).unwrap();
            assert_eq!(chosen(), Some((is_snapshot, 39)));
        }
    }

    #[test]
    fn copies_are_told_apart_by_their_data_alone() {
        let [index, other] = ["a", "b"].map(|it| it.repeat(32 << 10));
        let files = |log, index| [("db", "rows"), ("db-wal", log), ("db-shm", index)];
        let first = examined(&files("log", &*index), 1000, None);
        assert!(first.is_some());
        assert_eq!(examined(&files("log", &*other), 2000, None), first);
        assert_ne!(examined(&files("longer", &*index), 1000, None), first);
        assert_eq!(examined(&files("log", &*index), 1000, Some("log")), None);
    }
}
