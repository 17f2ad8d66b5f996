//! Rule 90: which snapshots of a `Directory` app the members have, and what follows from their number.

use std::collections::BTreeSet;

use byzantine_proof::Digest;

use crate::restart_schedule::RestartPlace;

/// A member's word that it has a snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Holding {
    /// The member.
    pub replica: u8,
    /// Where the snapshot was taken.
    pub place: RestartPlace,
    /// Names the snapshot, with its place.
    pub digest: Digest,
    /// Whether the member vouches for it.
    pub is_vouched: bool,
    /// Whether the member knows that q have had it. It then vouches for it too.
    pub is_certified: bool,
}

/// What all members say, this one included. The caller names each snapshot once for each member.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Holdings {
    all: Vec<Holding>,
    weak_quorum: usize,
    quorum: usize,
}

impl Holding {
    /// One that is neither vouched for nor certified.
    pub const fn new(replica: u8, place: RestartPlace, digest: Digest) -> Self {
        Self {
            replica,
            place,
            digest,
            is_vouched: false,
            is_certified: false,
        }
    }
}

impl Holdings {
    /// These, given f+1 and q.
    pub const fn new(all: Vec<Holding>, (weak_quorum, quorum): (usize, usize)) -> Self {
        Self {
            all,
            weak_quorum,
            quorum,
        }
    }

    /// Whether q members have the snapshot, or f+1 say that q had it.
    pub fn is_certified(&self, snapshot: Digest) -> bool {
        self.count(snapshot, |_| true) >= self.quorum.max(1)
            || self.has_correct(snapshot, |it| it.is_certified)
    }

    /// Whether each response that was certified before the snapshot came from a correct member that
    /// has it. Any f+1 holders would not do: a faulty one could second an app that was outvoted.
    pub fn is_agreed(&self, snapshot: Digest) -> bool {
        self.is_certified(snapshot)
            || self.has_correct(snapshot, |it| it.is_vouched || it.is_certified)
    }

    /// Whether f+1 members have the snapshot.
    pub fn has_correct_holder(&self, snapshot: Digest) -> bool {
        self.has_correct(snapshot, |_| true)
    }

    /// The last call of the newest agreed snapshot.
    pub fn newest_agreed(&self) -> Option<u64> {
        let agreed = self.all.iter().filter(|it| self.is_agreed(it.digest));
        agreed.map(|it| it.place.ordinal).max()
    }

    /// The last call of the newest snapshot that q members know to be certified. Whoever needs it in
    /// place of pruned bodies finds f+1 that say so, even if none of them could vouch by itself.
    pub fn prunable(&self) -> u64 {
        let is_known = |it: &&Holding| self.count(it.digest, |it| it.is_certified) >= self.quorum;
        let known = self.all.iter().filter(is_known);
        known.map(|it| it.place.ordinal).max().unwrap_or(0)
    }

    /// Whether q members have a snapshot at this place, and none of those is certified.
    pub fn is_split(&self, place: RestartPlace) -> bool {
        self.has_quorum_at(place) && self.certified_at(place).is_none()
    }

    /// Whether q members have some snapshot at this place.
    pub fn has_quorum_at(&self, place: RestartPlace) -> bool {
        let there = self.all.iter().filter(|it| it.place == place);
        let members: BTreeSet<u8> = there.map(|it| it.replica).collect();
        members.len() >= self.quorum.max(1)
    }

    pub(super) fn certified_at(&self, place: RestartPlace) -> Option<Digest> {
        self.at(place).find(|it| self.is_certified(*it))
    }

    pub(super) fn at(&self, place: RestartPlace) -> impl Iterator<Item = Digest> {
        let there = self.all.iter().filter(move |it| it.place == place);
        there.map(|it| it.digest)
    }

    pub(super) fn holders(&self, snapshot: Digest) -> impl Iterator<Item = &Holding> {
        self.all.iter().filter(move |it| it.digest == snapshot)
    }

    /// Whether a member has a snapshot with this call.
    pub(super) fn has_reached(&self, replica: u8, call: u64) -> bool {
        let mut all = self.all.iter();
        all.any(|it| it.replica == replica && it.place.ordinal >= call)
    }

    fn has_correct(&self, snapshot: Digest, says: fn(&Holding) -> bool) -> bool {
        self.count(snapshot, says) >= self.weak_quorum.max(1)
    }

    fn count(&self, snapshot: Digest, says: fn(&Holding) -> bool) -> usize {
        self.holders(snapshot).filter(|it| says(it)).count()
    }
}
