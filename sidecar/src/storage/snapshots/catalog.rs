//! Which snapshots a replica has, and what it knows about each. There is no I/O here.

use std::collections::BTreeMap;

use byzantine_consensus::Sequence;
use byzantine_recovery::{Retention, Standing};

use super::floor::Floor;
use super::manifest::Manifest;

/// What is known about a snapshot's content.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Trust {
    /// A quorum has the same one.
    Certified,
    /// f+1 replicas have the same one, or a certified leaf names its state. That allows pruning,
    /// but does not outweigh a later divergence of the app.
    Verified,
    /// It was taken here, and the app has not diverged since.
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
    /// Whether a divergence would make it doubtful.
    pub(super) const fn is_uncertified(&self) -> bool {
        matches!(self.trust, Trust::Verified | Trust::Accepted)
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

    pub(super) fn retention(&self) -> Retention<Sequence> {
        Retention::new(self.all().map(|it| self.standing(it)))
    }

    /// Those that may be deleted.
    pub(super) fn superseded(&self) -> Vec<Sequence> {
        Retention::new(self.unpinned().map(|it| self.standing(it))).superseded()
    }

    fn standing(&self, entry: &Entry) -> (Sequence, Standing) {
        let sequence = entry.manifest.sequence;
        // A quorum has approved the floor.
        let is_floor = self.floor.is_some_and(|it| it.sequence == sequence);
        let is_verified = is_floor || entry.trust != Trust::Accepted;
        let standing = match (is_verified, entry.defect) {
            _ if entry.trust == Trust::Doubtful => Standing::Doubtful,
            (true, None) => Standing::Verified,
            (true, Some(_)) => Standing::Defective,
            (false, None) => Standing::Unverified,
            (false, Some(_)) => Standing::Doubtful,
        };
        (sequence, standing)
    }
}
