//! The annotation that names directories in which an app writes files that are not state.

use std::collections::BTreeMap;
use std::path::Path;

use crate::application::{Application, StateType};
use crate::format::Format;
use crate::problem::Problem;

/// Directories that the app's container may write, separated by commas or line breaks.
pub const WRITABLE_PATHS_ANNOTATION: &str = "byzantine.dev/writable-paths";

const MAX_PATHS: usize = 32;

/// The directories that the annotations name, each once. `/tmp` is always writable, and left out.
pub fn writable_paths(annotations: &BTreeMap<String, String>) -> Vec<&str> {
    let text = annotations.get(WRITABLE_PATHS_ANNOTATION);
    let mut paths = Vec::new();
    for given in text.into_iter().flat_map(|it| it.split([',', '\n'])) {
        let given = given.trim();
        let path = given.strip_suffix('/').filter(|it| !it.is_empty());
        let path = path.unwrap_or(given);
        if !["", "/tmp"].contains(&path) && !paths.contains(&path) && paths.len() <= MAX_PATHS {
            paths.push(path);
        }
    }
    paths
}

pub(crate) fn problem(
    annotations: &BTreeMap<String, String>,
    app: &Application,
) -> Option<Problem> {
    let paths = writable_paths(annotations);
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
    let place = format!("metadata.annotations[{WRITABLE_PATHS_ANNOTATION}]");
    Some(Problem::new(place, format!("{path:?}"), why, next))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with(text: &str) -> BTreeMap<String, String> {
        BTreeMap::from([(WRITABLE_PATHS_ANNOTATION.into(), text.into())])
    }

    #[test]
    fn paths_are_read_as_people_write_them_and_checked() {
        let mut app = Application::new("nginx");
        let valid = with(" /run/, /tmp,/var/log\r\n/run\n");
        assert_eq!(writable_paths(&valid), ["/run", "/var/log"]);
        assert_eq!(problem(&valid, &app), None);
        let many: Vec<_> = (0..=MAX_PATHS).map(|it| format!("/{it}")).collect();
        for text in ["/", "run", "/a /b", "/a/../b", "/proc/1", &many.join(",")] {
            assert!(problem(&with(text), &app).is_some(), "{text}");
        }
        app.security_context.read_only_root_filesystem = Some(true);
        assert!(problem(&valid, &app).is_some());
        assert_eq!(problem(&with(""), &app), None);
    }

    #[test]
    fn any_text_gives_a_problem_or_few_absolute_paths() {
        let mut random = fastrand::Rng::with_seed(1);
        let pieces = ["/", "/", "a", "tmp", ".", "..", ",", "\n", " ", "é", "\0"];
        let app = Application::new("nginx");
        for _ in 0..5000 {
            let length = random.usize(..8);
            let text: String = (0..length)
                .map(|_| pieces[random.usize(..pieces.len())])
                .collect();
            let annotations = with(&text);
            let is_plain = |it: &&str| it.starts_with('/') && it.len() > 1 && !it.contains("/../");
            let are_plain = writable_paths(&annotations).iter().all(is_plain);
            assert!(
                are_plain || problem(&annotations, &app).is_some(),
                "{text:?}"
            );
        }
    }
}
