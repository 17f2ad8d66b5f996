//! The directories to which the sidecars write the entries that they delete.

use std::fs::{self, DirBuilder};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use byzantine_resource::History;

use super::plan::Plan;
use crate::data::ServiceRecord;
use crate::error::CliError;
use crate::files;
use crate::paths::{ARCHIVE_MARK, ReplicaDirectory};

/// In the data directory: the archive of a manifest, without `--archive`.
const DEFAULT: &str = "archive";

/// Refuses an `--archive` that holds anything but this service's entries.
pub(super) fn check(plan: &Plan) -> Result<(), CliError> {
    let Some(directory) = given(plan) else {
        return Ok(());
    };
    let record = ServiceRecord::read(&plan.directory).ok();
    let own = record.filter(|_| !plan.fresh).map(|it| mark_of(it.created));
    let has_entries = |path: PathBuf| entries(&path).next().is_some();
    let why = match fs::read_to_string(directory.join(ARCHIVE_MARK)).ok() {
        None if entries(directory).any(|it| !it.ends_with("lost+found")) => "it holds other files",
        Some(mark) if Some(&mark) != own.as_ref() && entries(directory).any(has_entries) => {
            "it is the archive of another service"
        }
        _ => return Ok(()),
    };
    Err(CliError::Option {
        option: "--archive",
        given: directory.display().to_string(),
        why: why.to_owned(),
        next: "name a new or empty directory".to_owned(),
    })
}

/// Marks `--archive` as that of the service created at this time. No project includes it then.
pub(super) fn mark(plan: &Plan, created: u64) -> Result<(), CliError> {
    if let Some(directory) = given(plan) {
        create(directory)?;
        files::write_atomically(&directory.join(ARCHIVE_MARK), mark_of(created).as_bytes())?;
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

fn mark_of(created: u64) -> String {
    format!("The archive of the service that was created at {created}.\n")
}

fn entries(directory: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    let entries = fs::read_dir(directory).into_iter().flatten();
    entries.flatten().map(|it| it.path())
}

/// Entries hold requests and responses, so only the owner may read them.
fn create(directory: &Path) -> Result<(), CliError> {
    let created = DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(directory);
    Ok(created.map_err(files::write_error(directory))?)
}
