//! Copies a whole directory between pods: the data of an adopted Deployment to the replicas, and
//! their final snapshot back.
//!
//! A copy is described by a snapshot [listing](super::Listing), so it has the same limits and checks.
//! The receiver verifies every chunk against the listing, and the listing against a known digest or
//! against other sources.

mod receive;
mod replace;
mod seed;
mod source;
#[cfg(test)]
mod tests;
mod wire;

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;

use byzantine_base::error::SnapshotError;
pub use replace::{Replacement, check_replaceable};
pub use seed::Seed;
pub use source::Source;
pub use wire::{Remote, Token, serve};

/// Why a copy failed.
#[derive(Debug, thiserror::Error)]
pub enum CopyError {
    /// Reading or writing files on this side failed.
    #[error("{}", describe(.0))]
    Local(#[from] SnapshotError),
    /// The transfer from the other pod failed.
    #[error("cannot copy from {address}: {source}")]
    Remote {
        /// Where the other pod was expected to serve the files.
        address: SocketAddr,
        /// The failure of the connection or of the transfer.
        source: io::Error,
    },
    /// The snapshot to copy is not stored at this replica.
    #[error("this replica does not have the snapshot that is to be copied")]
    NoSnapshot,
    /// The current user lacks write permission in the destination.
    #[error("this user cannot write to {path:?}, so the data could not be copied back")]
    ReadOnly {
        /// The path that cannot be written.
        path: PathBuf,
    },
}

/// The advice of a [`SnapshotError`] is about a replica's own disk.
fn describe(error: &SnapshotError) -> String {
    match error {
        SnapshotError::File { path, source } => format!("cannot use {}: {source}", path.display()),
        SnapshotError::Limit { path, limit } => format!("{} {limit}", path.display()),
        other => other.to_string(),
    }
}
