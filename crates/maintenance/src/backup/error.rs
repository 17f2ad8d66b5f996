//! Why a backup cannot be taken or used.

use std::io;
use std::path::{Path, PathBuf};

use byzantine_base::error::{LedgerError, SidecarError, SnapshotError};

use super::age::AgeError;

/// Why a backup cannot be taken or used.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages say it")]
pub enum BackupError {
    #[error("{0}\n  next: {next}", next = .0.next_step())]
    Age(#[from] AgeError),
    #[error(
        "the decrypted file is not an online backup of this release\n  next: check that it is the \
         right file, and use the release of byz that made it"
    )]
    Format,
    #[error(
        "it is a backup of {found}, and the policy is of {trusted}\n  next: give that service's \
         policy, of the backup's epoch or an earlier one"
    )]
    Foreign { found: String, trusted: String },
    #[error(
        "the backup is invalid: {0}\n  next: use another backup; this one was forged, or its \
         replica was faulty"
    )]
    Invalid(String),
    #[error("{why}\n  next: {next}")]
    Refused { why: String, next: &'static str },
    #[error("cannot use {}: {source}\n  next: check the path, its permissions and the free disk space", .path.display())]
    File { path: PathBuf, source: io::Error },
    #[error("cannot transfer the backup: {0}\n  next: try again")]
    Stream(io::Error),
    #[error(transparent)]
    Ledger(#[from] LedgerError),
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    #[error(transparent)]
    Sidecar(#[from] SidecarError),
}

impl From<io::Error> for BackupError {
    fn from(error: io::Error) -> Self {
        error.downcast().map_or_else(Self::Stream, Self::Age)
    }
}

pub(super) fn invalid(why: impl Into<String>) -> BackupError {
    BackupError::Invalid(why.into())
}

pub(super) fn refused(why: impl Into<String>, next: &'static str) -> BackupError {
    let why = why.into();
    BackupError::Refused { why, next }
}

/// For `map_err` after a file operation.
pub(super) fn failed(path: &Path) -> impl Fn(io::Error) -> BackupError {
    move |source| BackupError::File {
        path: path.to_owned(),
        source,
    }
}
