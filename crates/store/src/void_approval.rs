//! The call that this replica's administrator has agreed to give up.
//!
//! It is a file in the data directory, because the admin port is open to everyone.

use std::io;
use std::path::{Path, PathBuf};

use byzantine_recovery::Position;

const FILE: &str = "void-approved";

/// The approval of one replica.
#[derive(Debug, Clone)]
pub struct VoidApproval {
    file: PathBuf,
}

impl VoidApproval {
    /// The approval of the sidecar with this data directory.
    pub fn of(data: &Path) -> Self {
        Self {
            file: data.join(FILE),
        }
    }

    /// Approves a call in place of any other. It counts only while a replay has stopped there.
    pub fn give(&self, call: Position) -> io::Result<()> {
        byzantine_files::write_atomically(&self.file, format!("{call}\n").as_bytes())
    }

    /// A file that cannot be read approves nothing.
    pub fn call(&self) -> Option<Position> {
        std::fs::read_to_string(&self.file).ok()?.parse().ok()
    }

    /// Removes the approval. Succeeds also if none was given.
    pub fn withdraw(&self) -> io::Result<()> {
        byzantine_files::ignore_missing(std::fs::remove_file(&self.file))
    }
}
