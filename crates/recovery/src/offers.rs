//! What the peers offer: which snapshot may be fetched, and from whom.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use byzantine_consensus::Sequence;
use byzantine_proof::{Digest, Membership, ReplicaId};

use crate::{Snapshot, Trust};

/// While f+1 replicas may still come to offer the same, no single offer counts.
const GRACE: Duration = Duration::from_secs(10);

/// The last offer of each other member, to one replica. The caller limits their length.
///
/// A choice takes the first sequence that is `wanted`, and the snapshots that are `here` already.
#[derive(Debug)]
pub struct Offers<M> {
    weak_quorum: usize,
    quorum: usize,
    is_member: bool,
    offered: BTreeMap<ReplicaId, Vec<M>>,
    /// Who sent wrong bytes; nobody asks it again.
    excluded: BTreeSet<ReplicaId>,
    /// The last peer whose snapshot was fetched on its word alone.
    last_single: Option<ReplicaId>,
    /// The snapshots for which each peer vouches. Without it, a peer vouches for all that it offers.
    vouched: Option<BTreeMap<ReplicaId, Vec<Digest>>>,
    /// Whether this replica is a member that vouches for its own.
    vouches: bool,
}

impl<M: Snapshot> Offers<M> {
    /// None yet, for a member or a guest of this membership.
    pub fn new(membership: &Membership, replica: ReplicaId) -> Self {
        Self {
            weak_quorum: membership.f() + 1,
            quorum: membership.order_quorum(),
            is_member: membership.member(replica).is_some(),
            offered: BTreeMap::new(),
            excluded: BTreeSet::new(),
            last_single: None,
            vouched: None,
            vouches: membership.member(replica).is_some(),
        }
    }

    /// Replaces a peer's offer.
    pub fn record(&mut self, peer: ReplicaId, offered: Vec<M>) {
        self.offered.insert(peer, offered);
    }

    /// Rule 90: where an app that was outvoted still takes snapshots, fewer than q equal ones count only
    /// as far as members vouch for them. Replaces what the peers and this replica say about that.
    pub fn record_vouchers(&mut self, peers: BTreeMap<ReplicaId, Vec<Digest>>, vouches: bool) {
        (self.vouched, self.vouches) = (Some(peers), vouches && self.is_member);
    }

    /// A snapshot is wanted from now on. Earlier offers lapse: their peers may have diverged since.
    pub fn begin_search(&mut self) {
        self.offered.clear();
        self.excluded.clear();
    }

    /// Drops the offers of silent peers. Those that still run will offer again.
    pub fn forget(&mut self, peers: &[ReplicaId]) {
        self.offered.retain(|peer, _| !peers.contains(peer));
    }

    /// This peer has sent wrong bytes, and is no source for the rest of the search.
    pub fn exclude(&mut self, peer: ReplicaId) {
        self.excluded.insert(peer);
    }

    /// Whether this peer has sent wrong bytes.
    pub fn is_excluded(&self, peer: ReplicaId) -> bool {
        self.excluded.contains(&peer)
    }

    /// The sequences of all offered snapshots.
    pub fn sequences(&self) -> impl Iterator<Item = Sequence> {
        self.offered.values().flatten().map(M::sequence)
    }

    /// What the offers show about a snapshot that is here.
    pub fn trust(&self, manifest: &M) -> Trust {
        match usize::from(self.is_member) + self.peers_with(manifest) {
            holders if holders >= self.quorum => Trust::Certified,
            _ if usize::from(self.vouches) + self.vouchers(manifest) >= self.weak_quorum => {
                Trust::Verified
            }
            _ => Trust::Accepted,
        }
    }

    /// The newest that f+1 replicas offer with equal bytes: one of them is correct, and its app is
    /// not known to have diverged, or it would not vouch for it.
    pub fn agreed(&self, wanted: Sequence, here: &[M]) -> Option<M> {
        let useful = self.useful(wanted, here).map(|(_, it)| it);
        useful
            .filter(|it| self.is_agreed(it))
            .max_by_key(|it| it.sequence())
            .cloned()
    }

    /// The one at exactly this sequence, on the same terms.
    pub fn agreed_at(&self, sequence: Sequence, here: &[M]) -> Option<M> {
        let mut useful = self.useful(sequence, here).map(|(_, it)| it);
        useful
            .find(|it| it.sequence() == sequence && self.is_agreed(it))
            .cloned()
    }

    /// The offers of single peers, in the order in which to try them once none is agreed. One may be
    /// fetched only if a certified leaf names its state. `elapsed` is the age of the search.
    pub fn candidates(
        &self,
        wanted: Sequence,
        here: &[M],
        elapsed: Duration,
    ) -> Vec<(ReplicaId, M)> {
        // If the app fails to load an agreed snapshot, that is no reason to try a faulty peer's.
        let has_agreed = |it: &M| it.sequence() >= wanted && self.is_agreed(it);
        if elapsed <= GRACE || here.iter().any(has_agreed) {
            return Vec::new();
        }
        let useful = self.useful(wanted, here);
        let mut candidates: Vec<_> = useful.map(|(peer, it)| (peer, it.clone())).collect();
        // Peers take turns, or a faulty one could offer a new false snapshot for ever.
        candidates.sort_unstable_by_key(|(peer, manifest)| {
            let had_its_turn = Some(*peer) <= self.last_single;
            (had_its_turn, *peer, Reverse(manifest.sequence()))
        });
        candidates
    }

    /// This peer's candidate is being fetched.
    pub const fn end_turn(&mut self, peer: ReplicaId) {
        self.last_single = Some(peer);
    }

    /// The peers that may be asked for the chunks of a snapshot.
    pub fn sources(&self, snapshot: Digest) -> Vec<ReplicaId> {
        let offering = self.offered.iter().filter(|(peer, offered)| {
            !self.excluded.contains(peer) && offered.iter().any(|it| it.digest() == snapshot)
        });
        offering.map(|(peer, _)| *peer).collect()
    }

    fn is_agreed(&self, manifest: &M) -> bool {
        self.vouchers(manifest) >= self.weak_quorum || self.peers_with(manifest) >= self.quorum
    }

    fn vouchers(&self, manifest: &M) -> usize {
        let Some(vouched) = &self.vouched else {
            return self.peers_with(manifest);
        };
        let has_it = |peer| {
            self.offered
                .get(peer)
                .is_some_and(|it| it.contains(manifest))
        };
        let digest = manifest.digest();
        let vouchers = vouched.iter().filter(|(_, all)| all.contains(&digest));
        vouchers.filter(|(peer, _)| has_it(*peer)).count()
    }

    fn peers_with(&self, manifest: &M) -> usize {
        let peers = self.offered.values().filter(|it| it.contains(manifest));
        peers.count()
    }

    /// The offers that are recent enough. Another copy of one that is here would not help.
    fn useful(&self, wanted: Sequence, here: &[M]) -> impl Iterator<Item = (ReplicaId, &M)> {
        let offers = self.offered.iter();
        let offers = offers.flat_map(|(peer, all)| all.iter().map(|it| (*peer, it)));
        offers.filter(move |(_, it)| it.sequence() >= wanted && !here.contains(it))
    }
}
