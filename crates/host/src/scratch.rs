//! Temporary directories that may hold an app's files.

use std::path::Path;
use std::time::Duration;

use byzantine_cli_base::files::{self, FileError, write_error};
use byzantine_cli_base::output;
use tempfile::TempDir;

/// How often a removal is repeated, and the pause before each repetition.
const RETRIES: usize = 20;
const PAUSE: Duration = Duration::from_millis(50);

/// Is removed when it is dropped, even with read-only directories in it, unlike a `TempDir`.
pub struct Scratch(TempDir);

impl Scratch {
    /// Takes over `directory`, which is removed when the returned value is dropped.
    pub const fn new(directory: TempDir) -> Self {
        Self(directory)
    }

    /// Creates one in the system's directory for temporary files.
    pub fn create() -> Result<Self, FileError> {
        let created = tempfile::tempdir().map_err(write_error(&std::env::temp_dir()))?;
        Ok(Self(created))
    }

    /// Where the directory is, for as long as this value lives.
    pub fn path(&self) -> &Path {
        self.0.path()
    }
}

impl Drop for Scratch {
    /// A process that was just killed, or a cancelled task, can still finish creating a file.
    fn drop(&mut self) {
        for _ in 0..RETRIES {
            if files::remove_all(self.path()).is_ok() {
                return;
            }
            std::thread::sleep(PAUSE);
        }
        files::remove_all(self.path()).unwrap_or_else(output::warn);
    }
}
