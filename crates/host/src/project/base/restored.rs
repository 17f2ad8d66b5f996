//! Lets a restored service continue with the files that its backup has recorded.
//!
//! The directory in which it is started is usually a fresh checkout, which lacks the data files that
//! the service began with, and may have other code. Those differences are not edits. A path stays
//! as it was recorded, or absent, until the user changes it in the project.

use std::collections::BTreeSet;
use std::path::Path;

use byzantine_cli_base::files::{self, read_record};
use byzantine_cli_base::output::{self, summary};
use serde::{Deserialize, Serialize};

use super::super::tree::{Content, Entry, StoredPath, Tree};
use super::{Base, RECORD_FILE, Record};
use crate::project::ProjectError;

/// Exists from a restore for as long as the project differs from the backup's.
pub(super) const FILE: &str = "base/restored.json";

/// The contents of [`FILE`].
#[derive(Default, Serialize, Deserialize)]
struct Restored {
    /// Parents first. Absent until the first start.
    differences: Option<Vec<Difference>>,
}

/// A path at which the project differs from the record, and what the project had there at the first start.
#[derive(Serialize, Deserialize)]
struct Difference {
    path: StoredPath,
    found: Option<(Content, u32)>,
}

impl Base {
    /// Notes that the record in `directory` comes from a backup.
    pub fn mark_restored(directory: &Path) -> Result<(), ProjectError> {
        if !directory.join(RECORD_FILE).exists() {
            return Ok(());
        }
        Restored::default().write(directory)
    }
}

/// Puts the files of a restored record into that of the project, and says so.
pub(super) fn keep_recorded_files(
    directory: &Path,
    earlier: &Record,
    now: &mut Record,
) -> Result<(), ProjectError> {
    let file = directory.join(FILE);
    let Some(restored) = read_record::<Restored>(&file)? else {
        return Ok(());
    };
    if earlier.project.is_some() && now.project.is_none() {
        return Err(ProjectError::RestoredWithoutProject);
    }
    // A service that had no project gets one only because the user names it.
    if earlier.project.is_none() {
        return Ok(files::remove(&file)?);
    }
    let known = restored.differences;
    let mut kept = known.unwrap_or_else(|| differences(&earlier.version, &now.version));
    // A directory can go, or become a file, only after its entries have gone.
    let is_recorded = |it: &Difference| earlier.version.entry(&it.path.to_path()).is_some();
    kept.reverse();
    kept.retain(|it| is_recorded(it) || it.apply(&earlier.version, &mut now.version));
    kept.reverse();
    kept.retain(|it| !is_recorded(it) || it.apply(&earlier.version, &mut now.version));
    if kept.is_empty() {
        return Ok(files::remove(&file)?);
    }
    let (recorded, added): (Vec<_>, Vec<_>) = kept.iter().partition(|it| is_recorded(it));
    let line = |what: &str, differences: &[&Difference]| {
        let mut paths: Vec<_> = differences.iter().map(|it| it.path.to_path()).collect();
        paths.sort_by_key(|it| now.version.entry(it).is_some_and(is_directory));
        let paths: Vec<_> = paths.iter().map(|it| it.display()).collect();
        (!paths.is_empty()).then(|| format!("the replicas {what}: {}\n", summary(&paths)))
    };
    let lines = [
        line(
            "get these files from the backup, because the project lacks them or has others",
            &recorded,
        ),
        line(
            "do not get these files of the project, because the backup lacks them",
            &added,
        ),
    ];
    output::note(format_args!(
        "{}  Editing one of them takes effect as usual. To use the project as it is, delete {}.",
        lines.into_iter().flatten().collect::<String>(),
        file.display()
    ));
    let differences = Some(kept);
    Restored { differences }.write(directory)
}

impl Restored {
    fn write(&self, directory: &Path) -> Result<(), ProjectError> {
        let text = serde_json::to_vec(self).expect("paths are always valid JSON");
        Ok(files::write_atomically(&directory.join(FILE), &text)?)
    }
}

impl Difference {
    /// False if the project has changed there, or has no place for the recorded entry.
    fn apply(&self, recorded: &Tree, project: &mut Tree) -> bool {
        let path = self.path.to_path();
        let entry = recorded.entry(&path);
        let applies = project.entry(&path).map(essence) == self.found
            && project.can_hold(&path)
            && !project.has_below(&path);
        match entry.filter(|_| applies) {
            Some(entry) => project.insert(path, entry.clone()),
            None if applies => project.revert(&path, recorded),
            None => {}
        }
        applies
    }
}

/// The backup has nothing of a linked directory, so those of the project stay as they are.
fn differences(recorded: &Tree, project: &Tree) -> Vec<Difference> {
    let paths = recorded.entries().chain(project.entries());
    let paths: BTreeSet<&Path> = paths.map(|it| it.0).collect();
    let difference = |path: &Path| {
        let both @ [old, found] = [recorded, project].map(|it| it.entry(path));
        let is_same = old.map(essence) == found.map(essence)
            || both.iter().all(|it| it.is_some_and(is_directory))
            || both
                .iter()
                .flatten()
                .any(|it| it.content == Content::Linked);
        (!is_same && !path.as_os_str().is_empty()).then(|| Difference {
            path: path.to_owned().into(),
            found: found.map(essence),
        })
    };
    paths.into_iter().filter_map(difference).collect()
}

fn essence(entry: &Entry) -> (Content, u32) {
    (entry.content.clone(), entry.mode)
}

const fn is_directory(entry: &Entry) -> bool {
    matches!(entry.content, Content::Directory | Content::Linked)
}
