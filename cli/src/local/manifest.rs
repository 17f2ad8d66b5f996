//! Reads a service's manifest for the commands that run its app on this machine.

use std::path::Path;

use byzantine_cli_base::{files, output};
use byzantine_resource::{ByzantineService, Problem, ResourceError, decode};

use crate::error::CliError;

/// The service in `file`, for a command that works with an existing one; `name` selects one of
/// several.
pub(crate) fn read(file: &Path, name: Option<&str>) -> Result<ByzantineService, CliError> {
    let (service, forms) = read_with_earlier_forms(file, name)?;
    report_earlier_forms(file, forms, true)?;
    Ok(service)
}

/// The service in `file`, and what the caller must pass to [`report_earlier_forms`].
pub(crate) fn read_with_earlier_forms(
    file: &Path,
    name: Option<&str>,
) -> Result<(ByzantineService, Vec<Problem>), CliError> {
    let service = decode(&files::read(file)?).and_then(|text| {
        let service = byzantine_resource::read_existing(&text, name);
        service.map_err(|error| with_lines(error, &text, name))
    });
    service.map_err(|source| invalid(file, source))
}

/// Names the fields to use: in a warning if the service exists, and otherwise in a refusal.
pub(crate) fn report_earlier_forms(
    file: &Path,
    problems: Vec<Problem>,
    exists: bool,
) -> Result<(), CliError> {
    if exists || problems.is_empty() {
        problems.iter().for_each(output::warn);
        return Ok(());
    }
    Err(invalid(file, ResourceError::Invalid { problems }))
}

fn invalid(file: &Path, source: ResourceError) -> CliError {
    CliError::Manifest {
        path: file.to_owned(),
        source: Box::new(source),
    }
}

/// Adds to each broken rule the line that `byz check` shows for it.
fn with_lines(mut error: ResourceError, text: &str, name: Option<&str>) -> ResourceError {
    if let ResourceError::Invalid { problems } = &mut error {
        let mut findings = byzantine_resource::check(text).findings;
        findings.retain(|it| name.is_none() || it.service.as_deref() == name);
        for problem in problems {
            if let Some(finding) = findings.iter().find(|it| it.path == problem.path) {
                problem.path = format!("{} (line {})", problem.path, finding.line);
            }
        }
    }
    error
}

/// `spec.app.local.command` of the manifest in `file`.
pub(crate) fn local_command(
    service: &ByzantineService,
    file: &Path,
) -> Result<Vec<String>, CliError> {
    let command = &service.spec.app.local.command;
    if command.is_empty() {
        return Err(CliError::Usage {
            problem: format!("{} has no command to run locally", file.display()),
            next: "put the command after --, or in spec.app.local.command",
        });
    }
    Ok(command.clone())
}
