//! `status.app.switch`: the latest attempt to switch the app to another version.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub use byzantine_switch::Stage;

/// The start of the version label of the pause at which a Deployment is released.
pub(crate) const RELEASE_PREFIX: &str = "release.";

/// An attempt to switch the app. Each stage is written before a pod is touched for it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct SwitchStatus {
    /// `Preparing`: the old version takes a snapshot. `Testing`: one replica tries the new version.
    /// `Pausing`: the members order the pause. `Loading`: all replicas start the new version.
    /// `Switched` and `Refused` are the outcomes.
    #[serde(deserialize_with = "super::lenient::known")]
    pub stage: Stage,
    /// When the stage began, in seconds since the Unix epoch.
    pub since: i64,
    /// Label of the new version, which is unique to this attempt.
    pub version: String,
    /// Label of the version that served when the attempt began.
    pub from: String,
    /// Short digest of the app versions that the spec asked for.
    pub wanted: String,
    /// Generation of the spec. A refused switch is tried again when it changes.
    pub generation: i64,
    /// Number of the configuration in which the attempt began.
    pub configuration: u64,
    /// Ordinal of the replica that tries the new version first. A single provider has no trial, and
    /// names replica 1.
    pub trial: u32,
    /// Why the new version failed.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub detail: String,
}

impl SwitchStatus {
    /// Whether it has no outcome yet.
    pub(crate) fn is_active(&self) -> bool {
        self.stage.is_active()
    }

    /// Whether it is the final pause of a service that releases its Deployment.
    pub(crate) fn is_release(&self) -> bool {
        self.version.starts_with(RELEASE_PREFIX)
    }

    /// Whether that replica is to run the new version for this attempt.
    pub(crate) fn includes(&self, ordinal: u32) -> bool {
        match self.stage {
            Stage::Testing | Stage::Pausing => ordinal == self.trial,
            Stage::Loading => true,
            Stage::Preparing | Stage::Switched | Stage::Refused => false,
        }
    }
}
