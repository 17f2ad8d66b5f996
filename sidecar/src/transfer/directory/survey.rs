//! Asks each peer with another snapshot in turn, to learn whether a quorum differs only in times.

use std::collections::BTreeMap;

use byzantine_proof::{Digest, ReplicaId};

use crate::storage::directory_snapshots::OtherTimes;

/// After so many rounds without a common snapshot, the difference is reported.
const QUIET_ROUNDS: usize = 2;

/// After so many, the peers are not asked again.
const MAX_ROUNDS: usize = 12;

/// What the peers have in place of one local snapshot.
#[derive(Default)]
pub(super) struct Survey {
    own: Option<Digest>,
    rounds: usize,
    /// The peers that were asked in this round, with their times if nothing else differs.
    asked: BTreeMap<ReplicaId, Option<OtherTimes>>,
    /// Whether a difference was reported.
    pub(super) has_reported: bool,
}

impl Survey {
    /// Starts again, unless it is about that snapshot.
    pub(super) fn turn_to(&mut self, own: Digest) {
        if self.own != Some(own) {
            *self = Self::default();
            self.own = Some(own);
        }
    }

    /// Whether the peer's turn in this round is now.
    pub(super) fn asks(&mut self, peer: ReplicaId) -> bool {
        let is_new = !self.asked.contains_key(&peer);
        self.asked.entry(peer).or_default();
        is_new
    }

    pub(super) fn record(&mut self, peer: ReplicaId, times: OtherTimes) {
        self.asked.insert(peer, Some(times));
    }

    /// Whether a difference in times alone is still expected to end by itself.
    pub(super) const fn is_quiet(&self) -> bool {
        self.rounds < QUIET_ROUNDS
    }

    /// Returns the times of the peers that differ in nothing else.
    pub(super) fn end_round(&mut self) -> Vec<OtherTimes> {
        self.rounds += 1;
        let asked = std::mem::take(&mut self.asked);
        asked.into_values().flatten().collect()
    }

    pub(super) const fn is_exhausted(&self) -> bool {
        self.rounds >= MAX_ROUNDS
    }
}
