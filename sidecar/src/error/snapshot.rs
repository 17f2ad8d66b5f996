//! Errors in storing and reading snapshots.

use std::io;
use std::path::PathBuf;

/// Why a snapshot cannot be kept or used.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
#[allow(missing_docs, reason = "the messages say it")]
pub enum SnapshotError {
    #[error("cannot use {}: {source}; repair the disk or free space", path.display())]
    File { path: PathBuf, source: io::Error },
    #[error(
        "the app's snapshot has more than {limit} bytes; make it smaller, or remove \
         snapshotPath from the manifest: bodies are then never pruned, and apps are rebuilt \
         by replay"
    )]
    TooLarge { limit: u64 },
    #[error("{} is corrupt; it is discarded, and another snapshot is used", path.display())]
    Damaged { path: PathBuf },
}
