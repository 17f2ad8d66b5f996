//! Starts Go and static programs through `byz-launch`, since they bypass the preloaded library.

use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

use byzantine_behavior::LibraryVersion;
use byzantine_determinism::{LauncherSupport, install_launcher, is_static, launcher_support};

/// Tells the guard and the library where the launcher is.
pub(crate) const VARIABLE: &str = "BYZANTINE_LAUNCHER";

/// The variable for the app that uses `page`.
pub(super) fn variable(page: &Path) -> (String, String) {
    (VARIABLE.to_owned(), beside(page).display().to_string())
}

/// Installs the launcher, and returns a command that runs `program`, through it if that helps. An
/// unsupported program runs directly; `byz run` has reported it once for all replicas.
pub(crate) fn command(launcher: &Path, program: &Path, library: LibraryVersion) -> Command {
    if !matches!(
        support(launcher, program, library),
        Ok(LauncherSupport::Supported)
    ) {
        return Command::new(program);
    }
    let mut command = Command::new(launcher);
    command.arg("--").arg(program);
    command
}

/// Why the launcher of the app that uses `page` cannot serve `program`, if it needs the launcher.
pub fn obstacle(page: &Path, program: &Path, library: LibraryVersion) -> Option<String> {
    match support(&beside(page), program, library) {
        Ok(LauncherSupport::NotNeeded | LauncherSupport::Supported) => None,
        Ok(LauncherSupport::Unsupported(reason)) => Some(reason),
        Err(error) => is_static(program).then(|| format!("byz-launch cannot be run: {error}")),
    }
}

fn support(
    launcher: &Path,
    program: &Path,
    library: LibraryVersion,
) -> io::Result<LauncherSupport> {
    install_launcher(launcher)?;
    launcher_support(launcher, program, library)
}

fn beside(page: &Path) -> PathBuf {
    page.with_file_name("byz-launch")
}
