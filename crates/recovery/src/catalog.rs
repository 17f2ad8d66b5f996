//! Which snapshots a replica has, and what it knows about each.

use std::collections::BTreeMap;

use byzantine_consensus::Sequence;
use byzantine_proof::Digest;

use crate::{Floor, Retention, Standing};

/// The manifest of a snapshot. Equal ones name equal bytes.
pub trait Snapshot: Clone + PartialEq {
    /// The sequence whose state it is.
    fn sequence(&self) -> Sequence;

    /// Names the whole snapshot.
    fn digest(&self) -> Digest;
}

/// What is known about a snapshot's content.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Trust {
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
pub enum Defect {
    /// Its bytes do not match its manifest, or cannot be read.
    Unreadable,
    /// The app did not load it.
    NotLoaded,
}

/// The snapshots of one app version. Every list has the newest first. The caller stores each
/// change of [`Trust`], and deletes what is [superseded](Catalog::superseded).
#[derive(Debug, Clone)]
pub struct Catalog<M> {
    entries: BTreeMap<Sequence, Entry<M>>,
    /// Its snapshot is kept in addition to the newest ones.
    floor: Option<Floor>,
}

#[derive(Debug, Clone)]
struct Entry<M> {
    manifest: M,
    trust: Trust,
    defect: Option<Defect>,
}

impl<M> Default for Catalog<M> {
    fn default() -> Self {
        Self {
            entries: BTreeMap::new(),
            floor: None,
        }
    }
}

impl<M: Snapshot> Catalog<M> {
    /// Adds one, in place of any other at its sequence.
    pub fn insert(&mut self, manifest: M, trust: Trust) {
        let (sequence, defect) = (manifest.sequence(), None);
        let entry = Entry {
            manifest,
            trust,
            defect,
        };
        self.entries.insert(sequence, entry);
    }

    /// Forgets one.
    pub fn remove(&mut self, sequence: Sequence) {
        self.entries.remove(&sequence);
    }

    /// The first snapshot of this version, if it began with one.
    pub const fn floor(&self) -> Option<Floor> {
        self.floor
    }

    /// Rule 48: pins the floor, and returns the snapshots that do not continue it.
    pub fn set_floor(&mut self, floor: Floor) -> Vec<Sequence> {
        self.floor = Some(floor);
        sequences(self.all().filter(|it| !self.admits(&it.manifest)))
    }

    /// Whether a snapshot is the floor or a later one.
    pub fn admits(&self, manifest: &M) -> bool {
        self.floor
            .is_none_or(|floor| floor.admits(manifest.sequence(), manifest.digest()))
    }

    /// All, including doubtful ones.
    pub fn sequences(&self) -> Vec<Sequence> {
        sequences(self.all())
    }

    /// All but the floor.
    pub fn unpinned_sequences(&self) -> Vec<Sequence> {
        sequences(self.unpinned())
    }

    /// The snapshots that may be given to the app.
    pub fn usable(&self) -> impl Iterator<Item = &M> {
        self.undoubted().map(|it| &it.manifest)
    }

    /// The snapshots that peers may fetch, and that this replica need not fetch. An offer may be
    /// cut short, so the ones that the app did not load come last.
    pub fn offered(&self) -> Vec<M> {
        let with = |defect| self.undoubted().filter(move |it| it.defect == defect);
        manifests(with(None).chain(with(Some(Defect::NotLoaded))))
    }

    /// The snapshots that a divergence would make doubtful.
    pub fn uncertified(&self) -> Vec<M> {
        manifests(self.unpinned().filter(|it| is_uncertified(it.trust)))
    }

    /// The uncertified snapshots for which only this replica vouches.
    pub fn unverified(&self) -> Vec<M> {
        manifests(self.unpinned().filter(|it| it.trust == Trust::Accepted))
    }

    /// Whether a sound, verified snapshot is at this sequence. A new one must not take its place:
    /// its bytes may differ, and the bodies below it may be gone.
    pub fn is_verified_at(&self, sequence: Sequence) -> bool {
        let entry = self.entries.get(&sequence);
        entry.is_some_and(|it| self.standing(it).1 == Standing::Verified)
    }

    /// Makes an unverified snapshot verified, and returns whether it did.
    pub fn verify(&mut self, manifest: &M) -> bool {
        self.change(manifest, |it| it == Trust::Accepted, Trust::Verified)
    }

    /// Makes an uncertified snapshot certified, and returns whether it did.
    pub fn certify(&mut self, manifest: &M) -> bool {
        self.change(manifest, is_uncertified, Trust::Certified)
    }

    /// Makes an uncertified snapshot doubtful, and returns whether it did.
    pub fn doubt(&mut self, manifest: &M) -> bool {
        self.change(manifest, is_uncertified, Trust::Doubtful)
    }

    /// Records how a restore went, and returns the earlier defect. No bodies are pruned on a
    /// snapshot while it has one.
    pub fn set_defect(&mut self, manifest: &M, defect: Option<Defect>) -> Option<Defect> {
        std::mem::replace(&mut self.find(manifest)?.defect, defect)
    }

    /// The doubtful ones that a certified or confirmed snapshot at this sequence replaces.
    pub fn doubtful_before(&self, sequence: Sequence) -> Vec<Sequence> {
        let doubtful = self.unpinned().filter(|it| it.trust == Trust::Doubtful);
        sequences(doubtful.filter(|it| it.manifest.sequence() < sequence))
    }

    /// Decides how far bodies may be pruned.
    pub fn retention(&self) -> Retention<Sequence> {
        Retention::new(self.all().map(|it| self.standing(it)))
    }

    /// The snapshots that may be deleted.
    pub fn superseded(&self) -> Vec<Sequence> {
        Retention::new(self.unpinned().map(|it| self.standing(it))).superseded()
    }

    fn change(&mut self, manifest: &M, from: impl Fn(Trust) -> bool, to: Trust) -> bool {
        let entry = self.find(manifest).filter(|it| from(it.trust));
        entry.map(|it| it.trust = to).is_some()
    }

    fn find(&mut self, manifest: &M) -> Option<&mut Entry<M>> {
        let entry = self.entries.get_mut(&manifest.sequence());
        entry.filter(|it| it.manifest == *manifest)
    }

    fn all(&self) -> impl Iterator<Item = &Entry<M>> {
        self.entries.values().rev()
    }

    fn undoubted(&self) -> impl Iterator<Item = &Entry<M>> {
        self.all().filter(|it| it.trust != Trust::Doubtful)
    }

    fn unpinned(&self) -> impl Iterator<Item = &Entry<M>> {
        let pinned = self.floor.map(|floor| floor.sequence);
        self.all()
            .filter(move |it| Some(it.manifest.sequence()) != pinned)
    }

    fn standing(&self, entry: &Entry<M>) -> (Sequence, Standing) {
        let sequence = entry.manifest.sequence();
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

const fn is_uncertified(trust: Trust) -> bool {
    matches!(trust, Trust::Verified | Trust::Accepted)
}

fn sequences<'a, M: Snapshot + 'a>(entries: impl Iterator<Item = &'a Entry<M>>) -> Vec<Sequence> {
    entries.map(|it| it.manifest.sequence()).collect()
}

fn manifests<'a, M: Snapshot + 'a>(entries: impl Iterator<Item = &'a Entry<M>>) -> Vec<M> {
    entries.map(|it| it.manifest.clone()).collect()
}
