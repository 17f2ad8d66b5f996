//! Rule 95: removes the earlier copies that `byz run` keeps beside the sidecars' own.
//!
//! A file `purged` names the last purge that is complete for its directory, so an interrupted one
//! continues at the next start.

use std::fs;
use std::path::Path;

use byzantine_cli_base::files::paths::{PURGED_FILE, ReplicaDirectory};
use byzantine_cli_base::files::{self, read_error};
use byzantine_config::Operation;
use byzantine_host::project::{APP_FILES, Base};
use byzantine_proof::{Chain, Configuration};

use crate::error::CliError;

/// In a replica's directory, the copies that have a name of their own.
const COPIES: [&str; 2] = ["versions", "before-recovery-"];

/// In the data directory: a service that this one has replaced, and copies of its ledgers.
const OF_SERVICE: [&str; 2] = ["never-ready", "inspected"];

/// They hold the directories of replicas that are no members.
const OUTSIDERS: [&str; 2] = ["retired", "joining"];

/// The label of the latest purge that has been certified.
pub(super) fn latest(chain: &Chain) -> Option<String> {
    let mut labels = chain.configurations().rev().map(Configuration::app);
    let label = labels.find(|it| Operation::of_label(it) == Some(Operation::Purge));
    label.map(str::to_owned)
}

/// Removes what no member needs. No switch or reconfiguration may be under way.
pub(super) fn of_service(directory: &Path, label: &str) -> Result<(), CliError> {
    Base::remove_earlier(directory)?;
    for name in OF_SERVICE {
        files::remove_all(&directory.join(name))?;
    }
    let outsiders = OUTSIDERS.map(|it| fs::read_dir(directory.join(it)));
    for replica in outsiders.into_iter().flatten().flatten().flatten() {
        remove_in(&replica.path(), |name, _| name != "keys")?;
    }
    finish(directory, label)
}

/// Removes the copies of a replica whose sidecar has purged its own, and so has the app's data.
pub(super) fn of_replica(replica: &ReplicaDirectory, label: &str) -> Result<(), CliError> {
    remove_in(&replica.0, |name, is_directory| {
        // Such as `app.first` and `home.latest`.
        let is_aside = name
            .split_once('.')
            .is_some_and(|it| APP_FILES.contains(&it.0));
        let is_copy = is_aside || COPIES.iter().any(|it| name.starts_with(it));
        is_directory && is_copy && !APP_FILES.contains(&name)
    })?;
    finish(&replica.0, label)
}

fn remove_in(directory: &Path, is_copy: impl Fn(&str, bool) -> bool) -> Result<(), CliError> {
    for entry in fs::read_dir(directory).map_err(read_error(directory))? {
        let entry = entry.map_err(read_error(directory))?;
        let is_directory = entry.file_type().is_ok_and(|it| it.is_dir());
        if is_copy(&entry.file_name().to_string_lossy(), is_directory) {
            files::remove_all(&entry.path())?;
        }
    }
    Ok(())
}

/// A removal that a power failure undoes must not count as done.
fn finish(directory: &Path, label: &str) -> Result<(), CliError> {
    let synced = fs::File::open(directory).and_then(|it| Ok(nix::unistd::syncfs(it)?));
    synced.map_err(files::write_error(directory))?;
    Ok(files::write_atomically(
        &directory.join(PURGED_FILE),
        label.as_bytes(),
    )?)
}
