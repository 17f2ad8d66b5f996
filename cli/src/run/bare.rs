//! An unreplicated instance of a service's app, with the files that a new replica would have.

use std::path::Path;

use tempfile::TempDir;

use super::version::Serving;
use crate::app::command::Values;
use crate::app::instance::{Instance, free_port};
use crate::app::launch::{OWN_VARIABLES, guarded, guarded_in};
use crate::data::ReplicaDirectory;
use crate::error::CliError;
use crate::output;
use crate::project::{Base, ProjectCopy};
use crate::removal;

/// A running app in a temporary directory. It must be stopped, not dropped.
pub(crate) struct BareApp {
    instance: Instance,
    /// Keeps the mount point of the view locked.
    _view: Option<ProjectCopy>,
    _scratch: ScratchDirectory,
}

/// A view can contain read-only directories, which `TempDir` alone would leave behind.
struct ScratchDirectory(TempDir);

impl BareApp {
    /// Starts the app that serves in the data directory `directory`, whose command is `words`, and
    /// waits until it listens. Its `{replica}` is `number`, which no replica may have: it could
    /// name that replica's own store.
    pub(crate) async fn start(
        directory: &Path,
        words: &[String],
        number: usize,
    ) -> Result<Self, CliError> {
        let failed = |source| CliError::Runtime { source };
        let directory = std::path::absolute(directory).map_err(failed)?;
        let serving = Serving::read(&directory, words)?;
        let (command, mut variables) = (serving.command, serving.variables);
        let scratch = ScratchDirectory(tempfile::tempdir().map_err(failed)?);
        let root = scratch.0.path();
        let base = Base::serving(&serving.project, &directory, command.layout())?;
        let view = base.map(|base| ProjectCopy::new(&base, root));
        let port = free_port().map_err(failed)?;
        let data = ReplicaDirectory(root.to_owned()).app();
        let values = Values {
            port,
            replica: number,
            data: &data,
        };
        let mut launch = if let Some(view) = &view {
            view.reset()?;
            for (_, value) in &mut variables {
                *value = view.translate(value);
            }
            guarded_in(view, &command, &values, &[])?
        } else {
            std::fs::create_dir(&data).map_err(failed)?;
            guarded(&command, &values, root, &[])?
        };
        let ours = launch.environment.len() - OWN_VARIABLES;
        launch.environment.splice(ours..ours, variables);
        Ok(Self {
            instance: Instance::launch(&launch, port).await?,
            _view: view,
            _scratch: scratch,
        })
    }

    /// Where it listens.
    pub(crate) fn port(&self) -> u16 {
        self.instance.port()
    }

    /// Ends it, and removes its files.
    pub(crate) async fn stop(self) {
        self.instance.stop().await;
    }
}

impl Drop for ScratchDirectory {
    fn drop(&mut self) {
        if let Err(error) = removal::remove(self.0.path()) {
            output::warn(error);
        }
    }
}
