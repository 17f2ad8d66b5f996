//! What `byz recover` and its pods on Kubernetes say to each other.

use serde::{Deserialize, Serialize};

/// What a pod needs for a step. It is one line of JSON, and the reports follow it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct RecoveryRequest {
    /// The pod's replica.
    pub replica: u8,
    /// The text of that replica's configuration file.
    pub config: String,
    /// The text of the membership of epoch 0.
    pub membership: String,
    /// The digests of earlier recoveries, in hexadecimal.
    pub accepted: Vec<String>,
    /// The incarnation of each replica's new volume.
    pub incarnations: Vec<u64>,
    /// The length of each report.
    pub reports: Vec<u64>,
}

/// What the reports amount to.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RecoveryPlan {
    /// What a person needs to know before accepting it.
    pub text: String,
    /// What administrators and clients accept, in hexadecimal.
    pub digest: String,
    /// Whether an acknowledged request may be lost even if the survivors are correct.
    pub may_lose: bool,
    /// Whether the app restarts with new random numbers before the first new call.
    #[serde(default)]
    pub renews_randomness: bool,
    /// The replicas whose data every member needs.
    pub sources: Vec<u8>,
    /// The number of members.
    pub members: usize,
    /// The number of the configuration that the recovery begins.
    pub configuration: u64,
}
