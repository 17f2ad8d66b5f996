//! The snapshots that each peer has reported, and what follows from their number.

use std::collections::BTreeMap;
use std::time::Duration;

use byzantine_proof::{Digest, ReplicaId};
use byzantine_recovery::differences::{Holding, Holdings};
use byzantine_store::directory_snapshots::{Offer, Summary};
use tokio::time::Instant;

/// How long a report counts, since its sender may have stopped.
const LIFETIME: Duration = Duration::from_secs(10);

/// How many snapshots of one report count.
const MAX_REPORTED: usize = 32;

/// The latest report of each peer.
pub(super) struct Reports {
    pub(super) members: usize,
    pub(super) quorum: usize,
    pub(super) weak_quorum: usize,
    /// What follows from these reports and the own one, as of the last [`Reports::count`].
    pub(super) holdings: Holdings,
    peers: BTreeMap<ReplicaId, (BTreeMap<Digest, Offer>, Instant)>,
}

impl Reports {
    pub(super) fn new(members: usize, quorum: usize, weak_quorum: usize) -> Self {
        Self {
            members,
            quorum,
            weak_quorum,
            holdings: Holdings::default(),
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

    /// Counts the reports with this replica's own, given the snapshots for which each vouches.
    pub(super) fn count(
        &mut self,
        (replica, own): (ReplicaId, &[Offer]),
        vouched: &BTreeMap<ReplicaId, Vec<Digest>>,
    ) {
        let others = self.peers.iter().flat_map(|(peer, (offers, _))| {
            offers.iter().map(|(digest, offer)| (*peer, *digest, offer))
        });
        let own = own.iter().map(|it| (replica, it.summary.digest(), it));
        let all = others.chain(own).map(|(id, digest, offer)| {
            let mut holding = Holding::new(id.0, offer.summary.point.into(), digest);
            holding.is_vouched = vouched.get(&id).is_some_and(|it| it.contains(&digest));
            holding.is_certified = offer.certified;
            holding
        });
        self.holdings = Holdings::new(all.collect(), (self.weak_quorum, self.quorum));
    }

    /// Whether f+1 peers have the snapshot.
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
            |(_, summary): &(ReplicaId, &Summary)| self.holdings.is_certified(summary.digest());
        if dissent.len() < self.weak_quorum {
            dissent.clear();
        } else if dissent.iter().any(certified) {
            dissent.retain(certified);
        }
        dissent
    }
}
