//! What a replica is told at its start.

use std::sync::Arc;
use std::time::Duration;

use crate::{Answer, Disagreement, LedgerState, Membership, Place, Record, ReplicaId, Request};

/// The settings of one replica. All members must agree on all but `replica`.
#[derive(Debug, Clone)]
pub struct Config {
    /// Which member this is.
    pub replica: ReplicaId,
    /// The members.
    pub membership: Membership,
    /// T before any doubling: how long a replica waits before it suspects its primary.
    pub request_timeout: Duration,
    /// Sequences in the window: [`WINDOW`](crate::limits::WINDOW), or in tests as few as 4.
    pub window: u64,
    /// How far a proposed time may be ahead of this replica's clock.
    pub clock_bound: Duration,
    /// How long a key without an end is remembered, and how far ahead an end may be.
    pub key_retention: Duration,
    /// What clients read where the replicas' apps disagree.
    pub verdicts: Arc<dyn VerdictWriter>,
}

/// Writes the certified 502s. It must give the same bytes on all replicas.
pub trait VerdictWriter: Send + Sync + std::fmt::Debug {
    /// The answer to `request`, on which the replicas did not agree.
    fn verdict(&self, place: Place, request: &Request, disagreement: &Disagreement) -> Answer;

    /// Rule 87: from behavior version 8 on, the answer to a request for which no quorum is known to
    /// have given one response. `differs` tells whether two replicas gave different ones, which
    /// `disagreement` may have no room to show.
    fn verdict_without_quorum(
        &self,
        place: Place,
        request: &Request,
        disagreement: &Disagreement,
        _differs: bool,
    ) -> Answer {
        self.verdict(place, request, disagreement)
    }
}

/// What was on disk.
#[derive(Debug, Clone, Default)]
pub struct Recovered {
    /// Where the ledger durably ends.
    pub ledger: LedgerState,
    /// The journal's records, oldest first.
    pub records: Vec<Record>,
}
