//! Records what a replica learns about its snapshots.

use byzantine_base::runtime::tasks::lock;
use byzantine_consensus::Sequence;
use byzantine_recovery::{Defect, Trust};

use super::manifest::Manifest;
use super::{CERTIFIED, DOUBTFUL, SnapshotError, Snapshots, VERIFIED, failed};

const HELD_BACK: &str = "No recent snapshot is verified, so old bodies are kept until the disk is \
    nearly full, and a replica that loses its data may be unable to recover. Unless this replica \
    is only behind the others, make the app return equal bytes for equal states at \
    app.state.snapshotPath, or send Byzantine-State in its responses.";

impl Snapshots {
    /// The snapshots that peers may fetch, the newest first. This replica need not fetch any of
    /// them.
    pub fn offered(&self) -> Vec<Manifest> {
        lock(&self.state).catalog.offered()
    }

    /// The snapshots that a divergence would make doubtful, the newest first.
    pub fn uncertified(&self) -> Vec<Manifest> {
        lock(&self.state).catalog.uncertified()
    }

    /// The uncertified snapshots for which only this replica vouches.
    pub fn unverified(&self) -> Vec<Manifest> {
        lock(&self.state).catalog.unverified()
    }

    /// Whether one is at this sequence that no new snapshot may replace.
    pub fn is_verified_at(&self, sequence: Sequence) -> bool {
        lock(&self.state).catalog.is_verified_at(sequence)
    }

    /// f+1 replicas have this snapshot, or a certified leaf names its state. Bodies below it may be
    /// pruned, and only another verified one replaces it.
    pub fn verify(&self, manifest: &Manifest) -> Result<(), SnapshotError> {
        if !lock(&self.state).catalog.verify(manifest) {
            return Ok(());
        }
        self.record(manifest, VERIFIED)
    }

    /// Why bodies are kept that two snapshots cover.
    pub fn pruning_trouble(&self) -> Option<String> {
        let is_held_back = lock(&self.state).catalog.retention().is_held_back();
        is_held_back.then(|| HELD_BACK.to_owned())
    }

    /// A quorum has this snapshot, so it is right whatever this replica's app does later.
    pub fn certify(&self, manifest: &Manifest) -> Result<(), SnapshotError> {
        // The driver takes the lock too, and must not wait for the disk.
        if !lock(&self.state).catalog.certify(manifest) {
            return Ok(());
        }
        self.record(manifest, CERTIFIED)?;
        self.remove_doubtful_before(manifest.sequence);
        Ok(())
    }

    /// Writes a mark, and deletes the snapshot that was kept only for want of a verified one.
    fn record(&self, manifest: &Manifest, mark: &str) -> Result<(), SnapshotError> {
        let path = self.file(manifest.sequence, mark);
        manifest.write(&path).map_err(failed(&path))?;
        let mut state = lock(&self.state);
        let superseded = state.catalog.superseded();
        self.remove(&mut state, &superseded);
        Ok(())
    }

    /// A verified snapshot replaces older doubtful ones, whose space the next one may need.
    pub(super) fn remove_doubtful_before(&self, verified: Sequence) {
        let mut state = lock(&self.state);
        let older = state.catalog.doubtful_before(verified);
        self.remove(&mut state, &older);
    }

    /// The app has diverged, and nobody knows since when: only the floor and certified snapshots
    /// stay in use.
    pub fn distrust(&self) {
        lock(&self.state).generation += 1;
        for manifest in self.uncertified() {
            let mut state = lock(&self.state);
            if !state.catalog.doubt(&manifest) {
                continue;
            }
            let path = self.file(manifest.sequence, DOUBTFUL);
            let renamed = byzantine_files::rename_durably(&self.names(manifest.sequence), &path);
            let path = path.display();
            match renamed {
                Ok(()) => {
                    tracing::warn!(%path, "set aside an uncertified snapshot of a diverged app");
                }
                Err(error) => {
                    tracing::error!(%error, %path, "cannot mark a snapshot as doubtful; check the disk");
                }
            }
        }
    }

    /// Records how a restore went. No bodies are pruned on a snapshot while it has a defect.
    pub fn set_defect(&self, manifest: &Manifest, defect: Option<Defect>) {
        let mut state = lock(&self.state);
        if state.catalog.set_defect(manifest, defect).is_some() && defect.is_none() {
            state.report.trouble = None;
        }
    }

