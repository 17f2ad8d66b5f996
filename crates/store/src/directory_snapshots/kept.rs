//! Rules 84 and 85: keeps the files of the app that served last, and makes a snapshot of such files.
//!
//! A copy is stored like a snapshot, but has a record of its own, so no restore uses it and no rule for
//! snapshots deletes it.

use std::path::Path;
use std::sync::atomic::Ordering;

use borsh::{BorshDeserialize, BorshSerialize};
use byzantine_base::error::SnapshotError;
use byzantine_base::runtime::tasks::lock;
use byzantine_consensus::Sequence;
use byzantine_proof::Digest;
use byzantine_recovery::KeptCopy;

use super::record::Record;
use super::roots::Roots;
use super::{DirectorySnapshots, Node, Offer, RestartPoint, Summary};
use crate::serving_record::Extent;

/// A copy belongs to no restart point, so that equal files have equal digests.
pub(super) const NO_POINT: RestartPoint = RestartPoint {
    sequence: Sequence(0),
    ordinal: 0,
    time: 0,
};

/// The files that an app had when it last served.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct Kept {
    /// Identifies the stored copy of the files.
    pub summary: Summary,
    /// Which writes the files contain.
    pub extent: Extent,
    /// Whether the app counts as crash-safe, so that files left by a kill are usable.
    pub is_crash_safe: bool,
}

/// How the app of some kept files has ended, unless it was killed between two calls.
#[derive(Debug, Clone, Copy, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub enum Ended {
    /// In order and within the grace period, after a `SIGTERM` that followed the last write.
    Saved,
    /// For the next version, in the pause of a switch.
    HandedOver,
    /// This read was under way.
    Reading(u64),
    /// In order, at a restart point whose snapshot was not certified. A backup has supplied the files.
    /// The replicas' files differed there, so no replay is compared with them.
    AtPoint,
}

/// The digest of a copy, and its last write.
type Name = (Digest, Option<u64>);

/// How the app of a copy has ended, in the store at this path.
pub(super) fn ending_in(store: &Path) -> Record<Option<(Name, Ended)>> {
    let effect = "the kept files count as those of a killed app";
    Record::load_or_default(store.join("kept-ending"), effect)
}

/// The copies in one store.
pub(super) struct Copies {
    kept: Record<Option<Kept>>,
    /// How the app of the last such copy has ended.
    ended: Record<Option<(Name, Ended)>>,
    /// The copies whose adoption this member has signed, each with the last call after which that
    /// can be ordered. The others rely on them until then.
    promised: Record<Vec<(Summary, u64)>>,
    /// The copy that the administrator has approved, once all its chunks are here.
    staged: Option<Summary>,
    /// The copy of the running app that a backup is reading.
    pub(super) running: Option<Summary>,
    /// The last copy whose databases were looked for, and their digest if it has any.
    databases: Option<(Digest, Option<Digest>)>,
}

impl Summary {
    /// The summary of a copy that holds this snapshot's files.
    #[must_use]
    pub fn as_copy(&self) -> Self {
        Self {
            point: NO_POINT,
            ..self.clone()
        }
    }

    /// Whether this summary describes kept files, which belong to no restart point.
    pub fn is_copy(&self) -> bool {
        self.point == NO_POINT
    }
}

impl Kept {
    /// As a copy of this member, without what only its own ledger and disk tell.
    pub(crate) fn judged(&self, member: u8) -> KeptCopy {
        let Extent {
            finished, begun, ..
        } = self.extent;
        let mut copy = KeptCopy::new(member, self.summary.digest(), finished);
        copy.is_exact = begun.is_some_and(|it| it <= finished);
        copy.is_crash_safe = self.is_crash_safe;
        copy.is_saved = self.is_crash_safe && begun.is_some();
        copy.is_terminated = self.extent.is_terminated;
        copy.is_outvoted = self.extent.is_outvoted;
        copy
    }

    pub(super) fn name(&self) -> Name {
        (self.summary.digest(), self.extent.begun)
    }
}

