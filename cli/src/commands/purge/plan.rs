//! What a purge would do, and what speaks against one.

use byzantine_behavior::Feature;
use byzantine_status::Status;
use byzantine_switch::Hold;

use crate::error::CliError;
use crate::kubernetes::kubectl::failure;
use crate::service::target::Replicas;

const REMOVED: &str = "\
This cannot be undone. The service pauses, and restarts from a new certified snapshot. Every replica then removes:
  the bodies of all earlier requests and responses, and the free space in its ledger and journal
  older snapshots, kept and displaced files, earlier versions, and recorded differences
  the files that the app started from, as far as it has changed or deleted them
  the app's own log files that state.logs names
Saved proofs still verify. The retry of an earlier request gets a 410, and does not run.
No audit can replay the earlier requests from the replicas any more.";

const UNREACHED: &str = "\
It cannot reach:
  what the app's files still hold, such as the free pages of a database before VACUUM, or the journal of an encrypted one
  backups, exports and archives
  what the app, the sidecars and the relay have printed to their logs, which can include paths
  the times, sizes and hashes in the ledger, and the names of the deleted files that the app started from
  the data files in your project or on an adopted volume, which the replicas no longer need
  the manifest, and on Kubernetes what the API server has kept of spec.exec
  the replicas' copies of project files that state.exclude or state.logs names
  the disk's own copies, such as freed blocks and volume snapshots
  whatever a faulty replica has kept";

const LOGS: &str = "app.log*, sidecar.log* and relay.log*";

const KEPT_JOURNALS: &str = "Until the service has behavior version 9, the journals of SQLite keep \
    deleted rows too. `byz status` says what delays that version.";

type Statuses = [(usize, Option<Status>)];

/// Refuses a purge against which a replica has a reason.
pub(super) fn check(statuses: &Statuses, words: &str) -> Result<(), CliError> {
    for (number, status) in statuses {
        let Some(status) = status else { continue };
        let Some(held) = &status.held else {
            let why = format!("the sidecar of replica {number} is of a release that cannot purge");
            return Err(failure(why, "upgrade it first"));
        };
        if let Some(obstacle) = &held.purge_obstacle {
            let why = format!("replica {number} cannot be purged: {obstacle}");
            return Err(failure(why, format!("see `byz status{words}`")));
        }
    }
    Ok(())
}

/// Refuses what the settings of `byz run` rule out, and names its logs and its archive.
pub(super) fn check_local(replicas: &Replicas) -> Result<Vec<String>, CliError> {
    let files = replicas.directory.iter().flat_map(|directory| {
        let replica = |it| byzantine_cli_base::files::paths::ReplicaDirectory::of(directory, it);
        replicas
            .numbers()
            .map(move |it| replica(it).configuration())
    });
    let Some(config) = files
        .into_iter()
        .find_map(|it| byzantine_config::Config::load_for(&it, None).ok())
    else {
        return Ok(Vec::new());
    };
    let refuse = |hold: Hold| Err(failure(hold, hold.next_step()));
    if config.directory.is_none() {
        return refuse(Hold::NotDirectory);
    } else if config.http.public_ledger {
        return refuse(Hold::PublicLedger);
    }
    let archive = config.ledger.archive.iter().filter_map(|it| it.parent());
    let line = |it: &std::path::Path| {
        format!(
            "The archive in {} first gets all earlier requests and responses, and keeps them.",
            it.display()
        )
    };
    let logs = replicas.directory.iter().map(|it| {
        format!(
            "The logs are the files in {} with the names {LOGS}.",
            it.display()
        )
    });
    Ok(logs.chain(archive.map(line)).collect())
}

/// `places` are sentences about this service's own archive and volumes.
pub(super) fn text(statuses: &Statuses, places: &[String]) -> String {
    let silent = statuses.iter().filter(|(_, status)| status.is_none());
    let silent = silent.map(|(it, _)| {
        format!("Replica {it} does not respond. It purges once it has loaded the snapshot.")
    });
    let mut versions = statuses
        .iter()
        .filter_map(|(_, it)| Some(it.as_ref()?.behavior));
    let keeps_journals = versions.any(|it| !Feature::PurgedJournals.is_in(it));
    let parts = [REMOVED, UNREACHED].into_iter();
    parts
        .chain(keeps_journals.then_some(KEPT_JOURNALS))
        .map(str::to_owned)
        .chain(places.iter().cloned())
        .chain(silent)
        .collect::<Vec<_>>()
        .join("\n")
}
