//! Errors in reading and writing keys.

use std::io;
use std::path::PathBuf;

/// Why keys cannot be made or used.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages say it")]
pub enum KeystoreError {
    #[error("cannot read the key {}: {source}; correct `keys`, or restore the key from a \
             copy, since a member's key cannot be regenerated. `byz keygen` creates keys for \
             a new replica",
        path.display())]
    Unreadable { path: PathBuf, source: io::Error },
    #[error("the key {} has mode {mode:04o}, so other users may have read it; if none did, \
             run `chmod 0400` on it, otherwise replace the replica", path.display())]
    Exposed { path: PathBuf, mode: u32 },
    #[error("the key {} is not the base64 of 32 bytes; restore it from a copy, since it \
             cannot be regenerated", path.display())]
    Malformed { path: PathBuf },
    #[error("cannot write the key {}: {source}; existing keys are never overwritten, so choose \
        an empty directory", path.display())]
    Unwritable { path: PathBuf, source: io::Error },
    #[error("the system provided no random bytes: {source}; generate the keys on another host")]
    Randomness { source: getrandom::Error },
}
