//! Errors in reading and writing keys.

use std::io;
use std::path::PathBuf;

/// Why keys cannot be made or used.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
#[allow(missing_docs, reason = "the messages say it")]
pub enum KeystoreError {
    #[error("cannot read the key {}: {source}; correct `keys`, or restore it from a copy: a key \
        that a membership names cannot be made again. `byz keygen` makes those of a new replica",
        path.display())]
    Unreadable { path: PathBuf, source: io::Error },
    #[error("the key {} has mode {mode:04o}: others may have read it; if nobody did, \
        `chmod 0400` it, else make the replica a new member", path.display())]
    Exposed { path: PathBuf, mode: u32 },
    #[error("the key {} is not the base64 of 32 bytes; restore it from a copy: it cannot be \
        made again", path.display())]
    Malformed { path: PathBuf },
    #[error("cannot write the key {}: {source}; existing keys are never overwritten, so choose \
        an empty directory", path.display())]
    Unwritable { path: PathBuf, source: io::Error },
    #[error("the system gave no random bytes: {source}; this host cannot make keys")]
    Randomness { source: getrandom::Error },
}
