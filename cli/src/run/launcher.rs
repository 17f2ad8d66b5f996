//! Starts Go and static programs through `byz-launch`, since they bypass the preloaded library.

use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

use byzantine_determinism::{LauncherSupport, install_launcher, is_static, launcher_support};
use byzantine_resource::Determinism;
use byzantine_sidecar::config::Behavior;

use super::creation;
use super::directory::RunDirectory;
use super::plan::Plan;
use crate::error::CliError;

/// Tells the guard and the library where the launcher is.
pub(super) const VARIABLE: &str = "BYZANTINE_LAUNCHER";

const USE_HEADERS: &str = "next: read them from the request headers Byzantine-Time and \
    Byzantine-Seed (see examples/go-headers), and use --determinism own";

/// The variable for the app that uses `page`.
pub(crate) fn variable(page: &Path) -> (String, String) {
    (VARIABLE.to_owned(), beside(page).display().to_string())
}

/// Whether the service's apps use the launcher. Those of behavior version 1 ran without it, and must
/// replay as they ran.
pub(super) fn is_enabled(plan: &Plan) -> Result<bool, CliError> {
    Ok(plan.service.spec.app.determinism() == Determinism::Provided
        && creation::behavior(&plan.directory)? != Some(Behavior::V1))
}

/// Installs the launcher, and returns a command that runs `program`, through it if that helps. An
/// unsupported program runs directly; [`warning`] has reported it once for all replicas.
pub(super) fn command(launcher: &Path, program: &Path) -> Command {
    if !matches!(support(launcher, program), Ok(LauncherSupport::Supported)) {
        return Command::new(program);
    }
    let mut command = Command::new(launcher);
    command.arg("--").arg(program);
    command
}

/// Why the app will have its own time and randomness although it should get the agreed ones.
pub(super) fn warning(plan: &Plan, run: &RunDirectory) -> Result<Option<String>, CliError> {
    let program = plan.command.program();
    let reason = if is_enabled(plan)? {
        obstacle(&run.replica(0).page(), program)
    } else {
        let is_provided = plan.service.spec.app.determinism() == Determinism::Provided;
        let reason = "it is a static binary, and the service has behavior version 1";
        (is_provided && is_static(program)).then(|| reason.to_owned())
    };
    Ok(reason.map(|reason| {
        format!("the app cannot get the agreed time and randomness: {reason}\n  {USE_HEADERS}")
    }))
}

/// Why the launcher of the app that uses `page` cannot serve `program`, if it needs the launcher.
pub(crate) fn obstacle(page: &Path, program: &Path) -> Option<String> {
    match support(&beside(page), program) {
        Ok(LauncherSupport::NotNeeded | LauncherSupport::Supported) => None,
        Ok(LauncherSupport::Unsupported(reason)) => Some(reason),
        Err(error) => is_static(program).then(|| format!("byz-launch cannot be run: {error}")),
    }
}

fn support(launcher: &Path, program: &Path) -> io::Result<LauncherSupport> {
    install_launcher(launcher)?;
    launcher_support(launcher, program)
}

fn beside(page: &Path) -> PathBuf {
    page.with_file_name("byz-launch")
}
