//! An auditor's copy of the app, started and stopped as `byz run` does it for a replica.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use byzantine_sidecar::storage::replay_settings::ReplaySettings;
use byzantine_sidecar::{Behavior, Config};

use crate::app::command::{Template, Values};
use crate::app::control::Control;
use crate::app::instance::{Instance, free_port};
use crate::app::launch::{guarded_in, provided, renew_instance};
use crate::app::launcher;
use crate::app::process::Launch;
use crate::error::CliError;
use crate::files;
use crate::paths::ReplicaDirectory;
use crate::project::{AuditBase, Base, ProjectCopy};

/// Variables of an app, by name.
type Variables = Vec<(String, String)>;

/// One version of the app.
pub(super) struct AuditedVersion {
    command: Template,
    base: Arc<Base>,
    variables: Variables,
}

/// An app with a directory of its own. It must be finished, not dropped.
pub(super) struct AuditedApp {
    directory: ReplicaDirectory,
    view: ProjectCopy,
    launch: Launch,
    port: u16,
    instance: Option<Instance>,
}

impl AuditedVersion {
    pub(super) fn new(
        command: Template,
        base: &AuditBase,
        variables: Variables,
    ) -> Result<Self, CliError> {
        Ok(Self {
            base: base.open(command.layout())?,
            command,
            variables,
        })
    }
}

impl AuditedApp {
    /// Creates `place` with the app's files. Returns the configuration of a sidecar for it too.
    pub(super) fn prepare(
        version: &AuditedVersion,
        settings: &ReplaySettings,
        timeout: Duration,
        place: PathBuf,
    ) -> Result<(Self, Config), CliError> {
        let failed = |source| CliError::Runtime { source };
        std::fs::create_dir(&place).map_err(failed)?;
        let port = free_port().map_err(failed)?;
        let mut config = settings.config(&place, port, timeout);
        let (view, directory) = (
            ProjectCopy::new(&version.base, &place),
            ReplicaDirectory(place),
        );
        match &mut config.directory {
            Some(state) => {
                let roots = serde_json::from_value(serde_json::json!(view.prepare_roots()?));
                state.roots = roots.expect("a view's roots are those of a sidecar");
            }
            None => view.reset()?,
        }
        let mut agreed = Vec::new();
        if let Some(it) = &config.app.determinism {
            agreed = provided(&it.library, &it.page, &version.variables);
            let launched = settings.behavior() > Behavior::V1;
            agreed.extend(launched.then(|| launcher::variable(&it.page)));
        }
        let values = Values {
            port,
            replica: 0,
            data: &view.data_directory(),
        };
        let mut launch = guarded_in(&view, &version.command, &values, &agreed)?;
        if config.directory.is_some() {
            let lock = view.translate_path(Control::of(&directory).lock());
            launch.arguments.splice(1..1, ["--lock".into(), lock]);
        }
        let given = version.variables.iter();
        let given = given.map(|(name, value)| (name.clone(), view.translate(value)));
        let ours = launch.environment.len() - crate::app::launch::OWN_VARIABLES;
        launch.environment.splice(ours..ours, given);
        let app = Self {
            directory,
            view,
            launch,
            port,
            instance: None,
        };
        Ok((app, config))
    }

    /// Starts a process, and waits until it listens.
    pub(super) async fn start(&mut self) -> Result<(), CliError> {
        self.view.discard_layers()?;
        renew_instance(&self.directory.instance())?;
        self.instance = Some(Instance::launch(&self.launch, self.port).await?);
        Ok(())
    }

    /// Lets a `Directory` app shut down at a restart point.
    pub(super) async fn terminate(&mut self) {
        if let Some(instance) = self.instance.take() {
            let control = Control::of(&self.directory);
            instance.terminate(control.wait_for_exit()).await;
        }
    }

    /// Kills the app, whose files nobody needs any more, and removes them.
    pub(super) async fn finish(self) -> Result<(), CliError> {
        if let Some(instance) = self.instance {
            instance.kill().await;
        }
        Ok(files::remove_all(&self.directory.0)?)
    }
}
