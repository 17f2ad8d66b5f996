//! The replicas that an export asks: running ones, stopped ones, or the one in a backup.

use std::fs::File;
use std::io;
use std::path::Path;
use std::sync::Arc;

use byzantine_base::error::SidecarError;
use byzantine_cli_base::files::paths::ReplicaDirectory;
use byzantine_cli_base::output;
use byzantine_config::{Config, StateKind};
use byzantine_host::project::Base;
use byzantine_host::scratch::Scratch;
use byzantine_maintenance::backup::export::{Exporter, Request};
use byzantine_proof::{Chain, Configuration, HttpSettings, Membership, Policy};
use byzantine_store::configurations::Configurations;

use crate::error::CliError;
use crate::kubernetes::kubectl::resource::pods;
use crate::kubernetes::kubectl::{Kubectl, RESOURCE, failure};
use crate::local::{configurations, unpacking};
use crate::service::backup_socket::{Failure, Place, Replica, Sink};
use crate::service::data::{self, ServiceRecord};
use crate::service::error::ServiceError;
use crate::service::target::ServiceArguments;
use crate::service::{activity, membership};

/// The chunks that are read ahead of those that are written.
const QUEUED_CHUNKS: usize = 4;

pub(super) struct Sources {
    pub(super) all: Vec<Source>,
    /// How many of them may lie. No replica is asked for this number.
    pub(super) faults: usize,
    /// Whether they are the running replicas of a `Directory` app.
    pub(super) takes_snapshots: bool,
    pub(super) is_backup: bool,
    _lock: Option<File>,
    _scratch: Option<Scratch>,
}

pub(super) enum Source {
    Running(Replica),
    /// A replica's number, and its files or why they cannot be read.
    Stored(usize, Result<Arc<Exporter>, String>),
}

impl Sources {
    pub(super) async fn of_service(service: &ServiceArguments) -> Result<Self, CliError> {
        let sources = if let Some(name) = &service.name {
            Self::in_cluster(&service.kubectl, name).await?
        } else if let Some(config) = service.local.sidecar()? {
            Self::of_sidecar(config)?
        } else {
            Self::of_run(&data::find(service.local.data())?)?
        };
        let (count, needed) = (sources.all.len(), sources.faults + 1);
        if count < needed {
            return Err(failure(
                format!("an export needs {needed} replicas that agree, and has {count} here"),
                "to trust one replica, run `byz online-backup`, and then `byz export --backup`",
            ));
        }
        Ok(sources)
    }

    /// `files` are the backup and the identity.
    pub(super) async fn of_backup(files: (&Path, &Path), policy: Policy) -> Result<Self, CliError> {
        let scratch = Scratch::create()?;
        let directory = scratch.path().join("backup");
        let backup = unpacking::unpack(files, policy, &directory).await?;
        let exporter = Exporter::of_backup(&directory, &backup, |roots, bases| {
            Base::check_out(&directory.join("shared"), roots, bases).map_err(CliError::from)
        })?;
        let source = Source::Stored(backup.replica.0.into(), Ok(Arc::new(exporter)));
        Ok(Self {
            is_backup: true,
            _scratch: Some(scratch),
            ..Self::new(vec![source], 0, false)
        })
    }

    /// Those with these numbers.
    pub(super) fn numbered(&self, numbers: &[usize]) -> Vec<&Source> {
        let all = self.all.iter();
        all.filter(|it| numbers.contains(&it.number())).collect()
    }

    const fn new(all: Vec<Source>, faults: usize, takes_snapshots: bool) -> Self {
        Self {
            all,
            faults,
            takes_snapshots,
            is_backup: false,
            _lock: None,
            _scratch: None,
        }
    }

    async fn in_cluster(kubectl: &Kubectl, name: &str) -> Result<Self, CliError> {
        let pods = pods(kubectl, name).await?;
        let resource = kubectl.get(&[RESOURCE, name]).await?;
        let text = resource["status"]["configuration"]["text"].as_str();
        let Some(configuration) = text.and_then(|it| Configuration::parse(it).ok()) else {
            let why = format!("the status of {name} has no configuration");
            return Err(failure(why, "wait until the service is ready"));
        };
        let members = configuration.membership();
        // A replica that is still joining is no witness.
        let pods = pods.into_iter().enumerate().take(members.n());
        let all = pods.filter_map(|(number, pod)| {
            let place = Place::Pod(kubectl.clone(), pod?);
            Some(Source::Running(Replica { number, place }))
        });
        let is_directory = resource["spec"]["app"]["state"]["type"] == "Directory";
        Ok(Self::new(all.collect(), members.f(), is_directory))
    }

