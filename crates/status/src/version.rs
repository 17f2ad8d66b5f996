//! The part of `/status` about the app's version.

use serde::{Deserialize, Serialize};

/// Where this replica's app version stands.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AppVersionStatus {
    /// The label of the version beside this sidecar.
    pub label: String,
    /// What it is doing.
    #[serde(deserialize_with = "crate::lenient::known")]
    pub phase: VersionPhase,
    /// The sequence of the state that was handed over or loaded. During a pause it equals the
    /// configuration's start.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sequence: Option<u64>,
    /// The digest of this replica's synced snapshot of that state, in hexadecimal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub snapshot: Option<String>,
    /// What it is waiting for, or why it failed. After an abort it ends with the
    /// [cause](Self::abort_cause).
    #[serde(default)]
    pub detail: String,
}

impl AppVersionStatus {
    /// Adds to the detail what failed on this replica in the aborted switch to a version.
    pub fn note_abort(&mut self, version: &str, cause: &str) {
        if !self.detail.is_empty() {
            self.detail.push(' ');
        }
        self.detail.push_str(&abort_prefix(version));
        self.detail.push_str(cause);
    }

    /// What failed on this replica in the switch to a version, once that has been aborted.
    pub fn abort_cause(&self, version: &str) -> Option<&str> {
        let (_, cause) = self.detail.split_once(&abort_prefix(version))?;
        Some(cause)
    }
}

/// Orchestrators look for these words, so they must not change.
fn abort_prefix(version: &str) -> String {
    format!("The switch to {version} was aborted: ")
}

/// The part that an app version plays.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum VersionPhase {
    /// It is the service's version, and executes requests.
    #[default]
    Serving,
    /// It is the service's version, and has what the trial of a proposed version needs.
    Prepared,
    /// It is the old version of a paused service.
    Paused,
    /// It is the new version, and is taking over the state.
    Loading,
    /// It is the new version, and has taken over the state.
    Passed,
    /// It cannot take over the state or, as the old version, hand it over.
    Failed,
    /// It is not the service's version, and no switch to it is proposed.
    Standby,
}
