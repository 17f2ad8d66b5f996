//! The two processes of a replica, as the plan describes them.

use std::ffi::OsString;
use std::path::Path;

use byzantine_resource::Determinism;
use byzantine_sidecar::config::{APP_VOLUME_VARIABLE, Behavior};

use super::directory::RunDirectory;
use super::plan::Plan;
use super::{creation, legacy, replay};
use crate::app::command::Values;
use crate::app::control::Control;
use crate::app::launch::{OWN_VARIABLES, guarded, guarded_in, provided};
use crate::app::launcher;
use crate::app::process::Launch;
use crate::console::Label;
use crate::error::CliError;
use crate::executable;

const USE_HEADERS: &str = "next: read them from the request headers Byzantine-Time and \
    Byzantine-Seed (see examples/go-headers), and use --determinism own";

/// The app of a replica, under its guard.
pub(super) fn app(
    plan: &Plan,
    run: &RunDirectory,
    port: u16,
    replica: usize,
) -> Result<Launch, CliError> {
    let directory = run.replica(replica);
    let data = directory.app();
    let values = Values {
        port,
        replica,
        data: &data,
    };
    let mut given = variables(plan, replica);
    let mut provided = match plan.service.spec.app.determinism() {
        Determinism::Own => Vec::new(),
        Determinism::Provided => provided(&run.library(replica), &directory.page(), &given),
    };
    if uses_launcher(plan)? {
        provided.push(launcher::variable(&directory.page()));
    }
    let mut launch = match run.project_copy(replica) {
        None => guarded(&plan.command, &values, &directory.0, &provided)?,
        Some(view) => {
            for (_, value) in &mut given {
                *value = view.translate(value);
            }
            guarded_in(&view, &plan.command, &values, &provided)?
        }
    };
    if plan.has_directory_state() {
        let mut lock = Control::of(&directory).lock().as_os_str().to_owned();
        if let Some(view) = run.project_copy(replica) {
            lock = view.translate_path(Path::new(&lock));
        }
        launch.arguments.splice(1..1, ["--lock".into(), lock]);
    }
    launch.what = format!("the app of replica {replica}");
    // Later variables win: the manifest's over inherited ones, and ours over the manifest's.
    let ours = launch.environment.len() - OWN_VARIABLES;
    launch.environment.splice(ours..ours, given);
    Ok(launch)
}

/// The sidecar of a replica.
pub(super) fn sidecar(plan: &Plan, run: &RunDirectory, replica: usize) -> Launch {
    let directory = run.replica(replica);
    let mut arguments: Vec<OsString> = vec!["sidecar".into(), "--config".into()];
    arguments.push(directory.configuration().into());
    if let Some(fault) = plan.faults.get(&replica) {
        arguments.extend(["--fault".into(), fault.name().into()]);
    }
    Launch {
        what: format!("the sidecar of replica {replica}"),
        label: Label::new(replica, "sidecar"),
        program: executable::path(),
        arguments,
        environment: vec![(
            APP_VOLUME_VARIABLE.to_owned(),
            directory.app().display().to_string(),
        )],
        log: directory.0.join("sidecar.log"),
        log_only: &replay::LOG_MESSAGES,
        directory: directory.0,
    }
}

/// Why the app will have its own time and randomness although it should get the agreed ones.
pub(super) fn launcher_warning(
    plan: &Plan,
    run: &RunDirectory,
) -> Result<Option<String>, CliError> {
    let program = plan.command.program();
    let reason = if uses_launcher(plan)? {
        launcher::obstacle(&run.replica(0).page(), program)
    } else {
        let is_provided = plan.service.spec.app.determinism() == Determinism::Provided;
        legacy::obstacle(program).filter(|_| is_provided)
    };
    Ok(reason.map(|reason| {
        format!("the app cannot get the agreed time and randomness: {reason}\n  {USE_HEADERS}")
    }))
}

/// Whether the service's apps use the launcher. Those of behavior version 1 ran without it, and must
/// replay as they ran.
pub(super) fn uses_launcher(plan: &Plan) -> Result<bool, CliError> {
    Ok(plan.service.spec.app.determinism() == Determinism::Provided
        && creation::behavior(&plan.directory)? != Some(Behavior::V1))
}

/// The manifest's variables, with the replica's own instead where it has some.
fn variables(plan: &Plan, replica: usize) -> Vec<(String, String)> {
    let spec = &plan.service.spec;
    let own = spec
        .overrides
        .iter()
        .find(|one| usize::try_from(one.ordinal) == Ok(replica));
    let own = own.into_iter().flat_map(|one| &one.env);
    let all = spec.app.env.iter().chain(own);
    all.filter_map(|variable| Some((variable.name.clone(), variable.value.clone()?)))
        .collect()
}
