//! What a replica tells a lagging peer about where its bodies begin.
//!
//! A replica that has followed without bodies lacks some that no correct replica has pruned. If it
//! said so, f faulty replicas could lead the next one further still, and beyond every snapshot.

use std::collections::BTreeMap;

use byzantine_consensus::Sequence;
use byzantine_proof::ReplicaId;

/// A peer asks the members in turn, so each of them has had this many chances to supply it.
const ROUNDS: u8 = 3;

/// How often each peer has asked for bodies in vain, and where they began then.
#[derive(Debug, Default)]
pub struct Disclosure {
    refusals: BTreeMap<ReplicaId, (Sequence, u8)>,
}

impl Disclosure {
    /// The peer's core has asked for bodies below `first`, where they begin.
    pub fn note_refusal(&mut self, peer: ReplicaId, first: Sequence) {
        let count = self.count(peer, first).saturating_add(1);
        self.refusals.insert(peer, (first, count));
    }

    /// Rule 32: where the peer is told that bodies begin. That is the
    /// [`assured`](crate::Retention::assured) sequence, until no member seems to have the rest.
    pub fn told(&self, peer: ReplicaId, first: Sequence, assured: Sequence) -> Sequence {
        if self.count(peer, first) > ROUNDS {
            first
        } else {
            assured
        }
    }

    fn count(&self, peer: ReplicaId, first: Sequence) -> u8 {
        let noted = self.refusals.get(&peer).filter(|it| it.0 == first);
        noted.map_or(0, |it| it.1)
    }
}
