//! Errors in storing and reading snapshots.

use std::io;
use std::path::PathBuf;

/// Why a snapshot cannot be kept or used.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages say it")]
pub enum SnapshotError {
    #[error("cannot use {}: {source}; repair the disk or free space", path.display())]
    File { path: PathBuf, source: io::Error },
    #[error(
        "cannot read the record {}: {source}; without it, the last copy of the app's files could be \
         deleted. Check its permissions and the disk. If it stays unreadable, back up the \
         replica's data, and then delete the record",
        path.display()
    )]
    Record { path: PathBuf, source: io::Error },
    #[error(
        "the app's snapshot has more than {limit} bytes; make it smaller, or remove \
         snapshotPath from the manifest: bodies are then never pruned, and apps are rebuilt \
         by replay"
    )]
    TooLarge { limit: u64 },
    #[error("{} is corrupt; it is discarded, and another snapshot is used", path.display())]
    Damaged { path: PathBuf },
    #[error("cannot take a snapshot: {path:?} {limit}; delete files, or add them to state.exclude")]
    Limit { path: PathBuf, limit: String },
    #[error(
        "{path:?} changed while the app was stopped; only the app may write to its state directory"
    )]
    Changing { path: PathBuf },
    #[error("the listing of a snapshot is refused: {problem}")]
    Listing { problem: String },
    #[error(
        "a snapshot has files for the directory {name:?}, which is not configured; start the \
         replica with the directories that the service was created with"
    )]
    UnknownRoot { name: String },
    #[error(
        "state.exclude or directory.logs has the invalid pattern {pattern:?}: {problem}; write a \
         pattern such as \"*.pid\" or \"cache/**\""
    )]
    Exclude {
        pattern: String,
        problem: &'static str,
    },
    #[error(
        "{} is inside the app's state directory {}, where a restore would remove it; move one of \
         them", inner.display(), root.display()
    )]
    Nested { root: PathBuf, inner: PathBuf },
    #[error(
        "{from:?} is not part of the app's first state, and cannot be moved to {to:?}: {source}; \
         free space there, or move it away yourself"
    )]
    Displace {
        from: PathBuf,
        to: PathBuf,
        source: io::Error,
    },
}
