//! Keeps keys and users' data out of the projects of `byz run`, whose files every replica gets.

use std::fs;
use std::path::{Path, PathBuf};

use byzantine_cli_base::files::paths::{DEFAULT_PARENT, PROJECT_RECORD, SERVICE_FILE};
use byzantine_cli_base::output::foreign::line;
use serde::Deserialize;

use crate::error::CliError;

/// The most entries of one directory that are searched for a data directory.
const MAX_ENTRIES: usize = 4096;

/// The part of a data directory's [`PROJECT_RECORD`] that says where the project is.
#[derive(Deserialize)]
struct Recorded {
    /// Where the data directory was.
    directory: PathBuf,
    project: Option<PathBuf>,
}

/// Refuses to write `what` to a path in a project: that of the service in `named`, or that of a
/// service whose data directory lies beside the path or one of its parents.
pub(crate) fn refuse_inside(path: &Path, what: &str, named: Option<&Path>) -> Result<(), CliError> {
    let Some(place) = resolve(path) else {
        return Ok(());
    };
    let parents = place.ancestors();
    let parents = parents.flat_map(|it| [it.to_owned(), it.join(DEFAULT_PARENT)]);
    let entries = parents.flat_map(|it| fs::read_dir(it).into_iter().flatten().take(MAX_ENTRIES));
    let nearby = entries.flatten().map(|it| it.path());
    let named = named.and_then(|it| it.canonicalize().ok());
    let mut all = named.into_iter().chain(super::data::all()).chain(nearby);
    let Some(project) = all.find_map(|it| project_with(&it, &place)) else {
        return Ok(());
    };
    Err(CliError::Usage {
        problem: format!(
            "{} is in {}, the project of a `byz run`, whose next start would give {what} to every \
             replica",
            line(path.display()),
            line(project.display())
        ),
        next: "name a place outside the project, such as one that begins with ../",
    })
}

/// The project of the service in `directory`, if its replicas would get `place`.
fn project_with(directory: &Path, place: &Path) -> Option<PathBuf> {
    let directory = directory.canonicalize().ok()?;
    if !directory.join(SERVICE_FILE).is_file() || !directory.join(PROJECT_RECORD).is_file() {
        return None;
    }
    let recorded: Recorded =
        byzantine_cli_base::files::read_record(&directory.join(PROJECT_RECORD)).ok()??;
    let mut project = recorded.project?;
    // A data directory in the project moves with it.
    if let Ok(inner) = recorded.directory.strip_prefix(&project)
        && directory.ends_with(inner)
    {
        let moved = directory.ancestors().nth(inner.iter().count())?;
        moved.clone_into(&mut project);
    }
    let is_left_out =
        place.starts_with(&directory) || place.starts_with(project.join(DEFAULT_PARENT));
    (place.starts_with(&project) && !is_left_out).then_some(project)
}

/// The canonical form of a path whose last parts need not exist.
fn resolve(path: &Path) -> Option<PathBuf> {
    let path = std::path::absolute(path).ok()?;
    let existing = |it| {
        Some(
            Path::canonicalize(it)
                .ok()?
                .join(path.strip_prefix(it).ok()?),
        )
    };
    path.ancestors().find_map(existing)
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use super::*;

    fn record(directory: &Path, project: &Path) {
        fs::create_dir_all(directory.join("base")).unwrap();
        fs::write(directory.join(SERVICE_FILE), "{}").unwrap();
        let record = serde_json::json!({"directory": directory, "project": project});
        fs::write(directory.join(PROJECT_RECORD), record.to_string()).unwrap();
    }

    #[test]
    fn a_project_is_found_by_any_path_and_after_a_move() {
        let home = tempfile::tempdir().unwrap();
        let at = |path: &str| home.path().canonicalize().unwrap().join(path);
        let refuses = |path, named: Option<&Path>| refuse_inside(&at(path), "it", named).is_err();
        record(&at("shop/data"), &at("shop"));
        record(&at("wiki/.byzantine/wiki"), &at("wiki"));
        record(&at("far/away"), &at("blog"));
        std::os::unix::fs::symlink("shop", at("link")).unwrap();
        for path in ["shop/out", "shop/new/out", "link/out", "wiki/out"] {
            assert!(refuses(path, None), "{path}");
        }
        for path in ["out", "shop/../out", "shop2/out", "shop/data/out"] {
            assert!(!refuses(path, None), "{path}");
        }
        assert!(refuses("blog/out", Some(&at("far/away"))));
        fs::rename(at("shop"), at("moved")).unwrap();
        assert!(refuses("moved/out", None));
    }
}
