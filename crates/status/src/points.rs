//! Requested restart points, and the ways on for a `Directory` app whose replay differs.

use serde::{Deserialize, Serialize};

/// The file in a sidecar's data directory that has its [`KeptFiles`] as JSON, from the time that its
/// replay differs until its app serves again.
pub const KEPT_FILES_FILE: &str = "kept-files.json";

/// What a member of a `Directory` service knows about restart points and kept files.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct PointStatus {
    /// Whether the service's behavior version lets members request a restart point.
    pub can_request: bool,
    /// Whether this replica's settings declare the app crash-safe.
    pub crash_safe: bool,
    /// A snapshot at or after this call has all that the app was sent.
    pub last_call: u64,
    /// From behavior version 8 on: whether its app has given every certified response since its last
    /// agreed snapshot.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub vouches: Option<bool>,
    /// The acknowledged writes that its app has answered with a 5xx, and that its files lack.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub failed_writes: Vec<u64>,
    /// This replica's newest snapshot that may be certified.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub newest: Option<PeerSnapshot>,
    /// The last restart point that was skipped.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub skipped_ordinal: Option<u64>,
    /// Present while this replica's replay differs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub remedy: Option<Remedy>,
    /// Until its app serves: the kept files of this replica, and those that the others report.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub copies: Vec<KeptFiles>,
    /// With a remedy: the others' newest snapshots, where they have the call that differs.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub snapshots: Vec<PeerSnapshot>,
    /// Present while this replica's administrator has approved files.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub approval: Option<FilesApprovalStatus>,
    /// Whether its app serves, but so many replays differ that `byz recover --from-files` may stop
    /// it for its files.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub files_needed: bool,
}

/// The best way on for a replica whose replay differs. All but the last keep every acknowledged write.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Remedy {
    /// It is fetching a later snapshot.
    Fetch,
    /// It has asked the serving replicas for a snapshot. `byz snapshot` ends the wait between two repairs.
    Repair,
    /// `byz snapshot`, since the app is not declared crash-safe.
    Snapshot,
    /// The service must adopt behavior version 5 first, or reach its next restart point.
    Upgrade,
    /// `byz recover --from-files`, which trusts one replica's snapshot, since too few have the same.
    TrustSnapshot,
    /// `byz recover --from-files`, since too few replicas serve to repair the others.
    KeptFiles,
    /// Too few replicas have finished their replays to tell, or they are adopting their equal files.
    Wait,
    /// No replica has the state. Only a corrected app helps, or giving up writes.
    #[serde(other)]
    NoCopy,
}

/// The files that a replica's app had when it last served.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
#[allow(clippy::struct_excessive_bools, reason = "they are independent claims")]
pub struct KeptFiles {
    /// The replica.
    pub replica: u8,
    /// Equal files have equal digests.
    pub digest: String,
    /// The size of the files in bytes.
    pub bytes: u64,
    /// They have every write up to this call.
    pub finished: u64,
    /// They have no write after this call. Absent if that is unknown, as after a reboot.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub begun: Option<u64>,
    /// The first acknowledged write after `finished`, or else the first one that the app has failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lacks: Option<u64>,
    /// Whether the app is declared crash-safe. It was killed, or failed to stop.
    pub crash_safe: bool,
    /// Whether the app got SIGTERM after its last write.
    pub terminated: bool,
    /// Whether the app had given a response that the others did not.
    pub outvoted: bool,
    /// Of the replica's own files: whether the app ended in order after its last write.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub saved: bool,
    /// Of its own files: how many acknowledged writes follow `finished`, or have failed in the app.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lacking_writes: Option<u64>,
    /// Of its own files: their content without times, in up to 256 groups by the digest of the path.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub groups: Vec<FileGroup>,
}

/// Some of the files of a copy; usually one.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct FileGroup {
    /// A file is in the same group on every replica.
    pub number: u8,
    /// The path of the first.
    pub path: String,
    /// Equal paths and contents have equal digests.
    pub digest: String,
}

/// A snapshot that a replica reports.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct PeerSnapshot {
    /// The replica.
    pub replica: u8,
    /// Names the snapshot.
    pub digest: String,
    /// Its last call.
    pub ordinal: u64,
}

/// What has come of an administrator's approval.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct FilesApprovalStatus {
    /// The approved files or snapshot.
    pub digest: String,
    /// Whether this replica will not continue from them.
    pub refused: bool,
    /// What it is doing, or why it refuses.
    pub detail: String,
}
