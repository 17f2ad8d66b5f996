//! Rules that apply to an app in a pod, but not under `byz run`.

use std::path::Path;

use super::{Findings, well_formed};
use crate::application::{Application, StateType};
use crate::format::MAX_PATHS;
use crate::spec::Spec;
use crate::writable_paths;

pub(super) fn check(findings: &mut Findings, spec: &Spec) {
    let app = &spec.app;
    if app.uses_launcher() && app.command.is_empty() && !spec.has_pod_template() {
        let why = "the launcher replaces the image's entrypoint and must know what to start";
        let next = "set it to the image's ENTRYPOINT, and app.args to its CMD";
        findings.add("spec.app.command", "missing", why, next);
    }
    if app.state.kind == StateType::Directory && app.state.path.is_none() {
        let why = "a Directory app needs a volume";
        let next = "set the directory in which the app stores its data";
        findings.add("spec.app.state.path", "missing", why, next);
    }
    if let Some(directory) = &app.state.path {
        let why = "a restore replaces everything in app.state.path";
        no_files_in(findings, app, directory, why);
    }
    if let Some(directory) = app.scratch_directory() {
        let why = format!("the launcher empties {directory} before each start");
        no_files_in(findings, app, directory, &why);
    }
    let paths = well_formed(&spec.app.writable_paths, "directory", MAX_PATHS);
    let problem = writable_paths::problem(&paths, app);
    findings.problems.extend(problem);
}

fn no_files_in(findings: &mut Findings, app: &Application, directory: &str, why: &str) {
    for (i, file) in app.files.iter().enumerate() {
        if Path::new(&file.mount_path).starts_with(directory) {
            let place = format!("spec.app.files[{i}].mountPath");
            findings.add(place, &file.mount_path, why, "mount the files elsewhere");
        }
    }
}