impl Copies {
    pub(super) fn ended(&self) -> Option<Ended> {
        let (name, ended) = (*self.ended.get())?;
        (self.kept.get().as_ref()?.name() == name).then_some(ended)
    }

    pub(super) fn load(store: &Path) -> Result<Self, SnapshotError> {
        Ok(Self {
            kept: Record::load(store.join("kept"))?,
            ended: ending_in(store),
            promised: Record::load(store.join("promised"))?,
            staged: None,
            running: None,
            databases: None,
        })
    }

    /// The summaries whose chunks must stay.
    pub(super) fn all(&self) -> impl Iterator<Item = &Summary> {
        let kept = self.kept.get().iter().map(|it| &it.summary);
        let promised = self.promised.get().iter().map(|it| &it.0);
        kept.chain(promised)
            .chain(&self.staged)
            .chain(&self.running)
    }
}

impl DirectorySnapshots {
    /// The agreed time of the oldest snapshot, whether or not it is usable.
    pub fn oldest_time(&self) -> Option<u64> {
        lock(&self.catalog).all().map(|it| it.point.time).min()
    }

    /// Copies the roots in place of any earlier copy, and leaves them as they are. No app process may
    /// run. `time` is given to files whose own time is not agreed. False if there are no files.
    pub fn keep(
        &self,
        extent: Extent,
        time: u64,
        is_crash_safe: bool,
    ) -> Result<bool, SnapshotError> {
        let mut roots = lock(&self.roots);
        let mut summary = self.copy_roots(&mut roots, time)?;
        if self.verify(&summary).is_err() {
            // It shared a corrupt chunk with a snapshot. That chunk is gone now, and is stored again.
            summary = self.copy_roots(&mut roots, time)?;
            self.verify(&summary)?;
        }
        let Some(kept) = self.describe_copy(summary, extent, is_crash_safe)? else {
            return Ok(false);
        };
        self.keep_failed_writes(kept.summary.digest(), kept.extent.finished);
        lock(&self.copies).kept.set(Some(kept)).map(|()| true)
    }

    pub(super) fn copy_roots(
        &self,
        roots: &mut Roots,
        time: u64,
    ) -> Result<Summary, SnapshotError> {
        roots.prepare(false)?;
        roots.use_restored_bases();
        roots.forget_start();
        self.has_garbage.store(true, Ordering::Relaxed);
        let point = RestartPoint { time, ..NO_POINT };
        Ok(self.store_roots(roots, point, false)?.as_copy())
    }

    /// Says which writes a new copy has, given those that the app has executed. `None` if it has no files.
    pub(super) fn describe_copy(
        &self,
        summary: Summary,
        mut extent: Extent,
        is_crash_safe: bool,
    ) -> Result<Option<Kept>, SnapshotError> {
        // The directories were emptied or replaced since the app served.
        let is_file = |it: &Node| !matches!(it, Node::Removed | Node::Directory { .. });
        let listing = self.listing(&summary)?;
        if !listing.0.values().any(|it| it.values().any(is_file)) {
            return Ok(None);
        }
        // An app that saves only at SIGTERM has left the files as it found them.
        let unchanged = self
            .newest_summary()
            .filter(|it| self.has_files_of(it, &listing));
        if let Some(snapshot) = unchanged.filter(|_| !is_crash_safe) {
            extent.finished = extent.finished.min(snapshot.point.ordinal);
        }
        Ok(Some(Kept {
            summary,
            extent,
            is_crash_safe,
        }))
    }

    /// The last call in the newest snapshot that can be restored. It reads all of that one's content,
    /// and gives up the newer ones that are corrupt.
    pub fn newest_verified(&self) -> Option<u64> {
        loop {
            let summary = self.newest_summary()?;
            match self.verify(&summary) {
                Ok(()) => return Some(summary.point.ordinal),
                Err(error @ SnapshotError::Damaged { .. }) => {
                    tracing::warn!(%error, ordinal = summary.point.ordinal, "a snapshot is corrupt");
                    lock(&self.catalog).set_complete(summary.digest(), false);
                }
                Err(_) => return None,
            }
        }
    }

