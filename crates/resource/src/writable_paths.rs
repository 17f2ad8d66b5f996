//! Rules for the directories in which an app writes files that are not state.

use std::path::Path;

use crate::application::{Application, StateType};
use crate::format::{Format, MAX_PATHS};
use crate::problem::Problem;

pub(crate) fn problem(paths: &[&str], app: &Application) -> Option<Problem> {
    let format = Format::named("directory").expect("it is one of the formats");
    let state = app.state.path.as_ref().or(app.state.mount_path.as_ref());
    let overlaps = |path: &&&str| {
        state.is_some_and(|it| Path::new(it).starts_with(path) || Path::new(path).starts_with(it))
    };
    let is_mounted = |path: &&&str| {
        let mut files = app.files.iter();
        files.any(|it| Path::new(path).starts_with(&it.mount_path))
    };
    let needs_root_file_system =
        app.state.kind != StateType::None && app.scratch_directory().is_none();
    let is_read_only = app.security_context.read_only_root_filesystem == Some(true);
    let (path, why, next) = if let Some(path) = paths.iter().find(|it| !format.fits(it)) {
        (
            path,
            format.why,
            "write paths such as `/run, /var/cache/app`",
        )
    } else if let Some(path) = paths.iter().find(overlaps) {
        let why = "files in these paths are discarded, and this one overlaps the app's state";
        (path, why, "name only directories beside it")
    } else if let Some(path) = paths.iter().find(is_mounted) {
        (
            path,
            "app.files are mounted there",
            "mount the files elsewhere",
        )
    } else if needs_root_file_system && is_read_only {
        let why = "without the launcher, only files of the root file system are discarded when \
                   the app restarts";
        (
            paths.first()?,
            why,
            "remove app.securityContext.readOnlyRootFilesystem",
        )
    } else {
        let next = "name a directory that contains several of them";
        (paths.get(MAX_PATHS)?, "there are more than 32 paths", next)
    };
    Some(Problem::new(
        "spec.app.writablePaths",
        format!("{path:?}"),
        why,
        next,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_checked() {
        let (mut app, valid) = (Application::new("nginx"), ["/run", "/var/log"]);
        assert_eq!(problem(&valid, &app), None);
        for text in ["/", "run", "/a /b", "/a/../b", "/proc/1"] {
            assert!(problem(&[text], &app).is_some(), "{text}");
        }
        assert!(problem(&["/a"; MAX_PATHS + 1], &app).is_some());
        app.security_context.read_only_root_filesystem = Some(true);
        assert!(problem(&valid, &app).is_some());
        assert_eq!(problem(&[], &app), None);
    }
}
