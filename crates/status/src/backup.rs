//! What `byz online-backup` and a sidecar say to each other on the sidecar's backup socket.
//!
//! Each document is one line of JSON. The client sends a request, and the sidecar sends messages.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// Asks for a backup.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct BackupRequest {
    /// The `age` recipients.
    pub recipients: Vec<String>,
    /// Texts to include, by file name.
    pub documents: BTreeMap<String, String>,
    /// Files to include, relative to the secret's directory. A directory stands for the files in it.
    pub files: Vec<String>,
    /// Whether those replace the bases of a `Directory` app.
    pub has_bases: bool,
}

/// One line of the response.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum BackupMessage {
    /// So many bytes of the encrypted backup follow the line.
    Data(u64),
    /// The last sequence that was copied, and the last one that will be.
    Progress(u64, u64),
    /// The backup is complete.
    Done(BackupReport),
    /// The backup is useless, for this cause and with this next step.
    Failed(String),
}

/// A complete backup.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct BackupReport {
    /// Its last sequence.
    pub sequence: u64,
    /// The SHA-256 of its bytes, in hexadecimal.
    pub sha256: String,
}
