//! Which snapshots a replica has, which it relies on, and which it may delete. There is no I/O here.

use std::collections::BTreeMap;

use byzantine_consensus::Sequence;

use super::floor::Floor;
use super::manifest::Manifest;

/// How many are kept: while a peer fetches one, the next one must not replace it.
const KEPT: usize = 2;

/// What is known about a snapshot's content.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Trust {
    /// A quorum has the same one.
    Certified,
    /// It was taken here, or fetched and verified, and the app has not diverged since.
    Accepted,
    /// The app has diverged since. It is never used, but it may be the last copy of the state.
    Doubtful,
}

/// Why the last attempt to restore a snapshot failed. Either cause may pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Defect {
    Unreadable,
    NotLoaded,
}

#[derive(Debug)]
pub(super) struct Entry {
    pub(super) manifest: Manifest,
    pub(super) trust: Trust,
    pub(super) defect: Option<Defect>,
}

impl Entry {
    fn is_reliable(&self) -> bool {
        self.trust != Trust::Doubtful && self.defect.is_none()
    }
}

#[derive(Debug, Default)]
pub(super) struct Catalog {
    entries: BTreeMap<Sequence, Entry>,
    /// Its snapshot is kept in addition to the newest ones.
    pub(super) floor: Option<Floor>,
}

impl Catalog {
    pub(super) fn insert(&mut self, manifest: Manifest, trust: Trust) {
        let (sequence, defect) = (manifest.sequence, None);
        let entry = Entry {
            manifest,
            trust,
            defect,
        };
        self.entries.insert(sequence, entry);
    }

    pub(super) fn remove(&mut self, sequence: Sequence) {
        self.entries.remove(&sequence);
    }

    pub(super) fn find(&mut self, manifest: &Manifest) -> Option<&mut Entry> {
        let entry = self.entries.get_mut(&manifest.sequence);
        entry.filter(|it| it.manifest == *manifest)
    }

    /// The newest first, as in every list here.
    pub(super) fn all(&self) -> impl Iterator<Item = &Entry> {
        self.entries.values().rev()
    }

    /// Those that may be given to the app.
    pub(super) fn usable(&self) -> impl Iterator<Item = &Entry> {
        self.all().filter(|it| it.trust != Trust::Doubtful)
    }

    /// All but the floor.
    pub(super) fn unpinned(&self) -> impl Iterator<Item = &Entry> {
        let pinned = self.floor.map(|floor| floor.sequence);
        self.all()
            .filter(move |it| Some(it.manifest.sequence) != pinned)
    }

    pub(super) fn admits(&self, manifest: &Manifest) -> bool {
        self.floor
            .is_none_or(|floor| floor.admits(manifest.sequence, manifest.digest()))
    }

    /// The sequences of those below which bodies may be pruned.
    pub(super) fn reliable(&self) -> impl Iterator<Item = Sequence> {
        let reliable = self.all().filter(|it| it.is_reliable());
        reliable.map(|it| it.manifest.sequence)
    }

    pub(super) fn covered(&self) -> Option<Sequence> {
        self.reliable().nth(KEPT - 1)
    }

    /// Those that may be deleted: all that are older than two reliable ones, and unreliable ones
    /// beyond two if a newer one is reliable.
    pub(super) fn superseded(&self) -> Vec<Sequence> {
        let (mut reliable, mut others, mut superseded) = (0, 0, Vec::new());
        for entry in self.unpinned() {
            if reliable >= KEPT || (reliable > 0 && others >= KEPT && !entry.is_reliable()) {
                superseded.push(entry.manifest.sequence);
            } else if entry.is_reliable() {
                reliable += 1;
            } else {
                others += 1;
            }
        }
        superseded
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn few_are_kept_and_none_goes_without_a_newer_reliable_one() {
        for seed in 0..200 {
            let (mut random, mut catalog) = (fastrand::Rng::with_seed(seed), Catalog::default());
            for sequence in (1..50).map(Sequence) {
                for entry in catalog.entries.values_mut() {
                    match random.u8(..6) {
                        0 => entry.trust = Trust::Doubtful,
                        1 => entry.defect = Some(Defect::NotLoaded),
                        2 => entry.defect = None,
                        _ => {}
                    }
                }
                for old in catalog.superseded() {
                    assert!(catalog.reliable().next() > Some(old), "seed {seed}");
                }
                let manifest = Manifest {
                    sequence,
                    ordinal: 1,
                    bytes: 0,
                    chunks: Vec::new(),
                };
                catalog.insert(manifest, Trust::Accepted);
                let covered = catalog.covered();
                for old in catalog.superseded() {
                    catalog.remove(old);
                }
                assert_eq!(catalog.covered(), covered, "seed {seed}");
                assert!(catalog.all().count() <= 2 * KEPT, "seed {seed}");
            }
        }
    }
}
