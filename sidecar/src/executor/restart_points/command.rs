//! Rule 94: one run of an administrator's command on the files of the stopped app.

use std::sync::Arc;
use std::time::Duration;

use byzantine_config::{Command, CommandResult};

use super::RestartPoints;
use crate::executor::app::caller::Caller;
use crate::executor::app::health::Health;
use crate::storage::directory_snapshots::{DirectorySnapshots, Summary};

/// What a run consists of.
pub(in crate::executor) struct Run<'a> {
    pub(in crate::executor) command: &'a Command,
    /// That of the version which it leads to.
    pub(in crate::executor) label: &'a str,
    /// The files that it starts from.
    pub(in crate::executor) files: (Arc<DirectorySnapshots>, Summary),
    pub(in crate::executor) limit: Duration,
}

impl RestartPoints {
    /// Returns when no process of the command is left. It runs on restored files, which never pass
    /// for those of an app that served, so no copy or replay has its changes.
    pub(in crate::executor) async fn run_command(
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
        // The supervisor connects again when it has ended them all.
        drop(self.kill().await);
        result.map_err(|error| format!("The command could not be started: {error}."))
    }
}
