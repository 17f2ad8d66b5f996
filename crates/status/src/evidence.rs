//! What `/status` says about evidence.

use serde::{Deserialize, Serialize};

/// An evidence file that a replica holds. The rest is its claim until `lines` are verified.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct EvidenceStatus {
    /// The name under which the gateway serves it.
    pub name: String,
    /// The number of the convicted replica.
    pub replica: u8,
    /// The epoch in which that replica signed the messages.
    pub epoch: u64,
    /// Whether the current membership still lists its key.
    pub member: bool,
    /// What the file proves, as a sentence.
    pub finding: String,
    /// The lines of the file; only in `/status`, and only against current members.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub lines: Vec<String>,
}
