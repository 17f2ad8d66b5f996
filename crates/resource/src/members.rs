//! Replicas that run elsewhere, and how they reach the local ones.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::exposure::ExposureType;

/// An element of `spec.members`: a replica in another cluster or on a plain host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct RemoteMember {
    /// The replica that runs elsewhere, from 0 to n-1.
    #[schemars(range(min = 0, max = 21))]
    pub ordinal: u32,
    /// `host:port` at which the local replicas reach this replica's peer port.
    #[schemars(extend("format" = "address"))]
    pub address: String,
    /// The replica's public keys. The service starts once those of all replicas are known.
    #[serde(default)]
    pub keys: Option<MemberKeys>,
    /// Digests of the secret and the settings that all replicas must share. Keys
    /// are accepted only with a fingerprint that matches that of the local replicas.
    #[serde(default)]
    #[schemars(extend("maxProperties" = 16))]
    pub fingerprint: BTreeMap<String, String>,
    /// Increase, together with new keys, to approve the replacement of the replica.
    #[serde(default = "first_incarnation")]
    #[schemars(range(min = 1, max = 1_000_000))]
    pub incarnation: u64,
}

/// The public keys of a replica, as `byz keygen --output json` prints them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct MemberKeys {
    /// Public key with which the replica signs its votes.
    #[schemars(extend("format" = "key"))]
    pub vote: String,
    /// Public key with which the replica signs proofs.
    #[schemars(extend("format" = "key"))]
    pub cosigner: String,
    /// Public key that identifies the replica to its peers.
    #[schemars(extend("format" = "key"))]
    pub link: String,
}

/// `spec.peerService`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct PeerService {
    /// Type of the Services.
    #[serde(rename = "type")]
    pub kind: ExposureType,
    /// Annotations of the Services.
    pub annotations: BTreeMap<String, String>,
}

pub(crate) fn first_incarnation() -> u64 {
    1
}
