//! How the replicas agree.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::text::DurationText;

/// `spec.consensus`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct Consensus {
    /// k: how many replicas sign a reply's proof; absent means the ordering quorum.
    #[schemars(range(min = 3, max = 15))]
    pub reply_quorum: Option<u32>,
    /// How long a request or a view change may wait before the primary is suspected.
    #[schemars(extend("format" = "duration from 10ms"))]
    pub request_timeout: DurationText,
    /// Sequences between two renewals of the journal: too often is slow, too seldom fills the disk.
    #[schemars(range(min = 8, max = 4096))]
    pub checkpoint_interval: u64,
    /// How far the replicas' clocks may be apart.
    #[schemars(extend("format" = "duration from 10ms"))]
    pub clock_bound: DurationText,
}

impl Default for Consensus {
    fn default() -> Self {
        Self {
            reply_quorum: None,
            request_timeout: DurationText::new("2s"),
            checkpoint_interval: 128,
            clock_bound: DurationText::new("1s"),
        }
    }
}
