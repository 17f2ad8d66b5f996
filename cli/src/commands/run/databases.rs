//! Looks after the `SQLite` databases of a `Memory` app, whose files are reset at each start.
//!
//! The next replay must reproduce the databases that a quorum had; see [`ServedDatabases`]. They are
//! read before the apps are stopped, because a shutdown may rearrange them. A run that was killed leaves
//! that to the next one.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use byzantine_cli_base::files::{FileError, write_error};
use byzantine_cli_base::output::foreign;
use byzantine_executor::{SERVED_DATABASES, ServedDatabases};
use byzantine_host::console::Console;
use byzantine_host::project::ProjectCopy;
use byzantine_proof::Membership;
use byzantine_store::versions;
use tokio::sync::watch;
use tokio::task::block_in_place;

use super::directory::RunDirectory;
use crate::service::target::spaced;

/// The pause between two searches for a database doubles from the first to the second.
const SEARCH_PAUSES: [Duration; 2] = [Duration::from_secs(1), Duration::from_secs(30)];

/// What the apps of one run had when it ended.
#[derive(Default)]
pub(super) struct Observed(Mutex<Vec<ServedDatabases>>);

impl Observed {
    /// Reads the databases of a replica's app, and demands them of all replicas of its version once a
    /// quorum has the same. It blocks.
    pub(super) fn add(
        &self,
        run: &RunDirectory,
        replica: usize,
        members: &Membership,
    ) -> Result<(), FileError> {
        let (home, copy) = (run.replica(replica), run.project_copy(replica));
        let instance = home.instance();
        let Some(copy) = copy.filter(|_| !instance.with_file_name(SERVED_DATABASES).exists())
        else {
            return Ok(());
        };
        let records = versions::directory(&home.ledger(), &home.active_label());
        let databases = copy.databases_written_after(&instance);
        let Some(own) = ServedDatabases::observe(&instance, &records, &databases) else {
            return Ok(());
        };
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.push(own.clone());
        if all.iter().filter(|other| **other == own).count() >= members.order_quorum() {
            let homes = (0..members.n()).map(|other| run.replica(other));
            for other in homes.filter(|other| other.active_label() == home.active_label()) {
                let instance = other.instance();
                own.demand(&instance).map_err(write_error(&instance))?;
            }
        }
        Ok(())
    }
}

/// Names the command for the state type `Directory`, once the app has a database. `calls` is the
/// number of the service's requests, which is known once it is ready.
pub(super) async fn suggest_directory(
    copy: ProjectCopy,
    mut calls: watch::Receiver<Option<u64>>,
    console: Console,
) {
    let [mut pause, longest] = SEARCH_PAUSES;
    // The sender is dropped when the run stops.
    while calls.wait_for(Option::is_some).await.is_ok() && calls.has_changed().is_ok() {
        if let Some(database) = block_in_place(|| copy.any_database()) {
            let arguments = std::env::args_os().skip(1);
            let arguments = arguments.map(|word| word.to_string_lossy().into_owned());
            let is_unused = *calls.borrow() == Some(0);
            let text = format!(
                "the app has the database {}, but without --state its files are reset and all \
                 requests are replayed at every start\n  next: {}",
                foreign::line(database.display()),
                next_step(arguments.collect(), is_unused),
            );
            return console.announce(text).await;
        }
        tokio::time::sleep(pause).await;
        pause = longest.min(pause * 2);
    }
}

/// `arguments` are those of this run.
fn next_step(mut arguments: Vec<String>, is_unused: bool) -> String {
    let end = arguments.iter().position(|word| word == "--");
    let command = arguments.split_off(end.unwrap_or(arguments.len()));
    arguments.retain(|word| !["--fresh", "--switch", "--no-switch"].contains(&word.as_str()));
    let (options, effect) = if is_unused {
        let effect =
            "before you send requests; --fresh deletes this service, so omit it afterwards";
        (&["--fresh"][..], effect)
    } else {
        let effect = "to convert this service; in place of /, name a page that shows all its data";
        (&["--switch", "--compare-path", "/"][..], effect)
    };
    let added = ["--state", "directory"].iter().chain(options);
    arguments.extend(added.map(|word| (*word).to_owned()).chain(command));
    let command = foreign::line(spaced(arguments));
    format!("to keep the files, press Ctrl-C and run `byz{command}` {effect}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_service_without_requests_is_advised_to_start_afresh() {
        let arguments = "run --fresh --port 80 -- app --fresh {port}".split(' ');
        let command = |is_unused| {
            let text = next_step(arguments.clone().map(str::to_owned).collect(), is_unused);
            text.split('`').nth(1).unwrap().to_owned()
        };
        let expected = |options| {
            format!("byz run --port 80 --state directory {options} -- app --fresh '{{port}}'")
        };
        assert_eq!(command(true), expected("--fresh"));
        assert_eq!(command(false), expected("--switch --compare-path /"));
    }
}
