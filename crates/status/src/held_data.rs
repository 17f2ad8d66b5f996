//! How old the copies of an app's data on a replica are.

use serde::{Deserialize, Serialize};

/// What a replica holds besides the app's current state.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct HeldData {
    /// The oldest copy of each kind.
    pub copies: Vec<HeldCopy>,
    /// Whether it has pruned bodies, whose bytes stay in its files until their space is used again.
    pub has_pruned: bool,
    /// Why no purge may begin.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub purge_obstacle: Option<String>,
    /// The service's latest purge that this replica knows of.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub purge: Option<PurgeStatus>,
    /// Present for a `Directory` app.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub switch_room: Option<SwitchRoom>,
}

/// The disk space for the copy of the app's data that a switch adds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct SwitchRoom {
    /// An estimate of that copy's size. A sidecar gives that of its newest snapshot.
    pub needed_bytes: u64,
    /// How much can be written to the ledger's volume before requests are refused.
    pub spare_bytes: u64,
}

/// How far a replica is with a purge.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct PurgeStatus {
    /// The label of the version that began with it.
    pub label: String,
    /// The agreed time of its pause, in milliseconds since 1970.
    pub unix_ms: u64,
    /// Whether the sidecar has removed every earlier copy.
    pub is_done: bool,
    /// Otherwise, what it does or waits for.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub detail: String,
}

/// Something that can contain data which the app has since deleted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct HeldCopy {
    /// What it is.
    pub kind: HeldKind,
    /// It has nothing that the app deleted before this time, in milliseconds since 1970. `None` if
    /// no such time is known.
    pub since_unix_ms: Option<u64>,
}

/// The kinds of copies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HeldKind {
    /// The files that the app started from, including adopted ones.
    Base,
    /// Files that a restore or a reset has moved aside.
    DisplacedFiles,
    /// A copy of the files of the app that served last.
    KeptFiles,
    /// The files or snapshots of another app version, or those of a switch.
    EarlierVersion,
    /// A corrupt ledger or pack.
    DamagedData,
    /// Excerpts of responses that differed.
    Differences,
    /// A snapshot of the app's state.
    Snapshot,
    /// The bodies of requests and responses.
    Bodies,
    /// A kind that a later release reports.
    #[serde(other)]
    Other,
}

impl HeldCopy {
    /// The copy with these values.
    pub const fn new(kind: HeldKind, since_unix_ms: Option<u64>) -> Self {
        Self {
            kind,
            since_unix_ms,
        }
    }
}
