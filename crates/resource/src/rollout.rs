//! How a new version of the app comes in.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::text::DurationText;

/// `spec.rollout`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct Rollout {
    /// How a change of the app's image, command, args, env or files is applied once the service has
    /// been ready. `Rolling` replaces one replica at a time, and is safe only if both versions
    /// return identical responses. `Switch` tries the new version on one replica, and then pauses
    /// the service to switch all replicas at the same request.
    pub app: AppRollout,
    /// How long the replacement of one replica may take.
    #[schemars(extend("format" = "duration from 1s"))]
    pub timeout: DurationText,
    /// What happens when a replacement times out. `Rollback` returns that replica to its previous
    /// revision, unless it was already down. `Pause` leaves it as it is. In both cases no further
    /// replica is replaced.
    pub on_failure: OnFailure,
    /// Whether a switch may rebuild the state by replaying every request into the new version.
    /// Required for `Memory` and `Durable` state without `snapshotPath`. The new version receives
    /// the random numbers of the old one.
    pub replay: bool,
    /// How long a switch may pause the service before it returns to the old version. The trial on
    /// one replica may take half as long.
    #[schemars(extend("format" = "duration from 1s to 24h"))]
    pub max_pause: DurationText,
    /// Paths whose responses to GET must be equal before and after a restart of the app, in the
    /// trial of a switch from `Memory` to `Directory` state.
    #[serde(skip_serializing_if = "crate::is_default")]
    #[schemars(schema_with = "crate::format::paths")]
    pub compare_paths: Vec<String>,
}

impl Default for Rollout {
    fn default() -> Self {
        Self {
            app: AppRollout::default(),
            timeout: DurationText::new("10m"),
            on_failure: OnFailure::default(),
            replay: false,
            max_pause: DurationText::new("2m"),
            compare_paths: Vec::new(),
        }
    }
}

/// When replicas change to a new version.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum AppRollout {
    /// All at one agreed request, after a trial on one of them.
    #[default]
    Switch,
    /// One after the other, for versions that answer identically.
    Rolling,
}

/// What happens when a rollout fails.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum OnFailure {
    /// Back to the old version.
    #[default]
    Rollback,
    /// Stay and wait for a person.
    Pause,
}
