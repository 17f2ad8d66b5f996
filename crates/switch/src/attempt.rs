//! How far an attempt to switch is, or why none begins.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// An attempt to switch the app. The caller keeps it from one step to the next.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Attempt {
    /// How far it is.
    pub stage: Stage,
    /// When the stage began, on the caller's clock.
    pub since: Duration,
    /// The label of the new version, which is unique to this attempt.
    pub version: String,
    /// The label of the version that served when it began.
    pub from: String,
    /// The number of the configuration in which it began.
    pub configuration: u64,
    /// The replica that tries the new version first. If none does, a number that no member has.
    pub trial: u32,
    /// Why the new version failed. It quotes replicas, which may be faulty.
    pub detail: String,
}

/// How far a switch is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Stage {
    /// The old version takes a snapshot for the trial.
    Preparing,
    /// One replica tries the new version.
    Testing,
    /// The members order the pause, and take the snapshot to hand over.
    Pausing,
    /// All replicas start the new version.
    Loading,
    /// The new version serves.
    Switched,
    /// The old version serves.
    #[default]
    Refused,
}

impl Stage {
    /// Whether the attempt has no outcome yet.
    pub const fn is_active(self) -> bool {
        !matches!(self, Self::Switched | Self::Refused)
    }
}

/// Why no attempt begins.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Hold {
    /// The new version could get its state only by a replay, and there is no consent to one.
    #[error("a switch by replay needs rollout.replay")]
    Replay,
    /// The others would be no quorum without the trial's replica.
    #[error("a trial needs {needed} ready replicas, and {ready} are ready")]
    NoSpareReplica {
        /// The members that serve.
        ready: usize,
        /// One more than a quorum.
        needed: usize,
    },
}
