//! Which of an equal process id, a private home directory and a confinement an app gets.
//!
//! All need namespaces. What the kernel allows is tried once in each run of `byz`.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use byzantine_cli_base::files::remove_all;
use byzantine_cli_base::output;

use super::opt_outs::OptOuts;
use crate::project::home::{self, Home};
use crate::project::{Confinement, ProjectCopy, probe_guard};

const NEW_PIDS: &str = "--new-pids";

/// The option for the guard of the app in `copy` that gives it the common process id, if it can.
pub(super) fn pid_option(copy: &ProjectCopy, opt_outs: &OptOuts) -> Option<OsString> {
    let is_wanted = copy.allows_namespaces() && !opt_outs.has_own_pids();
    (is_wanted && has_pid_namespaces()).then(|| NEW_PIDS.into())
}

/// The options for the guard that give the app the common home directory. The guard reaches the
/// replica's directory at `replica`.
pub(super) fn home_options(
    copy: &ProjectCopy,
    opt_outs: &OptOuts,
    replica: &Path,
    is_durable: bool,
) -> Vec<OsString> {
    let mounted = copy.project().filter(|_| copy.mounts().is_some());
    let home = private_home(copy, opt_outs).map(|path| Home {
        path,
        replica: replica.to_owned(),
        kept: mounted.unwrap_or(replica).to_owned(),
        is_durable,
    });
    match home.and_then(|it| option(&it).ok()) {
        Some(option) => vec![option.into()],
        None => vec!["--without-home".into(), replica.into()],
    }
}

/// The home directory that [`home_options`] makes private.
pub(super) fn private_home(copy: &ProjectCopy, opt_outs: &OptOuts) -> Option<PathBuf> {
    // A home directory in the project is private already.
    let is_outside = |path: &PathBuf| copy.project().is_none_or(|it| !path.starts_with(it));
    let is_wanted = copy.allows_namespaces() && !opt_outs.shares_home();
    let path = home::of_user().filter(|it| is_wanted && is_outside(it));
    path.filter(|it| can_overlay(it, copy.directory()))
}

/// Whether the app in `copy` can be confined to its own files.
pub(super) fn can_confine(copy: &ProjectCopy) -> bool {
    static ALLOWED: OnceLock<bool> = OnceLock::new();
    let probe = || {
        let trial = Confinement {
            replica: "/tmp".into(),
            own: Vec::new(),
            shared: Vec::new(),
        };
        let tell = |error: &_| {
            output::note(format_args!(
                "the app can write outside its project, since those files cannot be made read-only: {error}"
            ));
        };
        let tried = trial.option().and_then(|it| probe_guard(&[it]));
        tried.inspect_err(tell).is_ok()
    };
    copy.allows_namespaces() && *ALLOWED.get_or_init(probe)
}

fn option(home: &Home) -> serde_json::Result<String> {
    Ok(format!("--home={}", serde_json::to_string(home)?))
}

fn has_pid_namespaces() -> bool {
    static ALLOWED: OnceLock<bool> = OnceLock::new();
    *ALLOWED.get_or_init(|| {
        let tell = |error: &_| {
            output::note(format_args!(
                "each replica's app has another process ID, since it cannot get a PID namespace: {error}"
            ));
        };
        probe_guard(&[NEW_PIDS.to_owned()]).inspect_err(tell).is_ok()
    })
}

/// Tries it with a layer in `directory`.
fn can_overlay(path: &Path, directory: &Path) -> bool {
    static ALLOWED: OnceLock<bool> = OnceLock::new();
    *ALLOWED.get_or_init(|| {
        let tell = |why: &String| {
            let path = path.display();
            output::note(format_args!(
                "the app gets no private view of {path}, since it cannot be overlaid: {why}"
            ));
        };
        try_overlay(path, directory).inspect_err(tell).is_ok()
    })
}

fn try_overlay(path: &Path, directory: &Path) -> Result<(), String> {
    if let Some(point) = home::mount_inside(path) {
        return Err(format!("{point} is a mount point"));
    }
    let trial = directory.join("home.trial");
    let home = Home {
        path: path.to_owned(),
        replica: trial.clone(),
        kept: trial.clone(),
        is_durable: false,
    };
    let option = option(&home).map_err(|error| error.to_string())?;
    let tried = probe_guard(&[option]).map_err(|error| error.to_string());
    // The next trial would use what is left.
    let _ = remove_all(&trial);
    tried
}
