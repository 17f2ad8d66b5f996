//! The directories to which the sidecars write the entries that they delete.

use std::fs::{self, DirBuilder};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use byzantine_resource::History;

use super::plan::Plan;
use crate::error::CliError;
use crate::files;
use crate::paths::{ARCHIVE_MARK, ReplicaDirectory};

/// In the data directory: the archive of a manifest, without `--archive`.
const DEFAULT: &str = "archive";

/// Refuses an `--archive` that holds other files, which the mark would hide from the project.
pub(super) fn check(plan: &Plan) -> Result<(), CliError> {
    let Some(directory) = given(plan).filter(|it| !it.join(ARCHIVE_MARK).exists()) else {
        return Ok(());
    };
    let mut entries = fs::read_dir(directory).into_iter().flatten().flatten();
    if entries.all(|it| it.file_name() == "lost+found") {
        return Ok(());
    }
    Err(CliError::Option {
        option: "--archive",
        given: directory.display().to_string(),
        why: "it holds other files".to_owned(),
        next: "name a new or empty directory, or an existing archive".to_owned(),
    })
}

/// Marks `--archive`, so that no project includes it.
pub(super) fn mark(plan: &Plan) -> Result<(), CliError> {
    if let Some(directory) = given(plan) {
        create(directory)?;
        let text = b"byz run --archive writes pruned ledger entries here.\n";
        files::write_atomically(&directory.join(ARCHIVE_MARK), text)?;
    }
    Ok(())
}

/// Creates a replica's own directory, if the service has an archive.
pub(super) fn prepare(plan: &Plan, replica: usize) -> Result<Option<PathBuf>, CliError> {
    let parent = match given(plan) {
        Some(directory) => directory.to_owned(),
        None if plan.service.additions().archive.is_some() => plan.directory.join(DEFAULT),
        None => return Ok(None),
    };
    let own = ReplicaDirectory::of(&parent, replica).0;
    create(&own)?;
    Ok(Some(own))
}

/// `--archive`, while entries are deleted.
fn given(plan: &Plan) -> Option<&Path> {
    let is_bounded = plan.service.additions().history == History::Bounded;
    plan.archive.as_deref().filter(|_| is_bounded)
}

/// Entries hold requests and responses, so only the owner may read them.
fn create(directory: &Path) -> Result<(), CliError> {
    let created = DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(directory);
    Ok(created.map_err(files::write_error(directory))?)
}
