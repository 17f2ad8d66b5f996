//! Rule 95: what a purge needs of the serving version's store. Its snapshots are all later ones.

use std::io;
use std::sync::atomic::Ordering;

use byzantine_base::error::SnapshotError;
use byzantine_base::runtime::tasks::lock;
use byzantine_consensus::Sequence;

use super::DirectorySnapshots;
use crate::leftovers::remove_entries;

impl DirectorySnapshots {
    /// Whether a certified snapshot from this sequence on is intact. It reads all of its content,
    /// and gives up those that are corrupt.
    pub fn has_intact_from(&self, first: Sequence) -> bool {
        let certified = self.offers().into_iter().filter(|it| it.certified);
        let mut later = certified.filter(|it| it.summary.point.sequence >= first);
        later.any(|it| {
            let verified = self.verify(&it.summary);
            if let Err(SnapshotError::Damaged { .. }) = verified {
                lock(&self.catalog).set_complete(it.summary.digest(), false);
            }
            verified.is_ok()
        })
    }

    /// Removes the files that restores and restart points have moved aside.
    pub fn remove_displaced(&self) -> io::Result<()> {
        let _no_restore = lock(&self.roots);
        remove_entries(&self.settings.displaced, |_| true)
    }

    /// Asks for a garbage collection. Only the state transfer knows when that is safe.
    pub fn request_collection(&self) {
        self.has_garbage.store(true, Ordering::Relaxed);
    }

    /// Whether that collection has ended, and is durable.
    pub fn has_collected(&self) -> io::Result<bool> {
        if self.has_garbage() {
            return Ok(false);
        }
        let _no_collection = lock(&self.roots);
        byzantine_files::sync_directory(&self.directory.join(super::CHUNKS)).map(|()| true)
    }
}

#[cfg(test)]
mod tests {
    use crate::directory_snapshots::tests::{Replica, point};

    #[test]
    fn only_a_certified_intact_snapshot_that_is_late_enough_allows_a_purge() {
        let replica = Replica::new();
        replica.write("notes", "current");
        let (summary, at) = (replica.capture(1), point(1).sequence);
        assert!(!replica.store.has_intact_from(at));
        replica.store.certify(summary).unwrap();
        assert!(replica.store.has_intact_from(at));
        assert!(!replica.store.has_intact_from(at.next()));
        std::fs::write(replica.chunk_path(b"current"), "corrupt").unwrap();
        assert!(!replica.store.has_intact_from(at));
        assert_eq!(replica.store.newest(), None);
    }
}
