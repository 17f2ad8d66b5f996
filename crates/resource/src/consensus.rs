//! How the replicas agree.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::text::DurationText;

/// `spec.consensus`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct Consensus {
    /// Number of replicas that must sign a proof, from 2f+1 to n-f. Defaults to the ordering
    /// quorum, which is 2f+1 with 3f+1 replicas.
    #[schemars(range(min = 1, max = 15))]
    pub reply_quorum: Option<u32>,
    /// How long a request may wait to be committed before a replica starts a view change.
    #[schemars(extend("format" = "duration from 10ms to 24h"))]
    pub request_timeout: DurationText,
    /// Number of sequences between journal compactions. Lower values cost throughput, and higher
    /// values cost disk space. Snapshots are taken at multiples of 16 times this interval.
    #[schemars(range(min = 8, max = 4096))]
    pub checkpoint_interval: u64,
    /// Largest accepted difference between the time that the primary proposes and a replica's own
    /// clock.
    #[schemars(extend("format" = "duration from 10ms to 24h"))]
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
