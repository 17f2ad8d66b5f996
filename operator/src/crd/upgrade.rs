//! `status.upgrade`: the service's place in the upgrade of all services to an operator release.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::lenient::known;

/// Whether the pods have been upgraded to the operator's release.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct UpgradeStatus {
    /// Short digest of the operator's version, name and default sidecar image.
    pub release: String,
    /// `Current`: the release holds nothing back. `Waiting`: the pods keep their revisions until it
    /// is the service's turn. `Blocked`: they keep them because the release failed on another service.
    /// `Running`: the pods are being replaced. `Failed`: a new pod did not become ready.
    #[serde(deserialize_with = "known")]
    pub stage: UpgradeStage,
    /// Short digest of what the user had asked for when the upgrade was queued. If that changes,
    /// the service leaves the queue and is upgraded at once.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub inputs: String,
    /// When the service's turn began, in seconds since the Unix epoch.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub started: Option<i64>,
    /// The service on which the release failed, as `NAMESPACE/NAME`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub blocked_by: String,
}

/// How far an upgrade is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum UpgradeStage {
    /// The release holds nothing back.
    #[default]
    Current,
    /// The pods keep their revisions until it is the service's turn.
    Waiting,
    /// The release failed on another service.
    Blocked,
    /// The pods are being replaced.
    Running,
    /// A new pod did not become ready.
    Failed,
}

impl UpgradeStage {
    /// Whether the pods keep their revisions.
    pub(crate) const fn is_waiting(self) -> bool {
        matches!(self, Self::Waiting | Self::Blocked)
    }
}
