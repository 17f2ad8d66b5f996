//! The pages on which the replicas' responses differed, and whether the app is the cause.

use serde::{Deserialize, Serialize};

/// What one replica has seen of responses that differ.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Differences {
    /// Whether more than f replicas have differed from the others, so that a correct one has.
    pub nondeterministic: bool,
    /// The replicas that have differed more often than the app explains.
    pub suspects: Vec<u8>,
    /// The one that differed last comes last.
    pub pages: Vec<DifferingPage>,
}

impl Differences {
    /// Whether the app explains the responses in which this replica was outvoted.
    pub fn excuses(&self, replica: u8) -> bool {
        self.nondeterministic && !self.suspects.contains(&replica)
    }
}

/// A page on which responses have differed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct DifferingPage {
    /// The method and the path, without the query. A client chose this text.
    pub page: String,
    /// How many requests got different responses.
    pub requests: u64,
    /// How many of those got a certified 502.
    pub failed: u64,
    /// The replicas whose response differed from those of more than f others.
    pub replicas: Vec<u8>,
    /// Whether the responses that were compared last had the same parts in another order.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub only_order: bool,
}
