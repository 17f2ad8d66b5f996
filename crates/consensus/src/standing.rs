//! Where a replica stands, for people, metrics and checkers.

use crate::{Abstention, Digest, ReplicaId, Sequence, UnixMillis, View};

/// A replica between two turns.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Standing {
    /// The view that it is in, or left for.
    pub view: View,
    /// Whether it waits for that view's NEW-VIEW.
    pub changing: bool,
    /// Whether it neither proposes nor prepares in that view, as after a restart.
    pub sits_out: bool,
    /// The primary of that view.
    pub primary: ReplicaId,
    /// All up to here is committed, and was given to the app.
    pub committed: Sequence,
    /// All up to here has run on this replica's app.
    pub executed: Sequence,
    /// All up to here is certified, and was given to the ledger.
    pub certified: Sequence,
    /// The root of the certified log, unless that is empty.
    pub root: Option<Digest>,
    /// App calls ordered so far.
    pub ordinal: u64,
    /// The agreed time of the last committed batch.
    pub time: UnixMillis,
    /// Requests that are held and not committed.
    pub waiting: usize,
    /// Until when this replica abstains, if it does.
    pub abstention: Option<Abstention>,
}
