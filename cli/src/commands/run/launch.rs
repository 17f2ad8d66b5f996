//! The processes of a replica, as the plan describes them.

use std::ffi::OsString;
use std::time::Duration;

use byzantine_base::config::APP_VOLUME_VARIABLE;
use byzantine_behavior::{Feature, LibraryVersion};
use byzantine_config::StateDirectory;
use byzantine_executor::OUTPUT_PIPES_VARIABLE;
use byzantine_host::app::launch::{AppLaunch, Preload, Workspace};
use byzantine_host::app::launcher;
use byzantine_host::app::output_pipe::PIPES_FILE;
use byzantine_host::app::process::Launch;
use byzantine_host::app::reader::ReaderFiles;
use byzantine_host::app::refusals::Refusals;
use byzantine_host::app::upstream_ports;
use byzantine_host::console::Label;
use byzantine_host::executable;
use byzantine_resource::{Determinism, StateType};

use super::directory::RunDirectory;
use super::plan::Plan;
use super::version::Version;
use super::{legacy, replay};
use crate::error::CliError;

const USE_HEADERS: &str = "next: read them from the request headers Byzantine-Time and \
    Byzantine-Seed (see examples/go-headers), and use --determinism own";

/// The app of a replica, or one of its readers, under its guard.
pub(super) fn app(
    version: &Version,
    port: u16,
    replica: usize,
    reader: Option<&ReaderFiles>,
) -> Result<Launch, CliError> {
    let Version { plan, run, .. } = version;
    let directory = run.replica(replica);
    let copy = run.project_copy(replica);
    let workspace = copy
        .as_ref()
        .map_or(Workspace::Legacy(&directory), Workspace::Project);
    let mut variables = upstream_ports::closed(&plan.removed_upstreams);
    variables.extend(super::variables::given(plan, replica));
    let behavior = version.library()?;
    let variables = run.wiring(plan, replica)?.variables(&variables, behavior);
    let mut launch = AppLaunch::new(&plan.command, workspace, replica, port)
        .name(format!("the app of replica {replica}"))
        .marking_output()
        .variables(&variables)
        .behavior(behavior)
        .preload(preload(plan, run, replica, behavior))
        .restart_points(plan.has_directory_state())
        .stop_grace(plan.has_directory_state().then(|| stop_grace(plan)))
        .durable(plan.service.spec.app.state.kind == StateType::Durable);
    if let Some(files) = reader {
        let name = format!("reader {} of replica {replica}", files.number());
        launch = launch.reader(files).name(name);
    }
    Ok(launch.build()?)
}

/// How long a `Directory` app has to save after SIGTERM.
pub(super) fn stop_grace(plan: &Plan) -> Duration {
    (plan.service.spec.app.state.stop_grace.as_ref())
        .and_then(byzantine_resource::DurationText::duration)
        .unwrap_or(StateDirectory::default().stop_grace)
}

/// The sidecar of a replica.
pub(super) fn sidecar(plan: &Plan, run: &RunDirectory, replica: usize) -> Launch {
    let directory = run.replica(replica);
    let mut arguments: Vec<OsString> = vec!["sidecar".into(), "--config".into()];
    arguments.push(directory.configuration().into());
    if let Some(fault) = plan.faults.get(&replica) {
        arguments.extend(["--fault".into(), fault.name().into()]);
    }
    let variables = [
        (APP_VOLUME_VARIABLE, directory.app()),
        (OUTPUT_PIPES_VARIABLE, directory.0.join(PIPES_FILE)),
    ];
    Launch {
        what: format!("the sidecar of replica {replica}"),
        label: Label::new(replica, "sidecar"),
        program: executable::path(),
        arguments,
        environment: variables
            .map(|(name, path)| (name.to_owned(), path.display().to_string()))
            .into(),
        log: directory.0.join("sidecar.log"),
        replay_label: None,
        log_only: &replay::LOG_MESSAGES,
        shared_port: None,
        refusals: Refusals::Unwatched,
        directory: directory.0,
    }
}

/// Why the app will have its own time and randomness although it should get the agreed ones.
pub(super) fn launcher_warning(version: &Version) -> Result<Option<String>, CliError> {
    let Version { plan, run, .. } = version;
    let program = plan.command.program();
    let behavior = version.library()?;
    let reason = preload(plan, run, 0, behavior).and_then(|preload| {
        if preload.behavior.has(Feature::Launcher) {
            launcher::obstacle(&preload.page, program, preload.behavior)
        } else {
            legacy::obstacle(program)
        }
    });
    Ok(reason.map(|reason| {
        format!("the app cannot get the agreed time and randomness: {reason}\n  {USE_HEADERS}")
    }))
}

fn preload(
    plan: &Plan,
    run: &RunDirectory,
    replica: usize,
    behavior: LibraryVersion,
) -> Option<Preload> {
    (plan.service.spec.app.determinism() != Determinism::Own).then(|| Preload {
        library: run.library(replica),
        page: run.replica(replica).page(),
        behavior,
    })
}
