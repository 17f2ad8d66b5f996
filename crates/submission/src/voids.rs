//! What the executor tells the voter and the admin port about void calls.

use std::collections::BTreeSet;

use byzantine_recovery::Position;
use byzantine_status::RecordedOutcall;
use byzantine_store::void_log::VoidLog;

/// The votes so far, and the calls for which this replica may vote.
#[derive(Debug, Clone, Default)]
pub struct VoidView {
    /// The votes found in the log, and the calls that the votes have voided.
    pub log: VoidLog,
    /// Reads and failed writes that the app has done without.
    pub dispensable: BTreeSet<Position>,
    /// The write that currently keeps the app from going on, if any.
    pub blocker: Option<Blocker>,
}

/// A write that the app does not survive, and that a replay may not skip.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Blocker {
    /// Where the write is in the log.
    pub call: Position,
    /// Its method and path, safe to print.
    pub summary: String,
    /// The position and outcome of each of its outcall records.
    pub records: Vec<RecordedOutcall>,
}