    /// Reads every chunk, also after an error, so that all corrupt ones are removed.
    pub(super) fn verify(&self, summary: &Summary) -> Result<(), SnapshotError> {
        let read = |it| self.chunks.read(it).map(drop);
        let of_listing = summary.listing.chunks.iter().map(read);
        of_listing.fold(Ok(()), Result::and)?;
        let listing = self.listing(summary)?;
        let chunks = listing.contents().flat_map(|it| it.chunks.iter());
        let read = |it| self.chunks.read(it).map(drop);
        chunks.map(read).fold(Ok(()), Result::and)
    }

    /// The files that were kept from the app that served last, if any.
    pub fn kept(&self) -> Option<Kept> {
        lock(&self.copies).kept.get().clone()
    }

    /// The kept files as the member judges them, except for what the ledger tells.
    pub fn kept_copy(&self) -> Option<KeptCopy> {
        let copies = lock(&self.copies);
        let mut copy = copies.kept.get().as_ref()?.judged(0);
        match copies.ended() {
            Some(Ended::Reading(call)) => copy.open_read = Some(call),
            ended => copy.is_saved |= ended.is_some(),
        }
        copy.is_exact &= copies.ended() != Some(Ended::AtPoint);
        copy.is_complete = self.failed_writes_of(copy.digest).is_empty();
        let databases = copies.databases.filter(|(name, _)| *name == copy.digest);
        copy.databases = databases.and_then(|(_, digest)| digest);
        Some(copy)
    }

    /// Finds the databases in the kept files, for [`Self::kept_copy`]. It blocks once for each copy.
    pub fn find_kept_databases(&self) {
        let known = lock(&self.copies).databases.map(|(name, _)| name);
        let copy = self.kept().map(|kept| kept.summary);
        if let Some(copy) = copy.filter(|copy| Some(copy.digest()) != known) {
            // A copy that cannot be read is of no use for a comparison.
            let digest = self.digest_of_databases(&copy).ok().flatten();
            lock(&self.copies).databases = Some((copy.digest(), digest));
        }
    }

    /// Records how the app of the copy that was just made has ended.
    pub fn note_ended(&self, ended: Ended) {
        let mut copies = lock(&self.copies);
        let name = copies.kept.get().as_ref().map(Kept::name);
        if copies.ended() != Some(Ended::HandedOver) {
            // Without the record, the copy is only trusted less.
            let _ = copies.ended.set(name.map(|it| (it, ended)));
        }
    }

    /// The app's own files have everything that the copy has.
    pub fn release_kept(&self) {
        // A copy that stays is released later.
        let _ = lock(&self.copies).kept.set(None);
        self.has_garbage.store(true, Ordering::Relaxed);
    }

    /// Drops the promises that a log with this last call has outrun, and adds one for that call.
    pub fn promise(&self, copy: Option<Summary>, last: u64) -> Result<(), SnapshotError> {
        let mut copies = lock(&self.copies);
        let mut promised = copies.promised.get().clone();
        promised.retain(|(it, after)| *after >= last && Some(it) != copy.as_ref());
        promised.extend(copy.map(|it| (it, last)));
        if promised.len() < copies.promised.get().len() {
            self.has_garbage.store(true, Ordering::Relaxed);
        }
        copies.promised.set(promised)
    }

    /// The copy that the administrator has approved, once all its chunks are here.
    pub fn staged(&self) -> Option<Summary> {
        lock(&self.copies).staged.clone()
    }

    /// Keeps the chunks of a copy that has been fetched, or lets go of them.
    pub fn set_staged(&self, copy: Option<Summary>) {
        if std::mem::replace(&mut lock(&self.copies).staged, copy).is_some() {
            self.has_garbage.store(true, Ordering::Relaxed);
        }
    }