    pub(super) fn recorded_trust(&self, manifest: &Manifest) -> Trust {
        let has =
            |mark| Manifest::read(&self.file(manifest.sequence, mark)).as_ref() == Some(manifest);
        if has(CERTIFIED) {
            Trust::Certified
        } else if has(VERIFIED) {
            Trust::Verified
        } else {
            Trust::Accepted
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::sync::Arc;

    use byzantine_proof::Digest;
    use tempfile::{TempDir, tempdir};

    use super::super::tests::{sequences, store};
    use super::*;

    fn open(directory: &TempDir) -> Arc<Snapshots> {
        Arc::new(Snapshots::open(directory.path().to_owned()).unwrap())
    }

    #[test]
    fn a_divergence_spares_certified_snapshots_and_sets_the_others_aside() {
        let directory = tempdir().unwrap();
        let snapshots = open(&directory);
        let certified = store(&snapshots, 8, b"right");
        snapshots.certify(&certified).unwrap();
        // A certificate counts only for the bytes that it names.
        snapshots.certify(&store(&snapshots, 16, b"right")).unwrap();
        let own = store(&snapshots, 16, b"maybe");
        open(&directory).distrust();

        let snapshots = open(&directory);
        assert_eq!(snapshots.offered(), [certified]);
        assert_eq!(sequences(&snapshots), [8]);
        assert_eq!(snapshots.newest(), Some(Sequence(8)));
        assert_eq!(snapshots.chunk(own.digest(), 0), None);

        // The runbook's way to use it after all.
        let doubtful = snapshots.file(own.sequence, DOUBTFUL);
        fs::rename(doubtful, snapshots.names(own.sequence)).unwrap();
        assert_eq!(open(&directory).chunk(own.digest(), 0).unwrap(), b"maybe");
    }

    #[test]
    fn only_a_sound_verified_one_keeps_its_sequence_from_a_new_snapshot() {
        let directory = tempdir().unwrap();
        let snapshots = open(&directory);
        let fetched = store(&snapshots, 8, b"a peer's");
        assert!(!snapshots.is_verified_at(Sequence(8)));
        snapshots.verify(&fetched).unwrap();
        assert!(open(&directory).is_verified_at(Sequence(8)));
        assert!(!snapshots.is_verified_at(Sequence(16)));
        snapshots.set_defect(&fetched, Some(Defect::NotLoaded));
        assert!(!snapshots.is_verified_at(Sequence(8)));
    }

    #[test]
    fn the_last_verified_one_limits_pruning_and_stays_across_restarts() {
        let directory = tempdir().unwrap();
        let snapshots = open(&directory);
        let [first, _] = [8, 16].map(|sequence| store(&snapshots, sequence, b"state"));
        assert_eq!(snapshots.covered(), None);
        snapshots.verify(&first).unwrap();

        let snapshots = open(&directory);
        let [_, last] = [24, 32].map(|sequence| store(&snapshots, sequence, b"state"));
        assert_eq!(sequences(&snapshots), [32, 24, 8]);
        assert_eq!(snapshots.covered(), Some(Sequence(8)));
        assert!(snapshots.pruning_trouble().is_some());

        snapshots.verify(&last).unwrap();
        assert_eq!(sequences(&open(&directory)), [32, 24]);
        assert_eq!(snapshots.covered(), Some(Sequence(24)));
        assert_eq!(snapshots.pruning_trouble(), None);
        snapshots.distrust();
        assert_eq!(open(&directory).newest(), None);
    }

    #[test]
    fn a_doubtful_one_goes_when_a_newer_one_is_certified() {
        let directory = tempdir().unwrap();
        let snapshots = open(&directory);
        let doubtful = snapshots.data(store(&snapshots, 8, b"maybe").sequence);
        snapshots.distrust();
        let newer = store(&snapshots, 16, b"right");
        assert!(doubtful.exists());
        snapshots.certify(&newer).unwrap();
        assert!(!doubtful.exists());
    }

    #[test]
    fn those_that_failed_to_load_are_offered_last() {
        let directory = tempdir().unwrap();
        let snapshots = open(&directory);
        let verified = store(&snapshots, 8, b"state");
        snapshots.verify(&verified).unwrap();
        let refused = store(&snapshots, 16, b"state");
        snapshots.set_defect(&refused, Some(Defect::NotLoaded));
        assert_eq!(snapshots.offered(), [verified, refused]);
    }

    #[test]
    fn one_that_failed_to_load_allows_no_pruning_and_displaces_none() {
        let directory = tempdir().unwrap();
        let snapshots = open(&directory);
        snapshots.verify(&store(&snapshots, 8, b"state")).unwrap();
        let refused = store(&snapshots, 16, b"state");
        snapshots.set_defect(&refused, Some(Defect::NotLoaded));
        assert_eq!(snapshots.newest(), Some(Sequence(8)));
        store(&snapshots, 24, b"state");
        assert_eq!(sequences(&snapshots), [24, 16, 8]);
        assert_eq!(snapshots.covered(), Some(Sequence(8)));
    }

    #[test]
    fn a_single_peers_snapshot_displaces_nothing_before_it_is_verified() {
        let (here, there) = (tempdir().unwrap(), tempdir().unwrap());
        let (snapshots, peer) = (open(&here), open(&there));
        let own = [16, 8].map(|sequence| store(&snapshots, sequence, b"right"));
        let fetch = |sequence| {
            let mut part = snapshots.part(store(&peer, sequence, b"other")).unwrap();
            part.put(0, b"other").unwrap();
            snapshots.take_over(part, Some(Digest::of(b""))).unwrap();
            let mut all = snapshots.newest_first().into_iter();
            all.find(|it| it.expected.is_some()).unwrap()
        };
        for sequence in [16, 24] {
            snapshots.discard(&fetch(sequence), "another state");
            assert_eq!(snapshots.offered(), own);
            assert!(own.iter().all(|it| snapshots.checked(it).is_ok()));
        }
        snapshots.confirm(&fetch(24)).unwrap();
        assert_eq!(sequences(&open(&here)), [24, 16]);
        assert_eq!(open(&here).covered(), Some(Sequence(16)));
    }

    #[test]
    fn one_that_is_unreadable_at_a_start_is_found_at_the_next() {
        let directory = tempdir().unwrap();
        let snapshots = open(&directory);
        let path = snapshots.names(store(&snapshots, 8, b"state").sequence);
        let bytes = fs::read(&path).unwrap();
        fs::write(&path, b"").unwrap();
        assert!(sequences(&open(&directory)).is_empty());
        fs::write(&path, bytes).unwrap();
        assert_eq!(sequences(&open(&directory)), [8]);
    }
}
