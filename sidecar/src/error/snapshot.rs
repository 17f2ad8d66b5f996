//! Errors in storing and reading snapshots.

use std::io;
use std::path::PathBuf;

/// Why a snapshot cannot be kept or used.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
#[allow(missing_docs, reason = "the messages say it")]
pub enum SnapshotError {
    #[error("cannot use {}: {source}; repair the disk or make room", path.display())]
    File { path: PathBuf, source: io::Error },
    #[error(
        "the app's snapshot has more than {limit} bytes; make it smaller, or take snapshotPath out \
         of the manifest: bodies are then kept for ever, and apps are rebuilt by replay"
    )]
    TooLarge { limit: u64 },
    #[error("{} is damaged; it is not used any more, and another one is taken", path.display())]
    Damaged { path: PathBuf },
}
