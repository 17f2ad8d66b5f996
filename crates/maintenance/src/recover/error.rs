//! Why a step of a recovery is refused, or fails.

use std::io;
use std::path::{Path, PathBuf};

use byzantine_base::error::{KeystoreError, LedgerError, SidecarError, SnapshotError};

/// Why a step of a recovery is refused, or fails. No survivor's data is lost in either case.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages say it")]
pub enum RecoveryError {
    #[error("{why}\n  next: {next}")]
    Refused { why: String, next: &'static str },
    #[error(
        "cannot use {}: {source}\n  next: check the disk, which needs room for two more copies \
         of the ledger, and repeat the command",
        path.display()
    )]
    File { path: PathBuf, source: io::Error },
    #[error(transparent)]
    Sidecar(#[from] SidecarError),
    #[error(transparent)]
    Keystore(#[from] KeystoreError),
    #[error(transparent)]
    Ledger(#[from] LedgerError),
    #[error(transparent)]
    Snapshots(#[from] SnapshotError),
}

/// The next step where one survivor is in the way.
pub(super) const LEAVE_OUT: &str = "if that survivor is faulty or outdated, move its directories \
     away and begin again; what only it has is then lost";

pub(super) fn refused(why: impl Into<String>, next: &'static str) -> RecoveryError {
    let why = why.into();
    RecoveryError::Refused { why, next }
}

/// For `map_err` after a file operation.
pub(super) fn failed(path: &Path) -> impl FnOnce(io::Error) -> RecoveryError {
    move |source| {
        let path = path.to_owned();
        RecoveryError::File { path, source }
    }
}
