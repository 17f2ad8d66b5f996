//! Temporary directories that may hold an app's files.

use std::path::Path;

use tempfile::TempDir;

use crate::{files, output};

/// Is removed when it is dropped, even with read-only directories in it, unlike a `TempDir`.
pub(crate) struct Scratch(TempDir);

impl Scratch {
    pub(crate) const fn new(directory: TempDir) -> Self {
        Self(directory)
    }

    pub(crate) fn path(&self) -> &Path {
        self.0.path()
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        files::remove_all(self.path()).unwrap_or_else(output::warn);
    }
}
