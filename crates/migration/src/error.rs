//! Why a migration stops.

use std::io;
use std::path::{Path, PathBuf};

use byzantine_base::error::SidecarError;
use byzantine_store::keystore::KeystoreError;
use byzantine_store::ledger::LedgerError;

/// Why a migration stopped. The original data is intact in every case.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum MigrationError {
    #[error("cannot use {}: {source}\n  next: check the path, its permissions and the free disk \
             space, and run the migration again", path.display())]
    File { path: PathBuf, source: io::Error },
    #[error("a sidecar or another migration uses {}\n  next: stop all replicas of the service \
             first", path.display())]
    InUse { path: PathBuf },
    #[error("cannot read {}: {cause}\n  next: restore it from a backup", path.display())]
    Damaged { path: PathBuf, cause: String },
    #[error("the keys in {} are not those of a member of this service\n  next: restore the \
             replica's own keys", path.display())]
    ForeignKeys { path: PathBuf },
    #[error(
        "too few {what} are intact: {found}, and {needed} must be\n  next: restore the replicas \
         named above from a backup"
    )]
    TooFew {
        what: &'static str,
        found: usize,
        needed: usize,
    },
    #[error(
        "cannot recover sequence {sequence} from the journals: {cause}\n  next: start the service \
         with release ab6b100, stop it once all replicas are ready and idle, and migrate again"
    )]
    Journals { sequence: u64, cause: &'static str },
    #[error(
        "a request or response of sequence {sequence} cannot be stored in the current format\n  \
         next: keep running release ab6b100, and report this as a bug"
    )]
    Untranslatable { sequence: u64 },
    #[error("the new ledger {} does not match the original, and was discarded\n  next: check the \
             disk, and run the migration again", path.display())]
    Unverified { path: PathBuf },
    #[error("{} was migrated and has been used since\n  next: start the service; migrating it \
             again would discard the newer requests", path.display())]
    AlreadyUsed { path: PathBuf },
    #[error(
        "the offers do not match this volume: {cause}\n  next: delete all offers, and migrate \
         every volume again with the same options"
    )]
    StaleOffers { cause: &'static str },
    #[error("{0}")]
    Keystore(#[from] KeystoreError),
    #[error("{0}")]
    Ledger(#[from] LedgerError),
    #[error("{0}")]
    Sidecar(#[from] SidecarError),
}

impl MigrationError {
    pub(crate) fn file(path: &Path) -> impl FnOnce(io::Error) -> Self + use<> {
        let path = path.to_owned();
        move |source| Self::File { path, source }
    }

    pub(crate) fn damaged(path: &Path, cause: impl std::fmt::Display) -> Self {
        let (path, cause) = (path.to_owned(), cause.to_string());
        Self::Damaged { path, cause }
    }

    /// The message without its next step, for an error that the migration works around.
    pub(crate) fn cause(&self) -> String {
        let message = self.to_string();
        message.lines().next().unwrap_or_default().to_owned()
    }
}
