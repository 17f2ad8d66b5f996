//! What the executor tells the voter and the admin port about void calls.

use std::collections::BTreeSet;

use byzantine_recovery::Position;

use crate::storage::void_log::VoidLog;

/// The votes so far, and the calls for which this replica may vote.
#[derive(Debug, Clone, Default)]
pub(crate) struct VoidView {
    pub(crate) log: VoidLog,
    /// Reads and failed writes that the app has done without.
    pub(crate) dispensable: BTreeSet<Position>,
    pub(crate) blocker: Option<Blocker>,
}

/// A write that the app does not survive, and that a replay may not skip.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Blocker {
    pub(crate) call: Position,
    /// Its method and path, safe to print.
    pub(crate) summary: String,
    /// The position and outcome of each of its outcall records.
    pub(crate) records: Vec<String>,
}
