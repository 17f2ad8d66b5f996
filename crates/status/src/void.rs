//! What `/voids` says.

use serde::{Deserialize, Serialize};

/// The void requests that a replica knows of, and the request that blocks it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct VoidStatus {
    /// n.
    pub members: usize,
    /// How many members must vote.
    pub quorum: usize,
    /// Always empty: every sidecar that can be linked has voiding.
    pub outdated_members: Vec<u8>,
    /// The last void requests in the part of the log that this process has read, as `SEQUENCE.INDEX`.
    pub void: Vec<String>,
    /// The write at which the replay has stopped, if voiding it would help.
    pub blocked_by: Option<BlockingRequest>,
}

/// A write that crashes or hangs the app in every replay.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct BlockingRequest {
    /// `SEQUENCE.INDEX`.
    pub request: String,
    /// Its method and path.
    pub summary: String,
    /// The members whose votes for voiding it count at present.
    pub votes: Vec<u8>,
    /// The records of its outcalls: each one's `SEQUENCE.INDEX`, and the response's status or the outcome.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub records: Vec<String>,
}
