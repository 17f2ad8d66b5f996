//! Services that earlier releases created: those of behavior version 1, which run as they always
//! have, and those whose options were not recorded.

use std::path::Path;

use byzantine_determinism::is_static;
use byzantine_resource::{Application, Determinism, Http, Replay, State};
use clap::ValueEnum as _;

use super::options::{
    DEFAULT_PORT, LOCAL_IMAGE, RecordedOptions, ReplayOption, ServiceOptions, name_of,
};
use crate::app::options::{DeterminismOption, StateOption};
use crate::data::ServiceRecord;
use crate::error::CliError;
use crate::output;
use crate::project::ProjectArguments;
use crate::versions::Description;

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

/// The options that led to the settings in `directory`, if that service has no manifest.
pub(super) fn options(directory: &Path, serving: Option<Description>) -> Option<RecordedOptions> {
    let record = ServiceRecord::read(directory).ok()?;
    let size = record.requested_size.unwrap_or(record.identity.size());
    let identity = record.identity;
    let http: Http = serde_json::from_str(&identity.http).ok()?;
    let state = StateOption::from_str(&identity.state, true).ok()?;
    // The first start after a migration chooses the determinism.
    let is_decided = serving.is_some() || !directory.join(byzantine_migration::KEPT).exists();
    let determinism = match identity.determinism {
        same if same == state.default_determinism() || !is_decided => None,
        Determinism::Own => Some(DeterminismOption::Own),
        Determinism::Provided => Some(DeterminismOption::Provided),
    };
    let in_copy = serving.as_ref().is_some_and(|it| it.in_copy);
    let app = serving.map_or_else(|| Application::new(LOCAL_IMAGE), |it| it.app);
    let usual_name = name_of(identity.command.first()?);
    let service = ServiceOptions {
        name: Some(identity.name).filter(|it| *it != usual_name),
        replicas: u32::try_from(size.replicas)
            .ok()
            .filter(|_| size.replicas != 3 * size.faults + 1),
        faults: u32::try_from(size.faults).ok().filter(|it| *it != 1),
        port: Some(record.port).filter(|it| *it != DEFAULT_PORT),
        state: Some(state).filter(|it| *it != StateOption::Memory),
        restart_every: identity
            .restart_every
            .filter(|it| *it != State::DEFAULT_RESTART_EVERY),
        state_exclude: app.state.exclude,
        determinism,
        applied_path: app.state.applied_path,
        health_path: app.health_path,
        read_only_paths: app.read_only_paths,
        tentative_execution: app.tentative_execution,
        replay: app.state.replay.map(|replay| match replay {
            Replay::Strict => ReplayOption::Strict,
            Replay::Report => ReplayOption::Report,
        }),
        hosts: http.hosts,
        client_signatures: http.client_signatures,
        public_ledger: http.public_ledger,
        ..ServiceOptions::default()
    };
    (app.image == LOCAL_IMAGE).then(|| RecordedOptions {
        service,
        in_copy,
        command: identity.command,
        ..RecordedOptions::default()
    })
}
