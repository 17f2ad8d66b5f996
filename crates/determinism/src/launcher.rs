//! The launcher `byz-launch`, a static program that starts and supervises apps.

use std::io;
use std::path::Path;
use std::process::Command;

use crate::Behavior;
use crate::library::install_executable;

const LAUNCHER: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/byz-launch"));

/// Writes the launcher to `path`, unless it is already there.
///
/// # Errors
/// The file cannot be written.
pub fn install_launcher(path: &Path) -> io::Result<()> {
    install_executable(path, LAUNCHER)
}

/// What the launcher can do for a program on this machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LauncherSupport {
    /// The program is neither written in Go nor linked statically, so the library is enough.
    NotNeeded,
    /// The launcher gives it the agreed time and randomness.
    Supported,
    /// The launcher cannot, for this reason.
    Unsupported(String),
}

/// Asks the installed launcher about a program under a behavior version, without running that program.
///
/// # Errors
/// The launcher cannot be executed, or fails.
pub fn launcher_support(
    launcher: &Path,
    program: &Path,
    behavior: Behavior,
) -> io::Result<LauncherSupport> {
    let output = Command::new(launcher)
        .arg("--check")
        .arg(program)
        .arg(behavior.number().to_string())
        .output()?;
    match output.status.code() {
        Some(0) => Ok(LauncherSupport::Supported),
        Some(3) => Ok(LauncherSupport::NotNeeded),
        Some(4) => Ok(LauncherSupport::Unsupported(
            String::from_utf8_lossy(&output.stdout).into_owned(),
        )),
        _ => Err(io::Error::other(format!("it ended with {}", output.status))),
    }
}
