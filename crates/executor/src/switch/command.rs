//! Rule 94: applies the command of `byz exec` to the old version's files before they are handed
//! over.

use std::sync::Arc;
use std::time::Duration;

use byzantine_base::runtime::tasks::run_blocking;
use byzantine_config::{Command, CommandResult, Operation};
use byzantine_proof::Switch;
use byzantine_store::configurations::Configurations;
use byzantine_store::directory_snapshots::{DirectorySnapshots, RestartPoint, Summary};

use super::Switching;
use super::new_version::SHOWN_PATHS;
use crate::Executor;
use crate::lifecycle::switch::Run;
use crate::switch_role::Role;

/// One run of a command may take `rollout.maxPause` divided by this. That leaves time for the two
/// runs of a trial, or for one run and the start of the new version.
const SHARE_OF_PAUSE: u64 = 3;

/// The command of a switch, on this replica.
pub(super) enum Ordered {
    /// The switch has no command.
    Nothing,
    /// This replica has not received the command yet.
    Awaited,
    Command(Command),
}

impl Switching {
    pub(super) fn command(&self, switch: &Switch, is_trial: bool) -> Result<Ordered, String> {
        if Operation::of_label(&switch.version) != Some(Operation::Exec) {
            return Ok(Ordered::Nothing);
        }
        if self.config.directory.is_none() || self.config.app.determinism.is_none() {
            return Err("A command needs a Directory app with provided determinism.".to_owned());
        }
        let given = Configurations::new(&self.config.keys).command(&switch.version, is_trial);
        Ok(given.map_or(Ordered::Awaited, Ordered::Command))
    }

    /// Stores the command's result for the administrator. Returns an error if the command has
    /// failed.
    fn judge(&self, result: &CommandResult, limit: Duration) -> Result<(), String> {
        let (file, text) = (
            self.config.data.join(CommandResult::FILE),
            serde_json::json!(result),
        );
        if let Err(error) = byzantine_files::write_atomically(&file, text.to_string().as_bytes()) {
            tracing::warn!(%error, "cannot keep the output of a command");
        }
        match result.code {
            Some(0) => Ok(()),
            Some(code) => Err(format!("The command exited with code {code}.")),
            None => Err(format!(
                "The command was killed, or did not end within {}, a third of rollout.maxPause.",
                humantime::format_duration(limit)
            )),
        }
    }
}

impl Executor {
    /// Runs the command on the stopped app's directories, unless the role ends first. A trial runs
    /// it twice, because results that differ here would also differ between replicas.
    pub(super) async fn apply(
        &mut self,
        command: &Command,
        switch: &Switch,
        (role, point): (&Role, RestartPoint),
    ) -> Result<(), String> {
        // Peers fetch from this version's handover store, which must never hold the files from
        // before the command. Use the next version's store for those.
        let scratch = self.switching.versions.handover(&switch.version);
        let scratch = scratch.map_err(|error| error.to_string())?;
        let scratch = scratch.directories().ok_or("the app has no directory")?;
        let ended = self.switching.roles.clone().until(|now| now != role);
        let is_trial = role.pause().is_none();
        let applied = tokio::select! {
            applied = self.run_all(command, switch, scratch, (point, is_trial)) => applied,
            () = ended => Err("The switch ended before the command did.".to_owned()),
        };
        let scratch = Arc::clone(scratch);
        // Anything left after a failure is removed with that version's directory.
        let _ = run_blocking(move || {
            scratch.clear();
            scratch.collect_garbage()
        })
        .await;
        applied
    }

    async fn run_all(
        &mut self,
        command: &Command,
        switch: &Switch,
        scratch: &Arc<DirectorySnapshots>,
        (point, is_trial): (RestartPoint, bool),
    ) -> Result<(), String> {
        let run = Run {
            command,
            label: &switch.version,
            files: (Arc::clone(scratch), export(scratch, point).await?),
            limit: Duration::from_millis(switch.max_pause_ms / SHARE_OF_PAUSE),
        };
        self.run_once(&run, is_trial).await?;
        if !is_trial {
            return Ok(());
        }
        let first = export(scratch, point).await?;
        self.run_once(&run, is_trial).await?;
        let second = export(scratch, point).await?;
        if first == second {
            return Ok(());
        }
        let paths = scratch.differing_paths(&first, &second, SHOWN_PATHS);
        Err(format!(
            "The command ran twice on the same files, and the results differ in {}. It must depend \
             on nothing but the files and its input.",
            paths.map_err(|error| error.to_string())?.join(", ")
        ))
    }

    async fn run_once(&mut self, run: &Run<'_>, is_trial: bool) -> Result<(), String> {
        let mut result = self.lifecycle.run_command(run).await?;
        (result.label, result.is_trial) = (run.label.to_owned(), is_trial);
        self.switching.judge(&result, run.limit)
    }
}

async fn export(store: &Arc<DirectorySnapshots>, point: RestartPoint) -> Result<Summary, String> {
    let store = Arc::clone(store);
    let exported = run_blocking(move || store.export(point)).await;
    exported.map_err(|error| format!("The app's files cannot be copied: {error}."))
}
