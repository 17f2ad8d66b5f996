//! The search for an anchor, by a replica whose peers have pruned its next entry.
//!
//! Horizons keep moving, so an anchor is of use only for a moment. All peers are therefore asked at
//! once, and the entries are then requested from the peer that has wasted the least time.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use byzantine_consensus::{LedgerState, Sequence};
use byzantine_proof::{Membership, ReplicaId};

use crate::choose_anchor;

/// Between two questions to all peers. Each may show one horizon for each question, or a faulty one
/// could have the replica adopt one certificate after another.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// What the peers have shown. It outlasts an adoption.
#[derive(Debug, Default)]
pub struct AnchorSearch {
    horizons: BTreeMap<ReplicaId, LedgerState>,
    awaited: BTreeSet<ReplicaId>,
    polled: Option<Duration>,
    wasted: BTreeMap<ReplicaId, Duration>,
}

impl AnchorSearch {
    /// The peers to ask for the next entries too, because `source` has pruned them.
    pub fn poll(
        &mut self,
        source: ReplicaId,
        peers: &[ReplicaId],
        now: Duration,
    ) -> Vec<ReplicaId> {
        if self.polled.is_some_and(|it| now < it + POLL_INTERVAL) {
            return Vec::new();
        }
        self.polled = Some(now);
        self.awaited = peers.iter().copied().filter(|it| *it != source).collect();
        self.awaited.iter().copied().collect()
    }

    /// Whether a peer was polled, and had not responded before.
    pub fn accept(&mut self, peer: ReplicaId) -> bool {
        self.awaited.remove(&peer)
    }

    /// Records the [proved](LedgerState::proved) horizon of a peer.
    pub fn record(&mut self, peer: ReplicaId, horizon: LedgerState) {
        self.horizons.insert(peer, horizon);
    }

    /// A polled peer has sent entries in place of an anchor.
    pub fn record_entries(&mut self, peer: ReplicaId) {
        if self.accept(peer) {
            self.record(peer, LedgerState::default());
        }
    }

    /// This peer was the source of entries for so long, and gave none.
    pub fn note_failure(&mut self, peer: ReplicaId, waited: Duration) {
        *self.wasted.entry(peer).or_default() += waited;
    }

    /// Rule 64: the anchor for a ledger that ends at `last`.
    pub fn choose(&self, last: Sequence, members: &Membership) -> Option<&LedgerState> {
        let anchor = choose_anchor(last, self.horizons.values().map(|it| it.sequence), members)?;
        self.horizons.values().find(|it| it.sequence == anchor)
    }

    /// Rule 64: whom to ask for the entries after `last`. There is one after each adoption.
    pub fn supplier(&self, last: Sequence) -> Option<ReplicaId> {
        let suppliers = self.horizons.iter().filter(|(_, it)| it.sequence <= last);
        let best = suppliers.min_by_key(|(peer, it)| (self.wasted.get(peer), it.sequence));
        best.map(|(peer, _)| *peer)
    }
}
