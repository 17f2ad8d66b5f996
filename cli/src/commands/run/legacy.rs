//! Services of behavior version 1, which run as the release that created them ran them.

use std::path::Path;

use byzantine_cli_base::output;
use byzantine_determinism::is_static;
use byzantine_host::project::ProjectArguments;

use crate::error::CliError;

/// Refuses the options that need a project, and says that the service runs without one.
pub(super) fn run_without_project(
    project: &ProjectArguments,
    directory: &Path,
) -> Result<(), CliError> {
    if let Some((option, given)) = project.first_given() {
        return Err(CliError::Option {
            option,
            given: given.display().to_string(),
            why: format!("{} was created by an earlier release", directory.display()),
            next: "remove the option, or create a new service with --data DIR".to_owned(),
        });
    }
    output::note(format_args!(
        "{} was created by an earlier release and runs as before: each app starts in its own \
         directory, which is never reset, without a view of the project",
        directory.display()
    ));
    Ok(())
}

/// Why `program` cannot get the agreed time and randomness without the launcher.
pub(super) fn obstacle(program: &Path) -> Option<String> {
    let reason = "it is a static binary, and the service has behavior version 1";
    is_static(program).then(|| reason.to_owned())
}
