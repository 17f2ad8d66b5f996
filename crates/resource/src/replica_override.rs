//! What one replica has of its own.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::application::EnvironmentVariable;
use crate::members::first_incarnation;

/// An element of `spec.overrides`: replica `ordinal` runs something else, or elsewhere.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ReplicaOverride {
    /// The replica to override, from 0 to n-1.
    #[schemars(range(min = 0, max = 21))]
    pub ordinal: u32,
    /// Replaces `app.image` for this replica.
    #[serde(default)]
    #[schemars(extend("format" = "image"))]
    pub image: Option<String>,
    /// Replaces `app.command` for this replica.
    #[serde(default)]
    #[schemars(length(max = 64))]
    pub command: Vec<String>,
    /// Replaces `app.args` for this replica.
    #[serde(default)]
    #[schemars(length(max = 64))]
    pub args: Vec<String>,
    /// Variables to add to `app.env` for this replica, replacing variables of the same name.
    #[serde(default)]
    #[schemars(length(max = 64), extend("x-kubernetes-list-type" = "map"))]
    #[schemars(extend("x-kubernetes-list-map-keys" = ["name"]))]
    pub env: Vec<EnvironmentVariable>,
    /// Labels to add to `template.nodeSelector` for this replica, replacing entries of the same key.
    #[serde(default)]
    pub node_selector: BTreeMap<String, String>,
    /// Increase to replace a replica. It gets empty volumes and new keys, which start a new epoch.
    /// Its old claims are deleted once it votes. Cannot be decreased.
    #[serde(default = "first_incarnation")]
    #[schemars(range(min = 1, max = 1_000_000))]
    pub incarnation: u64,
}