    /// Rule 85: makes a copy the certified snapshot at a point, if that copy is here.
    pub fn adopt(&self, point: RestartPoint, copy: Digest) -> Result<(), SnapshotError> {
        let copies = lock(&self.copies);
        let Some(files) = copies.all().find(|it| it.digest() == copy).cloned() else {
            return Ok(());
        };
        self.insert(Offer {
            summary: Summary { point, ..files },
            certified: true,
        })
    }
}

#[cfg(test)]
mod tests {
    use byzantine_recovery::directory::Comparison;

    use super::*;
    use crate::directory_snapshots::tests::{Replica, point};

    const EXTENT: Extent = Extent {
        finished: 150,
        begun: Some(151),
        is_outvoted: false,
        is_terminated: false,
    };

    fn keep(replica: &Replica) -> Option<Summary> {
        replica.store.keep(EXTENT, point(1).time, true).unwrap();
        replica.store.kept().map(|it| it.summary)
    }

    fn read(replica: &Replica) -> Option<String> {
        std::fs::read_to_string(replica.path("notes")).ok()
    }

    #[test]
    fn a_copy_outlasts_restores_and_discards_and_becomes_a_certified_snapshot() {
        let mut replica = Replica::new();
        replica.write("notes", "earlier");
        replica.capture(1);
        replica.write("notes", "acknowledged");
        replica.write("app.log", "excluded");
        let before = replica.view();
        let copy = keep(&replica).unwrap();
        assert_eq!(replica.view(), before);

        for _ in 0..2 {
            replica.store.discard_uncertified();
            replica.store.collect_garbage().unwrap();
            replica.reopen();
            assert_eq!(replica.store.restore().unwrap(), None);
            assert_eq!(read(&replica), None);
        }
        assert_eq!(replica.store.kept().unwrap().extent, EXTENT);
        replica.store.adopt(point(2), Digest::of(b"other")).unwrap();
        assert_eq!(replica.store.newest(), None);
        replica.store.adopt(point(2), copy.digest()).unwrap();
        replica.store.release_kept();
        replica.store.discard_uncertified();
        replica.store.collect_garbage().unwrap();
        assert_eq!(replica.store.restore().unwrap(), Some(point(2)));
        assert_eq!(read(&replica).unwrap(), "acknowledged");
    }

    #[test]
    fn a_copy_has_folders_that_are_too_deep_for_a_restart_point() {
        let replica = Replica::new();
        let deep = format!("{}notes", "d/".repeat(1500));
        replica.write(&deep, "acknowledged");
        assert!(replica.store.capture(point(1)).is_err());
        let copy = keep(&replica).unwrap();
        replica.store.restore().unwrap();
        assert!(!replica.path("d").exists());
        replica.store.adopt(point(2), copy.digest()).unwrap();
        assert_eq!(replica.store.restore().unwrap(), Some(point(2)));
        let restored = std::fs::read_to_string(replica.path(&deep));
        assert_eq!(restored.unwrap(), "acknowledged");
    }

    #[test]
    fn a_copy_relies_on_no_corrupt_chunk_of_a_snapshot() {
        for is_noticed_first in [false, true] {
            let replica = Replica::new();
            replica.write("notes", "acknowledged");
            replica.write("other", "too");
            replica.capture(1);
            assert_eq!(replica.store.newest_verified(), Some(point(1).ordinal));
            for content in ["acknowledged", "too"] {
                std::fs::write(replica.chunk_path(content.as_bytes()), "corrupt").unwrap();
            }
            if is_noticed_first {
                assert_eq!(replica.store.newest_verified(), None);
            }
            let copy = keep(&replica).unwrap();
            std::fs::remove_file(replica.path("notes")).unwrap();
            std::fs::remove_file(replica.path("other")).unwrap();
            replica.store.adopt(point(2), copy.digest()).unwrap();
            assert_eq!(replica.store.restore().unwrap(), Some(point(2)));
            assert_eq!(read(&replica).unwrap(), "acknowledged");
        }
    }

    #[test]
    fn equal_files_give_equal_copies_whichever_process_keeps_them() {
        let [one, mut other] = [Replica::new(), Replica::new()];
        for replica in [&one, &other] {
            replica.capture(1);
            replica.write("notes", "acknowledged");
        }
        other.reopen();
        assert_eq!(keep(&one).unwrap(), keep(&other).unwrap());
    }

