//! What a purge would do, and what speaks against one.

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
  what the app's files still hold, such as the free pages of a database before VACUUM
  backups, exports and archives, and what the app and the sidecars have printed to their logs
  the times, sizes and hashes in the ledger, and the names of the deleted files that the app started from
  the data files in your project or on an adopted volume, which the replicas no longer need
  the manifest
  the replicas' copies of project files that state.exclude or state.logs names
  the disk's own copies, such as freed blocks and volume snapshots
  whatever a faulty replica has kept";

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

/// Refuses what the settings of `byz run` rule out, and names its archive.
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
    Ok(archive.map(line).collect())
}

/// `places` are sentences about this service's own archive and volumes.
pub(super) fn text(statuses: &Statuses, places: &[String]) -> String {
    let silent = statuses.iter().filter(|(_, status)| status.is_none());
    let silent = silent.map(|(it, _)| {
        format!("Replica {it} does not respond. It purges once it has loaded the snapshot.")
    });
    let parts = [REMOVED, UNREACHED].map(str::to_owned).into_iter();
    parts
        .chain(places.iter().cloned())
        .chain(silent)
        .collect::<Vec<_>>()
        .join("\n")
}
