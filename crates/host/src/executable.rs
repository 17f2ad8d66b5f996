//! Where this program is. It runs itself as the guard and as the sidecar.

use std::path::{Path, PathBuf};

/// The path of `byz`.
pub fn path() -> PathBuf {
    std::env::current_exe().unwrap_or_else(|_| "byz".into())
}

/// The directory of `byz`, in which an app's program is looked up first.
pub fn directory() -> PathBuf {
    let program = std::env::current_exe().unwrap_or_default();
    program.parent().unwrap_or(Path::new(".")).to_owned()
}