    #[test]
    fn unchanged_files_claim_later_writes_only_for_a_crash_safe_app() {
        let replica = Replica::new();
        replica.write("notes", "earlier");
        replica.capture(1);
        for (is_crash_safe, finished) in [(true, 150), (false, 100)] {
            replica.store.keep(EXTENT, 0, is_crash_safe).unwrap();
            assert_eq!(replica.store.kept().unwrap().extent.finished, finished);
        }
    }

    #[test]
    fn a_copy_has_no_files_of_a_base_that_was_edited_since_the_restore() {
        let mut replica = Replica::new();
        let base = replica.home.path().join("base");
        std::fs::write(base.join("app"), "first").unwrap();
        replica.store.restore().unwrap();
        replica.write("notes", "acknowledged");
        std::fs::write(base.join("app"), "corrected").unwrap();
        std::fs::write(base.join("new"), "added").unwrap();
        replica.reopen();
        let copy = keep(&replica).unwrap();
        replica.store.adopt(point(2), copy.digest()).unwrap();
        replica.store.restore().unwrap();
        let texts = ["app", "new", "notes"].map(|it| std::fs::read_to_string(replica.path(it)));
        assert_eq!(
            texts.map(Result::unwrap),
            ["corrected", "added", "acknowledged"]
        );
    }

    #[test]
    fn a_file_of_the_base_differs_from_a_copy_by_its_content_and_not_by_its_time() {
        let replica = Replica::new();
        std::fs::write(replica.home.path().join("base/app"), "code").unwrap();
        let expected: [(_, &[_]); 2] = [("code", &[]), ("data", &["/app (written only here)"])];
        for (content, differences) in expected {
            replica.store.restore().unwrap();
            replica.write("app", content);
            let file = std::fs::File::open(replica.path("app")).unwrap();
            file.set_modified(std::time::UNIX_EPOCH).unwrap();
            keep(&replica).unwrap();
            replica.store.restore().unwrap();
            assert_eq!(replica.store.compare_with_kept().unwrap().1, differences);
        }
    }

    #[test]
    fn databases_are_known_by_their_content_and_compared_with_their_logs() {
        let database = format!("SQLite format 3\0{:496}", "");
        let digests = ["first", "second"].map(|line| {
            let replica = Replica::new();
            replica.write("rows", &database);
            replica.write("rows-wal", "acknowledged");
            replica.write("report.db", line);
            keep(&replica).unwrap();
            replica.store.find_kept_databases();
            for (path, expected) in [
                ("rows-shm", Comparison::OtherFiles),
                ("report.db", Comparison::OtherFiles),
                ("rows-wal", Comparison::OtherDatabases),
            ] {
                replica.write(path, "other");
                assert_eq!(replica.store.compare_with_kept().unwrap().0, expected);
            }
            replica.store.kept_copy().unwrap().databases.unwrap()
        });
        assert_eq!(digests[0], digests[1]);
    }

    #[test]
    fn emptied_directories_replace_no_copy() {
        let replica = Replica::new();
        assert_eq!(keep(&replica), None);
        replica.write("notes", "");
        let copy = keep(&replica).unwrap();
        std::fs::remove_file(replica.path("notes")).unwrap();
        assert_eq!(keep(&replica), Some(copy));
    }

    #[test]
    fn promised_files_stay_until_the_log_has_outrun_the_promise() {
        let mut replica = Replica::new();
        replica.write("notes", "acknowledged");
        let copy = keep(&replica).unwrap();
        replica.store.promise(Some(copy), 160).unwrap();
        replica.store.release_kept();
        replica.reopen();
        for (last, is_here) in [(160, true), (161, false)] {
            replica.store.promise(None, last).unwrap();
            replica.store.collect_garbage().unwrap();
            assert_eq!(replica.chunk_path(b"acknowledged").exists(), is_here);
        }
    }
}
