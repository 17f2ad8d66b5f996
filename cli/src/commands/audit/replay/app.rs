//! An auditor's copy of the app, started and stopped as `byz run` does it for a replica.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use byzantine_base::config::Config;
use byzantine_behavior::LibraryVersion;
use byzantine_cli_base::files;
use byzantine_cli_base::files::paths::ReplicaDirectory;
use byzantine_host::app::command::Template;
use byzantine_host::app::control::Control;
use byzantine_host::app::instance::{Instance, free_port};
use byzantine_host::app::launch::{AppLaunch, Preload, Variables, Workspace};
use byzantine_host::app::process::Launch;
use byzantine_host::app::reader::ReaderFiles;
use byzantine_host::app::renewal::renew_instance;
use byzantine_host::app::upstream_ports::UpstreamPorts;
use byzantine_host::project::{AuditBase, Base, ProjectCopy};
use byzantine_resource::Outbound;
use byzantine_store::replay_settings::ReplaySettings;

use super::contacts::Contacts;
use super::reader::AuditedReader;
use crate::error::CliError;

/// One version of the app.
pub(super) struct AuditedVersion {
    command: Template,
    base: Arc<Base>,
    variables: Variables,
    contacts: Arc<Contacts>,
}

/// An app with a directory of its own.
pub(super) struct AuditedApp {
    directory: ReplicaDirectory,
    copy: ProjectCopy,
    launch: Launch,
    port: u16,
    instance: Option<Instance>,
    pub(super) reader: Option<AuditedReader>,
    _upstream_ports: UpstreamPorts,
    page: Option<PathBuf>,
    contacts: Arc<Contacts>,
}

impl AuditedVersion {
    pub(super) fn new(
        command: Template,
        base: &AuditBase,
        variables: Variables,
        contacts: Arc<Contacts>,
    ) -> Result<Self, CliError> {
        Ok(Self {
            base: base.open(command.layout())?,
            command,
            variables,
            contacts,
        })
    }
}

impl AuditedApp {
    /// Creates `home` with the app's files. Returns the configuration of a sidecar for it too.
    pub(super) fn prepare(
        version: &AuditedVersion,
        settings: &ReplaySettings,
        library: LibraryVersion,
        outbound: &Outbound,
        timeout: Duration,
        home: PathBuf,
    ) -> Result<(Self, Config), CliError> {
        std::fs::create_dir(&home).map_err(|source| CliError::Runtime { source })?;
        let (port, mut upstream_ports) = (free_port()?, UpstreamPorts::default());
        let mut config = settings.config(&home, port, timeout);
        let wiring = upstream_ports.wire(outbound, config.app.determinism.is_some())?;
        let variables = wiring.variables(&version.variables, library);
        config.outbound = wiring.section;
        let (copy, directory) = (
            ProjectCopy::new(&version.base, &home),
            ReplicaDirectory(home),
        );
        match &mut config.directory {
            Some(state) => {
                let roots = serde_json::from_value(serde_json::json!(copy.prepare_roots()?));
                state.roots = roots.expect("a copy's roots are those of a sidecar");
            }
            None => copy.reset()?,
        }
        let preload = config.app.determinism.as_ref().map(|it| Preload {
            library: it.library.clone(),
            page: it.page.clone(),
            behavior: library,
        });
        let builder = |port| {
            AppLaunch::new(&version.command, Workspace::Project(&copy), 0, port)
                .variables(&variables)
                .behavior(library)
                .preload(preload.clone())
                .restart_points(config.directory.is_some())
        };
        let (launch, mut reader) = (builder(port).build()?, None);
        if settings.reader_paths.is_some() {
            let files = ReaderFiles::create(&directory.0, 0)?;
            let port = free_port_besides(port)?;
            files.check_support()?;
            let launch = builder(port).reader(&files).build()?;
            reader = Some(AuditedReader::new(files, launch, port));
        }
        let app = Self {
            directory,
            copy,
            launch,
            port,
            instance: None,
            reader,
            _upstream_ports: upstream_ports,
            page: config.app.determinism.as_ref().map(|it| it.page.clone()),
            contacts: Arc::clone(&version.contacts),
        };
        Ok((app, config))
    }

    /// Starts a process, and waits until it listens.
    pub(super) async fn start(&mut self) -> Result<(), CliError> {
        self.copy.discard_layers()?;
        renew_instance(&self.directory.instance())?;
        self.instance = Some(Instance::start(&self.launch, self.port).await?);
        Ok(())
    }

    /// Lets a `Directory` app shut down at a restart point.
    pub(super) async fn terminate(&mut self) {
        self.kill_reader().await;
        if let Some(instance) = self.instance.take() {
            let control = Control::of(&self.directory);
            instance.terminate(control.wait_for_exit()).await;
            control.settle_files();
        }
    }

    /// Kills the app, whose files nobody needs any more, and removes them.
    pub(super) async fn finish(mut self) -> Result<(), CliError> {
        self.kill_reader().await;
        if let Some(instance) = self.instance {
            instance.kill().await;
        }
        if let Some(page) = &self.page {
            self.contacts.note(page);
        }
        Ok(files::remove_all(&self.directory.0)?)
    }

    async fn kill_reader(&mut self) {
        if let Some(reader) = &mut self.reader {
            reader.kill().await;
        }
    }
}

/// Nothing listens on `chosen` yet, so it counts as free too.
fn free_port_besides(chosen: u16) -> Result<u16, CliError> {
    loop {
        let port = free_port()?;
        if port != chosen {
            return Ok(port);
        }
    }
}
