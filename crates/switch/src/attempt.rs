//! How far an attempt to switch is, or why none begins.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// An attempt to switch the app. The caller keeps it from one step to the next.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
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

impl Attempt {
    /// The `detail` of a dry run whose trial has passed. Its stage is `Refused`.
    pub const DRY_RUN_PASSED: &str = "the trial passed, and a dry run changes nothing";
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
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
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
    /// The secret is to change, but the state could be handed over only by a replay.
    #[error("the secret cannot change in a switch by replay, which needs the old random numbers")]
    RotationByReplay,
    /// The secret is to change, but everybody must know it.
    #[error("the secret of a service with a public ledger is public, and cannot change")]
    PublicSecret,
    /// The state type is to change in a way that no handover supports.
    #[error("the state type can change only between Memory and Directory")]
    StateType,
    /// Nothing would show whether the converted app loses its state at a restart.
    #[error("a conversion to Directory needs paths whose responses show the app's state")]
    NoComparePaths,
    /// A conversion replays every request on the main process, which readers would contradict.
    #[error("a conversion to Directory cannot also turn on readers")]
    ReadersByReplay,
    /// Direct calls are to be allowed, and the replay would make those that the old version refused.
    #[error(
        "with outbound.direct: Allow, a switch by replay would make the calls that were refused"
    )]
    RefusedCallsByReplay,
    /// Only files can be given to a command, or be told from earlier ones.
    #[error("only the data of a Directory app can be changed by a command, or purged")]
    NotDirectory,
    /// Nothing would give a command the agreed time and randomness, or block its connections.
    #[error("a command needs provided determinism, which blocks its connections")]
    OwnDeterminism,
    /// Everybody may have a copy.
    #[error("a public ledger cannot be purged")]
    PublicLedger,
    /// A replica reports a [reason](crate::Replica::purge_obstacle) against a purge.
    #[error("replica {replica} cannot be purged now")]
    PurgeObstacle {
        /// The first such replica.
        replica: u32,
    },
    /// A disk could fill up during the pause.
    #[error(
        "the switch needs about {needed} MB on the disk of replica {replica}, which can spare {spare} MB"
    )]
    NoRoom {
        /// The first such replica.
        replica: u32,
        /// The megabytes that all replicas on that disk need.
        needed: u64,
        /// The megabytes that can be used before requests are refused.
        spare: u64,
    },
    /// The members could not order the pause.
    #[error("a purge needs {needed} ready replicas, and {ready} are ready")]
    NoQuorum {
        /// The members that serve.
        ready: usize,
        /// A quorum.
        needed: usize,
    },
}

impl Hold {
    /// What the owner can do about it.
    pub const fn next_step(self) -> &'static str {
        match self {
            Self::Replay => "set spec.rollout.replay to true, or revert the change",
            Self::NoSpareReplica { .. } | Self::NoQuorum { .. } => {
                "repair or replace the others first"
            }
            Self::RotationByReplay => {
                "restore spec.app.secretGeneration (--secret-generation), and raise it once the app \
                 serves with spec.app.state.snapshotPath or as a Directory app"
            }
            Self::RefusedCallsByReplay => {
                "if no response depends on those calls, also set spec.outbound.replays to Block \
                 (--outbound-replays block). Otherwise allow them once the app serves with \
                 spec.app.state.snapshotPath or as a Directory app, or in a new service \
                 (--fresh, which deletes all data)"
            }
            Self::PublicSecret => "restore spec.app.secretGeneration (--secret-generation)",
            Self::NotDirectory => {
                "change the data through requests; a Memory app can be converted to Directory"
            }
            Self::OwnDeterminism => "switch to a version that changes the data when it starts",
            Self::PublicLedger => "export the data, and start a new service from it",
            Self::PurgeObstacle { .. } => "follow the advice of `byz status` first",
            Self::NoRoom { .. } => {
                "free that space or enlarge the volume; if the app's data has shrunk since its last \
                 snapshot, run `byz snapshot`"
            }
            Self::StateType => "restore spec.app.state.type, or create a new service",
            Self::NoComparePaths => "name them in spec.rollout.comparePaths (--compare-path)",
            Self::ReadersByReplay => {
                "remove spec.app.readers (--readers), and set it once the converted app serves"
            }
        }
    }
}
