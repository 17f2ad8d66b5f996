//! Rules for readers, and for the paths that run on them.

use super::Findings;
use crate::application::{Application, StateType};

const PATHS: &str = "spec.app.readOnlyPaths";

/// What a sidecar accepts of all paths together.
const MAX_PATH_BYTES: usize = 16 << 10;

pub(super) fn check(findings: &mut Findings, app: &Application) {
    let Some(paths) = app.reader_paths() else {
        if let Some(path) = app.read_only_paths.iter().find(|it| it.starts_with('!')) {
            let why = "only readers allow a path to be excluded";
            let next = "remove it and list the other paths, or set app.readers";
            findings.add(PATHS, format!("{path:?}"), why, next);
        }
        return;
    };
    if app.state.kind != StateType::Directory {
        let why = "readers share only files with the main process, so they need Directory state";
        let next = "remove it, or choose Directory";
        findings.add("spec.app.readers", app.readers, why, next);
    } else if app.state.crash_safe != Some(true) {
        let why = "readers see only the app's files, so those must hold every acknowledged write \
                   at every moment";
        let next = "if they do, set spec.app.state.crashSafe to true (--crash-safe); otherwise \
                    remove it";
        findings.add("spec.app.readers", app.readers, why, next);
    }
    if app.read_only_paths.iter().any(|it| it == "!/") {
        let why = "that excludes every request";
        findings.add(PATHS, "\"!/\"", why, "remove it, or remove app.readers");
    }
    let bytes: usize = paths.entries().map(str::len).sum();
    if bytes > MAX_PATH_BYTES {
        let why = "with readers, the paths may have 16 KiB together";
        let next = "name their common prefixes";
        findings.add(PATHS, format!("{bytes} bytes"), why, next);
    }
}
