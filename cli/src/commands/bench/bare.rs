//! An unreplicated instance of a service's app, with the files that a new replica would have.

use std::path::{Path, PathBuf};

use byzantine_cli_base::files::paths::ReplicaDirectory;
use byzantine_cli_base::files::paths::SERVING_FILE;
use byzantine_host::app::command::Template;
use byzantine_host::app::instance::{Instance, free_port};
use byzantine_host::app::launch::{AppLaunch, Variables, Workspace};
use byzantine_host::app::opt_outs::OptOuts;
use byzantine_host::app::upstream_ports;
use byzantine_host::executable;
use byzantine_host::project::{Base, ProjectArguments, ProjectCopy};
use byzantine_host::scratch::Scratch;

use crate::error::CliError;
use crate::local::versions::{Description, is_confined};

/// A running app in a temporary directory. The fields are dropped in this order.
pub(super) struct BareApp {
    instance: Instance,
    /// Keeps the mount point of the view locked.
    _copy: Option<ProjectCopy>,
    _scratch: Scratch,
}

/// What is needed to start the version that serves, apart from its files.
struct Serving {
    command: Template,
    /// The manifest's variables that all replicas share. The others may name a replica's own store.
    variables: Variables,
    project: ProjectArguments,
}

impl BareApp {
    /// Starts the app that serves in the data directory `directory`, whose command is `words`, and
    /// waits until it listens. Its `{replica}` is `number`, which no replica may have: it could
    /// name that replica's own store.
    pub(super) async fn start(
        directory: &Path,
        words: &[String],
        number: usize,
    ) -> Result<Self, CliError> {
        let failed = |source| CliError::Runtime { source };
        let directory = std::path::absolute(directory).map_err(failed)?;
        let serving = Serving::read(&directory, words)?;
        OptOuts::refuse_variables()?;
        let command = serving.command.with(OptOuts::recorded(&directory)?);
        let variables = serving.variables;
        let scratch = Scratch::create()?;
        let root = scratch.path();
        let base = Base::serving(&serving.project, &directory, command.layout())?;
        let copy = base.map(|base| ProjectCopy::new(&base, root));
        let (port, home) = (free_port()?, ReplicaDirectory(root.to_owned()));
        let workspace = if let Some(copy) = &copy {
            copy.reset()?;
            Workspace::Project(copy)
        } else {
            std::fs::create_dir(home.app()).map_err(failed)?;
            Workspace::Legacy(&home)
        };
        let launch = AppLaunch::new(&command, workspace, number, port)
            .variables(&variables)
            .sparing_home(true)
            .confining(is_confined(&directory)?)
            .build()?;
        Ok(Self {
            instance: Instance::start(&launch, port).await?,
            _copy: copy,
            _scratch: scratch,
        })
    }

    /// Where it listens.
    pub(super) fn port(&self) -> u16 {
        self.instance.port()
    }

    /// Ends it, and removes its files.
    pub(super) async fn stop(self) {
        self.instance.stop().await;
    }
}

impl Serving {
    /// The version in `directory`. The command `words` is used if an early release described none.
    fn read(directory: &Path, words: &[String]) -> Result<Self, CliError> {
        let Some(stored) = Description::read(&directory.join(SERVING_FILE))? else {
            return Ok(Self {
                command: Template::new(words, &executable::directory())?,
                variables: Vec::new(),
                project: ProjectArguments::default(),
            });
        };
        let mut variables =
            upstream_ports::closed(&[stored.upstreams, stored.removed_upstreams].concat());
        let own: Vec<_> = stored.overrides.iter().flat_map(|it| &it.env).collect();
        let all = stored.app.env.into_iter();
        let shared = all.filter(|it| own.iter().all(|other| other.name != it.name));
        variables.extend(shared.filter_map(|it| Some((it.name, it.value?))));
        Ok(Self {
            command: Template::recorded(PathBuf::from(stored.program), stored.command),
            variables,
            project: ProjectArguments::with_copy(stored.in_copy),
        })
    }
}
