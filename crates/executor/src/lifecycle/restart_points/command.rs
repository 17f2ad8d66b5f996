//! Rule 94: runs the command of `byz exec` once on the files of the stopped app.

use std::sync::Arc;
use std::time::Duration;

use byzantine_config::{Command, CommandResult};
use byzantine_store::directory_snapshots::{DirectorySnapshots, Summary};

use super::RestartPoints;
use crate::app::caller::Caller;
use crate::app::health::Health;

/// The parameters of one run of a command.
pub(crate) struct Run<'a> {
    pub(crate) command: &'a Command,
    /// The label of the app version that results from the command.
    pub(crate) label: &'a str,
    /// The snapshot on which the command runs, and its store.
    pub(crate) files: (Arc<DirectorySnapshots>, Summary),
    pub(crate) limit: Duration,
}

impl RestartPoints {
    /// Runs the command, and returns when all of its processes have ended. It runs on restored
    /// files, which are never recorded as those of a serving app, so its changes reach neither the
    /// kept files nor a replay.
    pub(crate) async fn run_command(
        &mut self,
        run: &Run<'_>,
        app: &mut Caller,
        health: &Health,
    ) -> Result<CommandResult, String> {
        let stopped = self.kill().await;
        let restored = self.replace_files(app, (health, 0), Some(run.files.clone()));
        let restored = restored.await;
        restored
            .map_err(|error| format!("Preparing the files for the command failed: {error}."))?;
        health.rebuilding("Running an administrator's command.");
        let confined = app
            .inputs()
            .start_command(run.label, run.files.1.point.time);
        confined
            .map_err(|error| format!("The command's connections cannot be blocked: {error}."))?;
        let result = self
            .command_files
            .run(stopped, run.command, run.limit)
            .await;
        // The supervisor connects again once it has ended all processes of the command.
        drop(self.kill().await);
        result.map_err(|error| format!("The command could not be started: {error}."))
    }
}
