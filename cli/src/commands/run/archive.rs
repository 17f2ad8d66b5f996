//! The directories to which the sidecars write the entries that they delete.

use std::ffi::OsString;
use std::fs;
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use byzantine_cli_base::files;
use byzantine_cli_base::files::paths::{ARCHIVE_MARK, ReplicaDirectory};
use byzantine_proof::Membership;
use byzantine_resource::History;

use super::last_run::LastRun;
use super::plan::Plan;
use crate::error::CliError;
use crate::service::membership;

/// In the data directory: the archive of a manifest, without `--archive`.
const DEFAULT: &str = "archive";

/// Refuses an `--archive` that holds other files, which the mark would hide from the project.
pub(super) fn check(plan: &Plan) -> Result<(), CliError> {
    let Some(directory) = given(plan) else {
        return Ok(());
    };
    if directory.join(ARCHIVE_MARK).exists() {
        return check_writer(plan, directory);
    }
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

/// Refuses a second copy of a service, such as a restored backup. The replicas of both would share
/// their unfinished files, and an audit would take the files of one log for those of the other.
fn check_writer(plan: &Plan, archive: &Path) -> Result<(), CliError> {
    let Some(ours) = membership::read(&plan.directory)
        .ok()
        .filter(|_| !plan.fresh)
    else {
        return Ok(());
    };
    let file = writer_file(archive, &ours);
    if !file.exists() {
        return Ok(());
    }
    let writer = PathBuf::from(OsString::from_vec(files::read(&file)?));
    if is_same(&writer, &plan.directory) || !membership::read(&writer).is_ok_and(|it| it == ours) {
        return Ok(());
    }
    // The file may be older than that copy's last run, or may have been copied with the archive.
    let last = LastRun::read(&writer, false)?;
    if !last.archive().is_some_and(|it| is_same(it, archive)) {
        return Ok(());
    }
    Err(CliError::Option {
        option: "--archive",
        given: archive.display().to_string(),
        why: format!(
            "another copy of this service, in {}, writes to it",
            writer.display()
        ),
        next: "if that copy will never run again, rename its data directory; otherwise name \
               another archive"
            .to_owned(),
    })
}

/// One directory can have several paths, also without symbolic links.
fn is_same(one: &Path, other: &Path) -> bool {
    let identity = |path| fs::metadata(path).ok().map(|it| (it.dev(), it.ino()));
    identity(one).is_some_and(|it| Some(it) == identity(other))
}

/// Records that this data directory writes the service's files. `first` is the membership of epoch 0.
pub(super) fn claim(plan: &Plan, first: &Membership) -> Result<(), CliError> {
    if let Some(archive) = given(plan) {
        files::ignore_in_git(archive).unwrap_or_else(byzantine_cli_base::output::warn);
        let writer = plan.directory.canonicalize();
        let writer = writer.map_err(files::read_error(&plan.directory))?;
        files::write_atomically(&writer_file(archive, first), writer.as_os_str().as_bytes())?;
    }
    Ok(())
}

fn writer_file(archive: &Path, first: &Membership) -> PathBuf {
    archive.join(format!("writer-{:.16}", first.digest().to_string()))
}

/// Marks `--archive`, so that no project includes it.
pub(super) fn mark(plan: &Plan) -> Result<(), CliError> {
    if let Some(directory) = given(plan) {
        files::create_private(directory)?;
        let text = b"byz run --archive writes pruned ledger entries here.\n";
        files::write_atomically(&directory.join(ARCHIVE_MARK), text)?;
    }
    Ok(())
}

/// Creates a replica's own directory, if the service has an archive.
pub(super) fn prepare(plan: &Plan, replica: usize) -> Result<Option<PathBuf>, CliError> {
    let parent = match given(plan) {
        Some(directory) => directory.to_owned(),
        None if plan.service.spec.storage.ledger.archive.is_some() => plan.directory.join(DEFAULT),
        None => return Ok(None),
    };
    let own = ReplicaDirectory::of(&parent, replica).0;
    // Entries hold requests and responses.
    files::create_private(&own)?;
    Ok(Some(own))
}

/// `--archive`, while entries are deleted.
fn given(plan: &Plan) -> Option<&Path> {
    let is_bounded = plan.service.spec.storage.ledger.history == History::Bounded;
    plan.archive.as_deref().filter(|_| is_bounded)
}
