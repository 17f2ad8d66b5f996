//! Reads a service's manifest for the commands that run its app on this machine.

use std::path::Path;

use byzantine_resource::{ByzantineService, ResourceError, decode, read_named};

use crate::error::CliError;
use crate::files;

/// The service in `file`; `name` selects one of several.
pub(crate) fn read(file: &Path, name: Option<&str>) -> Result<ByzantineService, CliError> {
    let service = decode(&files::read(file)?).and_then(|text| {
        let service = match name {
            Some(name) => read_named(&text, name),
            None => byzantine_resource::read(&text),
        };
        service.map_err(|error| with_lines(error, &text, name))
    });
    service.map_err(|source| CliError::Manifest {
        path: file.to_owned(),
        source: Box::new(source),
    })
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
    let command = service.view().app.local.command;
    if !command.is_empty() {
        return Ok(command);
    }
    let unsplit = service.local_command();
    Err(match unsplit.filter(|it| shlex::split(it).is_none()) {
        Some(command) => CliError::Usage {
            problem: format!("the command `{command}` has an unclosed quote"),
            next: "close it",
        },
        None => CliError::Usage {
            problem: format!("{} has no command to run locally", file.display()),
            next: "put the command after --, or in spec.app.local.command",
        },
    })
}
