//! An existing Deployment that a service takes over.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// `spec.workloadRef`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct WorkloadRef {
    /// Kind of the workload.
    #[serde(default = "deployment")]
    #[schemars(extend("enum" = ["Deployment"]))]
    pub kind: String,
    /// Name of the Deployment, in the service's namespace.
    #[schemars(extend("format" = "domain"))]
    pub name: String,
    /// Set to true to stop the replicas, and return the current data and the Services to the
    /// Deployment. Cannot be undone.
    #[serde(default)]
    pub release: bool,
    /// Ordinal of the replica whose files are returned. By default, f+1 replicas must have equal
    /// files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 21))]
    pub release_from: Option<u32>,
}

fn deployment() -> String {
    "Deployment".to_owned()
}
