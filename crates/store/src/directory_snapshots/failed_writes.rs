//! Rule 84: the acknowledged writes that this replica's own app has failed, and that its files lack.
//!
//! Other apps acknowledge a write that one app answers with a 5xx, as after a lock timeout. That app
//! keeps serving, so the range of its calls does not show the gap. A write is recorded only once it
//! is certified, so the absence of a record proves nothing.

use std::path::Path;

use borsh::{BorshDeserialize, BorshSerialize};
use byzantine_base::runtime::tasks::lock;
use byzantine_proof::Digest;

use super::DirectorySnapshots;
use super::record::Record;

/// How many writes are recorded. One is enough to rank the files.
const MAX_WRITES: usize = 1024;

/// Each list has ordinals in ascending order.
#[derive(Clone, Default, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub(super) struct FailedWrites {
    /// Those of the files in the roots, and of the snapshots from which they descend.
    own: Vec<u64>,
    /// Those of the kept files with this digest.
    kept: Option<(Digest, Vec<u64>)>,
}

impl FailedWrites {
    pub(super) fn load(store: &Path) -> Record<Self> {
        let effect = "it is unknown which acknowledged writes the app has failed";
        Record::load_or_default(store.join("failed-writes"), effect)
    }
}

impl DirectorySnapshots {
    /// The acknowledged writes that the app's present files are known to lack.
    pub fn failed_writes(&self) -> Vec<u64> {
        lock(&self.failed_writes).get().own.clone()
    }

    /// The same for the kept files with this digest.
    pub fn failed_writes_of(&self, copy: Digest) -> Vec<u64> {
        let kept = lock(&self.failed_writes).get().kept.clone();
        let kept = kept.filter(|(digest, _)| *digest == copy);
        kept.map_or_default(|(_, calls)| calls)
    }

    /// Records durably that the app has failed these acknowledged writes. It blocks.
    pub fn note_failed_writes(&self, calls: &[u64]) {
        self.change_failed_writes(|failed| {
            failed.own.extend(calls);
            failed.own.sort_unstable();
            failed.own.dedup();
            failed.own.truncate(MAX_WRITES);
        });
    }

    /// Forgets the writes that the app's files no longer lack, or that a replay sends again.
    pub fn retain_failed_writes(&self, is_lacking: impl Fn(u64) -> bool) {
        self.change_failed_writes(|failed| failed.own.retain(|call| is_lacking(*call)));
    }

    /// The app's files, with the writes up to `finished`, become the copy with this digest.
    pub(super) fn keep_failed_writes(&self, copy: Digest, finished: u64) {
        self.change_failed_writes(|failed| {
            let mut calls = failed.own.clone();
            calls.retain(|call| *call <= finished);
            failed.kept = (!calls.is_empty()).then_some((copy, calls));
        });
    }

    fn change_failed_writes(&self, change: impl FnOnce(&mut FailedWrites)) {
        let mut record = lock(&self.failed_writes);
        let mut failed = record.get().clone();
        change(&mut failed);
        if let Err(error) = record.set(failed) {
            tracing::warn!(%error, "cannot record the writes that the app has failed; check the disk");
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::directory_snapshots::tests::Replica;
    use crate::serving_record::Extent;

    #[test]
    fn a_copy_lacks_the_failed_writes_of_its_own_app_until_it_is_replaced() {
        let mut replica = Replica::new();
        let extent = Extent {
            finished: 9,
            ..Extent::default()
        };
        replica.write("notes", "some");
        replica.store.note_failed_writes(&[7, 3, 12]);
        replica.store.keep(extent, 0, true).unwrap();
        replica.store.retain_failed_writes(|_| false);
        replica.reopen();
        let copy = replica.store.kept_copy().unwrap();
        assert_eq!(replica.store.failed_writes_of(copy.digest), [3, 7]);
        assert!(!copy.is_complete && replica.store.failed_writes().is_empty());

        replica.store.keep(extent, 0, true).unwrap();
        assert!(replica.store.kept_copy().unwrap().is_complete);
    }
}
