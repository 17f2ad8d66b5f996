//! The launcher `byz-launch`, a static program that starts and supervises apps.

use std::io;
use std::path::Path;

use crate::library::install_executable;

const LAUNCHER: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/byz-launch"));

/// Writes the launcher to `path`, unless it is already there.
///
/// # Errors
/// The file cannot be written.
pub fn install_launcher(path: &Path) -> io::Result<()> {
    install_executable(path, LAUNCHER)
}