    fn of_sidecar(config: Config) -> Result<Self, CliError> {
        let first = Membership::parse(&byzantine_cli_base::files::read_text(&config.membership)?);
        let first = first.map_err(|source| ServiceError::Membership { source })?;
        let faults = chain_in(&config.keys, first)?.current().membership().f();
        let is_directory = config.app.state.kind == StateKind::Directory;
        let (number, place) = (config.replica.into(), Place::Data(config.data));
        let all = vec![Source::Running(Replica { number, place })];
        Ok(Self::new(all, faults, is_directory))
    }

    fn of_run(directory: &Path) -> Result<Self, CliError> {
        let identity = ServiceRecord::read(directory)?.identity;
        let first = membership::read(directory)?;
        let chain = configurations::longest(directory, identity.replicas, &first, &mut Vec::new());
        // A replica can store a recovery of its own making, so its chain must not lower f.
        let faults = chain
            .current()
            .membership()
            .f()
            .max(identity.fault_tolerance);
        let replicas = (0..identity.replicas).map(|it| (it, ReplicaDirectory::of(directory, it)));
        if activity::is_running(directory) {
            let all = replicas.map(|(number, replica)| {
                let place = Place::Data(replica.ledger());
                Source::Running(Replica { number, place })
            });
            let is_directory = identity.state == "Directory";
            return Ok(Self::new(all.collect(), faults, is_directory));
        }
        let lock = data::lock(directory)?;
        if activity::is_switching(directory) {
            let why = "the service was stopped during a switch";
            return Err(failure(why, "start it with `byz run`, and try again"));
        }
        let all = replicas.map(|(number, replica)| {
            let opened = open_stopped(&replica, &first).map_err(|it| it.to_string());
            Source::Stored(number, opened.map(Arc::new))
        });
        Ok(Self {
            _lock: Some(lock),
            ..Self::new(all.collect(), faults, false)
        })
    }
}

fn chain_in(keys: &Path, first: Membership) -> Result<Chain, SidecarError> {
    Configurations::new(keys).load(first, HttpSettings::placeholder())
}

fn open_stopped(replica: &ReplicaDirectory, first: &Membership) -> Result<Exporter, CliError> {
    let config = Config::load_for(&replica.configuration(), None).map_err(SidecarError::from)?;
    if config.data.canonicalize().ok() != replica.ledger().canonicalize().ok() {
        let why = "its directory was moved since it last ran";
        return Err(failure(why, "start it with `byz run`, and try again"));
    }
    let chain = chain_in(&replica.keys(), first.clone())?;
    Ok(Exporter::of_stopped(config, &chain)?)
}

impl Source {
    pub(super) const fn number(&self) -> usize {
        match self {
            Self::Running(replica) => replica.number,
            Self::Stored(number, _) => *number,
        }
    }

    /// Gives the bytes of the response to `sink`. The text of a replica's failure is one line.
    pub(super) async fn ask(&self, request: Request, sink: Sink<'_>) -> Result<(), Failure> {
        let asked = match self {
            Self::Running(replica) => replica.ask(&request, sink).await.map(drop),
            Self::Stored(_, Ok(exporter)) => read(Arc::clone(exporter), request, sink).await,
            Self::Stored(_, Err(why)) => Err(Failure::Replica(why.clone())),
        };
        asked.map_err(|failure| match failure {
            Failure::Replica(why) => Failure::Replica(output::quoted(&why)),
            local @ Failure::Local(_) => local,
        })
    }
}

/// Reads on another thread, so that an interruption is noticed.
async fn read(exporter: Arc<Exporter>, request: Request, sink: Sink<'_>) -> Result<(), Failure> {
    let (sender, mut chunks) = tokio::sync::mpsc::channel(QUEUED_CHUNKS);
    let work = tokio::task::spawn_blocking(move || {
        exporter.respond(&request, &mut |bytes| {
            let sent = sender.blocking_send(bytes.to_vec());
            sent.map_err(|_| io::ErrorKind::BrokenPipe.into())
        })
    });
    while let Some(bytes) = chunks.recv().await {
        sink(&bytes)?;
    }
    let ended = work.await;
    let ended = ended.unwrap_or_else(|it| std::panic::resume_unwind(it.into_panic()));
    ended.map_err(|error| Failure::Replica(error.to_string()))
}
