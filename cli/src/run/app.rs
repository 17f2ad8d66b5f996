//! How a replica's two processes are started.

use std::ffi::OsString;
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use byzantine_resource::Determinism;
use byzantine_sidecar::config::APP_VOLUME_VARIABLE;

use super::child::Launch;
use super::command::{Template, Values};
use super::console::Label;
use super::control::Control;
use super::directory::RunDirectory;
use super::launcher;
use super::plan::Plan;
use super::view::View;
use super::write_log;
use crate::error::CliError;
use crate::files;

/// Where an app's temporary files are, beside its page.
pub(crate) const TEMPORARY: &str = "tmp";

/// `PORT` and `BYZANTINE_REPLICA`, which end every app's environment.
pub(super) const OWN_VARIABLES: usize = 2;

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
    if launcher::is_enabled(plan)? {
        provided.push(launcher::variable(&directory.page()));
    }
    let mut launch = match run.view(replica) {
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
        if let Some(view) = run.view(replica) {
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

/// The variables by which an unmodified app sees the agreed time and randomness. Those that its
/// user has `given` stay as they are.
pub(crate) fn provided(
    library: &Path,
    page: &Path,
    given: &[(String, String)],
) -> Vec<(String, String)> {
    let is_preload = |name: &str| name == "LD_PRELOAD";
    let preload = given.iter().find(|(name, _)| is_preload(name));
    let inherited = std::env::var("LD_PRELOAD").ok();
    let preload = preload.map(|(_, value)| value.clone()).or(inherited);
    let mut all = byzantine_determinism::environment(library, page, preload.as_deref());
    // Random names of files are now alike, and must not meet in one directory.
    let temporary = page.with_file_name(TEMPORARY);
    all.push(("TMPDIR", temporary.display().to_string()));
    let is_free = |name: &str| is_preload(name) || given.iter().all(|(own, _)| own != name);
    let free = all.into_iter().filter(|(name, _)| is_free(name));
    free.map(|(name, value)| (name.to_owned(), value)).collect()
}

/// An app under its guard; process id and log are kept in `directory`. The guard itself does not
/// get the `provided` variables.
pub(super) fn guarded(
    command: &Template,
    values: &Values<'_>,
    directory: &Path,
    provided: &[(String, String)],
) -> Result<Launch, CliError> {
    let mut arguments: Vec<OsString> = vec!["guard".into(), "--pid-file".into()];
    arguments.push(directory.join("app.pid").into());
    for (name, value) in provided {
        arguments.extend(["--variable".into(), format!("{name}={value}").into()]);
    }
    arguments.push("--".into());
    arguments.push(command.program().into());
    arguments.extend(command.arguments(values)?.into_iter().map(OsString::from));
    Ok(Launch {
        what: "the app".to_owned(),
        label: Label::new(values.replica, "app"),
        program: this_program(),
        arguments,
        environment: vec![
            ("PORT".to_owned(), values.port.to_string()),
            ("BYZANTINE_REPLICA".to_owned(), values.replica.to_string()),
        ],
        directory: values.data.to_owned(),
        log: directory.join("app.log"),
    })
}

/// [`guarded`] for an app that runs in a view.
pub(super) fn guarded_in(
    view: &View,
    command: &Template,
    values: &Values<'_>,
    provided: &[(String, String)],
) -> Result<Launch, CliError> {
    let mut provided = provided.to_vec();
    provided.push(write_log::create(view.directory())?);
    let mut launch = guarded(command, values, view.directory(), &provided)?;
    for argument in &mut launch.arguments {
        *argument = view.translate_path(Path::new(argument));
    }
    let mounts = view.mounts().map(|mounts| mounts.arguments());
    let mounts = mounts.into_iter().flatten().map(OsString::from);
    launch.arguments.splice(1..1, mounts);
    launch.environment.splice(..0, view.environment());
    launch.directory = view.working_directory();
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
        program: this_program(),
        arguments,
        environment: vec![(
            APP_VOLUME_VARIABLE.to_owned(),
            directory.app().display().to_string(),
        )],
        log: directory.0.join("sidecar.log"),
        directory: directory.0,
    }
}

/// Tells the sidecar that the next app process is another one than the last, and lets that find no
/// temporary files: it will choose the same names for its own.
pub(super) fn renew_instance(instance: &Path) -> Result<(), CliError> {
    let temporary = instance.with_file_name(TEMPORARY);
    // The first has none to remove; what cannot be removed cannot be made anew either.
    let _ = std::fs::remove_dir_all(&temporary);
    let made = std::fs::create_dir(&temporary);
    made.map_err(|source| CliError::Write {
        path: temporary,
        source,
    })?;
    let since = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap_or_default();
    let text = format!("{}-{}\n", std::process::id(), since.as_nanos());
    files::write_atomically(instance, text.as_bytes())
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

/// `byz` itself, even if its file was replaced since.
pub(super) fn this_program() -> std::path::PathBuf {
    std::env::current_exe().unwrap_or_else(|_| "byz".into())
}
