//! The snapshots that each peer has reported, and what follows from their number.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use byzantine_proof::{Digest, ReplicaId};

use crate::storage::directory_snapshots::{Offer, Summary};

/// How long a report counts, since its sender may have stopped.
const LIFETIME: Duration = Duration::from_secs(10);

/// How many snapshots of one report count.
const MAX_REPORTED: usize = 32;

/// The latest report of each peer.
pub(super) struct Reports {
    quorum: usize,
    weak_quorum: usize,
    peers: BTreeMap<ReplicaId, (BTreeMap<Digest, Offer>, Instant)>,
}

impl Reports {
    pub(super) const fn new(quorum: usize, weak_quorum: usize) -> Self {
        Self {
            quorum,
            weak_quorum,
            peers: BTreeMap::new(),
        }
    }

    pub(super) fn insert(&mut self, peer: ReplicaId, offers: Vec<Offer>, now: Instant) {
        let valid = offers
            .into_iter()
            .take(MAX_REPORTED)
            .filter(|it| it.summary.is_valid() && !it.summary.is_copy());
        let offers = valid.map(|offer| (offer.summary.digest(), offer)).collect();
        self.peers.insert(peer, (offers, now));
    }

    pub(super) fn expire(&mut self, now: Instant) {
        self.peers.retain(|_, (_, at)| now < *at + LIFETIME);
    }

    /// Every reported snapshot, once for each peer that has it.
    pub(super) fn summaries(&self) -> impl Iterator<Item = (Digest, &Summary)> {
        let offers = self.peers.values().flat_map(|(offers, _)| offers);
        offers.map(|(digest, offer)| (*digest, &offer.summary))
    }

    pub(super) fn holders(&self, snapshot: Digest) -> impl Iterator<Item = (ReplicaId, &Offer)> {
        let peers = self.peers.iter();
        peers.filter_map(move |(peer, (offers, _))| Some((*peer, offers.get(&snapshot)?)))
    }

    /// Whether q replicas have the snapshot, or f+1 say that q had it.
    pub(super) fn is_certified(&self, snapshot: Digest, is_here: bool) -> bool {
        let witnesses = self.holders(snapshot).filter(|(_, offer)| offer.certified);
        self.holders(snapshot).count() + usize::from(is_here) >= self.quorum
            || witnesses.count() >= self.weak_quorum
    }

    pub(super) fn has_correct_holder(&self, snapshot: Digest) -> bool {
        self.holders(snapshot).count() >= self.weak_quorum
    }

    /// The peers that have another snapshot in place of `own`, if one of them must be correct. If
    /// one of those snapshots is certified, only the peers that have that one.
    pub(super) fn dissent(&self, own: &Summary) -> Vec<(ReplicaId, &Summary)> {
        // A switch takes two snapshots after the same call, and a batch can have several points.
        let place = |it: &Summary| (it.point.sequence, it.point.ordinal);
        let digest = own.digest();
        let others = self
            .peers
            .iter()
            .filter(|(_, (offers, _))| !offers.contains_key(&digest));
        let mut dissent: Vec<_> = others
            .filter_map(|(peer, (offers, _))| {
                let same_point = offers
                    .values()
                    .filter(|it| place(&it.summary) == place(own));
                Some((*peer, &same_point.max_by_key(|it| it.certified)?.summary))
            })
            .collect();
        let certified =
            |(_, summary): &(ReplicaId, &Summary)| self.is_certified(summary.digest(), false);
        if dissent.len() < self.weak_quorum {
            dissent.clear();
        } else if dissent.iter().any(certified) {
            dissent.retain(certified);
        }
        dissent
    }
}
