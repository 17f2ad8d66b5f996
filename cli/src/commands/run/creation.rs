//! What is decided when a service is created: its behavior version, its restart rule and its base.
//!
//! Until a service has been ready or has executed a request, these decisions are provisional, and
//! a corrected command replaces the service.

use std::fs;
use std::path::Path;

use byzantine_base::config::Behavior;
use byzantine_base::config::StateDirectory;
use byzantine_base::error::SidecarError;
use byzantine_behavior::Feature;
use byzantine_cli_base::files::paths::{LOCK_FILE, ReplicaDirectory, SERVICE_FILE};
use byzantine_cli_base::{files, output};
use byzantine_host::project::{Base, ProjectArguments, Scan};
use byzantine_resource::{ByzantineService, StateType};
use byzantine_store::behavior_record;
use byzantine_store::directory_snapshots::Exclude;

use super::legacy;
use super::responses::{self, LEDGER_FILE};
use crate::error::CliError;

/// Exists from the creation of a service until it is first ready.
const STARTING_FILE: &str = "starting";

/// Holds the files of the last service that was replaced without having served.
const RETIRED_DIRECTORY: &str = "never-ready";

/// The behavior version of the service in `directory`; `None` if it has yet to be created.
pub(super) fn behavior(directory: &Path) -> Result<Option<Behavior>, CliError> {
    if let Some(recorded) = behavior_record::read(directory)? {
        return Ok(Some(recorded));
    }
    let mut exists = directory.join("membership").exists();
    for replica in replicas(directory) {
        if let Some(pinned) = behavior_record::read(&replica.keys())? {
            return Ok(Some(pinned));
        }
        exists |= replica.ledger().join(LEDGER_FILE).exists();
    }
    Ok(exists.then_some(Behavior::V1))
}

/// Records the behavior version and the default restart rule, before any replica has keys or data,
/// and then reads the project. A service of version 1 has no project.
pub(super) fn record(
    service: &ByzantineService,
    project: &ProjectArguments,
    directory: &Path,
) -> Result<Option<Scan>, CliError> {
    if let Some(known) = behavior(directory)? {
        // An empty replica needs it.
        if behavior_record::read(directory)?.is_none() {
            behavior_record::write(known, directory)?;
        }
        if !known.has(Feature::ProjectCopy) {
            return legacy::run_without_project(project, directory).map(|()| None);
        }
    } else {
        files::write_atomically(&directory.join(STARTING_FILE), b"")?;
        let behavior = Behavior::goal();
        // First, so that a start that is cut short is repeated from here.
        files::remove_all(&directory.join(StateDirectory::AT_MOST_RECORD))?;
        if let Some((name, text)) = service.spec.restart_record(behavior.number()) {
            files::write_atomically(&directory.join(name), text.as_bytes())?;
        }
        behavior_record::write(behavior, directory)?;
    }
    restore_restart_record(directory)?;
    if never_served(directory) {
        Base::forget(directory)?;
    }
    scan(service, project, directory).map(Some)
}

/// Reads the project, without the edits of a `Directory` app's data.
pub(super) fn scan(
    service: &ByzantineService,
    project: &ProjectArguments,
    directory: &Path,
) -> Result<Scan, CliError> {
    let mut scan = Scan::new(project, directory)?;
    let state = &service.spec.app.state;
    if state.kind == StateType::Directory {
        let exclude = Exclude::new(&state.exclude).map_err(SidecarError::from)?;
        scan.keep_data(replicas(directory), &exclude);
    }
    Ok(scan)
}

/// Copies a lost record from a replica's pin, so that a later member gets the same rule.
fn restore_restart_record(directory: &Path) -> Result<(), CliError> {
    let name = StateDirectory::AT_MOST_RECORD;
    let mut pins = replicas(directory).map(|it| it.keys().join(name));
    if let Some(pin) = pins.find(|it| it.exists())
        && !directory.join(name).exists()
    {
        files::write_atomically(&directory.join(name), files::read_text(&pin)?.as_bytes())?;
    }
    Ok(())
}

/// Whether the service was never ready and has executed nothing. In doubt, it has served.
pub(super) fn never_served(directory: &Path) -> bool {
    is_starting(directory) && (0..=u8::MAX).all(|replica| responses::has_none(directory, replica))
}

/// [`never_served`] before the directory is claimed. It must hold a service, because the lock's
/// file marks it as one that `--fresh` may clear.
pub(super) fn is_replaceable(directory: &Path) -> bool {
    is_starting(directory)
        && crate::service::data::lock(directory).is_ok_and(|_lock| never_served(directory))
}

/// Whether the service has yet to be ready for the first time.
fn is_starting(directory: &Path) -> bool {
    directory.join(STARTING_FILE).exists()
}

/// Records that the service has been ready.
pub(super) fn mark_ready(directory: &Path) {
    // If the file stays, the ledgers still show whether the service has served.
    let _ = fs::remove_file(directory.join(STARTING_FILE));
    if let Err(error) = Base::confirm(directory) {
        output::warn(error);
    }
}

/// Moves a service that never served out of the way of its replacement.
pub(super) fn retire(directory: &Path) -> Result<(), CliError> {
    let retired = directory.join(RETIRED_DIRECTORY);
    files::remove_all(&retired)?;
    let move_all = || {
        let mut names = Vec::new();
        for entry in fs::read_dir(directory)? {
            names.push(entry?.file_name());
        }
        names.retain(|name| name != LOCK_FILE && name != files::paths::GIT_IGNORE);
        // These two go last, so that the next start finishes a move that was interrupted.
        names.sort_by_key(|name| (name == STARTING_FILE, name == SERVICE_FILE));
        fs::create_dir(&retired)?;
        let mut names = names.iter();
        names.try_for_each(|name| fs::rename(directory.join(name), retired.join(name)))
    };
    move_all().map_err(files::write_error(&retired))?;
    output::note(format_args!(
        "the previous service never became ready and is replaced; its files are in {}",
        retired.display()
    ));
    Ok(())
}

/// The directories of all replicas that a service can have, whether they exist or not.
fn replicas(directory: &Path) -> impl Iterator<Item = ReplicaDirectory> {
    (0..=u8::MAX).map(|replica| ReplicaDirectory::of(directory, replica.into()))
}
