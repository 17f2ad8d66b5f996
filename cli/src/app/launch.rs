//! How an app is started.

use std::ffi::OsString;
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use super::AppError;
use super::command::{Template, Values};
use super::process::Launch;
use super::write_log;
use crate::console::Label;
use crate::executable;
use crate::files;
use crate::files::FileError;
use crate::project::ProjectCopy;

/// Where an app's temporary files are, beside its page.
pub(crate) const TEMPORARY: &str = "tmp";

/// `PORT` and `BYZANTINE_REPLICA`, which end every app's environment.
pub(crate) const OWN_VARIABLES: usize = 2;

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
pub(crate) fn guarded(
    command: &Template,
    values: &Values<'_>,
    directory: &Path,
    provided: &[(String, String)],
) -> Result<Launch, AppError> {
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
        program: executable::path(),
        arguments,
        environment: vec![
            ("PORT".to_owned(), values.port.to_string()),
            ("BYZANTINE_REPLICA".to_owned(), values.replica.to_string()),
        ],
        directory: values.data.to_owned(),
        log: directory.join("app.log"),
        log_only: &[],
    })
}

/// [`guarded`] for an app that runs in a view.
pub(crate) fn guarded_in(
    view: &ProjectCopy,
    command: &Template,
    values: &Values<'_>,
    provided: &[(String, String)],
) -> Result<Launch, AppError> {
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

/// Tells the sidecar that the next app process is another one than the last, and lets that find no
/// temporary files: it will choose the same names for its own.
pub(crate) fn renew_instance(instance: &Path) -> Result<(), AppError> {
    let temporary = instance.with_file_name(TEMPORARY);
    // The first has none to remove; what cannot be removed cannot be made anew either.
    let _ = std::fs::remove_dir_all(&temporary);
    let made = std::fs::create_dir(&temporary);
    made.map_err(|source| FileError::Write {
        path: temporary,
        source,
    })?;
    let since = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap_or_default();
    let text = format!("{}-{}\n", std::process::id(), since.as_nanos());
    Ok(files::write_atomically(instance, text.as_bytes())?)
}
