//! What `byz online-backup` and a sidecar say to each other on the sidecar's backup socket.
//!
//! Each document is one line of JSON. The client sends a request, and the sidecar sends messages.

use std::collections::BTreeMap;
use std::fmt;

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
    /// Present if it has an uncertified snapshot.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub uncertified: Option<UncertifiedSnapshot>,
    /// Why the files in it lack some acknowledged writes of a `Directory` app, if they do.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub uncopied: Option<String>,
}

/// The snapshot of a `Directory` app that a backup has although the replicas have not certified it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct UncertifiedSnapshot {
    /// It has every write up to this call.
    pub finished: u64,
    /// How many acknowledged writes of the backup follow that call, if they could be counted.
    pub later_writes: Option<u64>,
}

/// The warning for an administrator.
impl fmt::Display for UncertifiedSnapshot {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            out,
            "the backup's newest snapshot is not certified, so the replicas' files may differ. If \
             the replay of a restore differs, the service continues from this replica's files \
             after call {}. ",
            self.finished
        )?;
        let count = match self.later_writes {
            Some(0) => return write!(out, "No acknowledged write follows that call"),
            Some(count) => count.to_string(),
            None => "an unknown number".to_owned(),
        };
        write!(
            out,
            "That would lose the acknowledged writes that follow it ({count}), and need \
             --accept-loss\n  next: run `byz snapshot` directly before a backup, and see `byz \
             status` for the files that differ"
        )
    }
}
