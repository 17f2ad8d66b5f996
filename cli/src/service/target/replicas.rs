//! The replicas for which an administrator speaks: one sidecar, those of `byz run`, or a service's pods.

use std::path::{Path, PathBuf};
use std::time::Duration;

use byzantine_cli_base::files::paths::ReplicaDirectory;
use byzantine_cli_base::output;
use byzantine_config::CommandResult;
use byzantine_proof::Digest;
use byzantine_recovery::Position;
use futures_util::future::join_all;
use serde::de::DeserializeOwned;

use super::{ServiceArguments, data_words, pod_words};
use crate::client::http_client::{HttpClient, document, parse_url};
use crate::error::CliError;
use crate::kubernetes::kubectl::resource::pods;
use crate::kubernetes::kubectl::{Kubectl, POD_CONFIG, REQUEST_TIMEOUT, failure};
use crate::service::activity::has_no_sidecar;
use crate::service::data::{self, ServiceRecord};

const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// The replicas of this administrator.
pub(crate) struct Replicas {
    all: Vec<Replica>,
    /// The arguments with which an advised command finds them, each after a space.
    pub(crate) words: String,
    /// The data directory, if they are those of `byz run`.
    pub(crate) directory: Option<PathBuf>,
}

struct Replica {
    number: usize,
    place: Place,
}

enum Place {
    Local { admin: String, data: PathBuf },
    Pod { cluster: Kubectl, pod: String },
}

/// What an administrator leaves in a replica's data directory for its sidecar.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Order {
    Void(Position),
    /// Asks for a snapshot that has this call.
    Snapshot(u64),
    /// Asks to stop a serving app in order, and to keep its files.
    Stop,
    /// Asks to do that at a restart point that has this call, for a limited time; `None` ends it.
    Pause(Option<u64>),
    Files {
        digest: Digest,
        finished: u64,
        accepts_loss: bool,
    },
}

impl Replicas {
    pub(crate) async fn find(service: &ServiceArguments) -> Result<Self, CliError> {
        if let Some(name) = &service.name {
            return Self::in_pods(&service.kubectl, name).await;
        }
        if cfg!(not(target_os = "linux")) {
            return Err(CliError::NeedsLinux);
        }
        #[cfg(target_os = "linux")]
        if let Some(config) = service.local.sidecar()? {
            let (admin, data) = (data::admin_of(&config), config.data);
            let (number, place) = (config.replica.into(), Place::Local { admin, data });
            return Ok(Self {
                all: vec![Replica { number, place }],
                words: super::spaced(service.local.sidecar_words()),
                directory: None,
            });
        }
        let directory = data::find(service.local.data())?;
        let admins = ServiceRecord::read(&directory)?.admins().into_iter();
        let replica = |(number, admin)| {
            let data = ReplicaDirectory::of(&directory, number).ledger();
            let place = Place::Local { admin, data };
            Replica { number, place }
        };
        Ok(Self {
            all: admins.enumerate().map(replica).collect(),
            words: data_words(&directory),
            directory: Some(directory),
        })
    }

    /// The members of a service that have a pod in this cluster.
    pub(crate) async fn in_pods(kubectl: &Kubectl, name: &str) -> Result<Self, CliError> {
        let pods = pods(kubectl, name).await?.into_iter().enumerate();
        let replica = |(number, pod): (usize, Option<String>)| {
            let (cluster, pod) = (kubectl.clone(), pod?);
            let place = Place::Pod { cluster, pod };
            Some(Replica { number, place })
        };
        Ok(Self {
            all: pods.filter_map(replica).collect(),
            words: pod_words(name, kubectl),
            directory: None,
        })
    }

    /// Their numbers, in the order of the answers of [`Self::ask`].
    pub(crate) fn numbers(&self) -> impl Iterator<Item = usize> {
        self.all.iter().map(|it| it.number)
    }

    /// Reads a page of all admin ports at the same time. If none responds, the error lists the attempts.
    pub(crate) async fn ask<T: DeserializeOwned>(
        &self,
        page: &str,
    ) -> Result<Vec<Option<T>>, String> {
        let answers = join_all(self.all.iter().map(|it| it.ask(page))).await;
        if answers.iter().any(Result::is_ok) {
            return Ok(answers.into_iter().map(Result::ok).collect());
        }
        let failures = answers.into_iter().filter_map(Result::err);
        let attempts: Vec<String> = failures.map(|it| format!("  {it}")).collect();
        Err(attempts.join("\n"))
    }

    /// How the last command has ended on each replica that tells, with its number.
    pub(crate) async fn command_results(&self) -> Vec<(usize, CommandResult)> {
        let results = join_all(self.all.iter().map(Replica::command_result)).await;
        let numbered = self.numbers().zip(results);
        numbered
            .filter_map(|(number, it)| Some((number, it?)))
            .collect()
    }

    /// Gives an order to the replicas with the chosen numbers, and returns the numbers of those that
    /// have it. It fails only if none takes it.
    pub(crate) async fn give(
        &self,
        order: Order,
        is_chosen: impl Fn(usize) -> bool,
    ) -> Result<Vec<usize>, CliError> {
        let chosen = self.all.iter().filter(|it| is_chosen(it.number));
        let (mut given, mut errors) = (Vec::new(), Vec::new());
        for result in join_all(chosen.map(|it| it.give(order))).await {
            match result {
                Ok(number) => given.push(number),
                Err(error) => errors.push(error),
            }
        }
        let failed = errors.pop_if(|_| given.is_empty());
        for error in errors {
            output::warn(&error);
        }
        failed.map_or(Ok(given), Err)
    }
}

impl Replica {
    async fn command_result(&self) -> Option<CommandResult> {
        let text = match &self.place {
            Place::Local { data, .. } => std::fs::read(data.join(CommandResult::FILE)).ok()?,
            Place::Pod { cluster, pod } => {
                let line = format!("command-result {POD_CONFIG} --replica={}", self.number);
                let words: Vec<&str> = line.split(' ').collect();
                cluster
                    .run_sidecar(pod, &words, REQUEST_TIMEOUT)
                    .await
                    .ok()?
                    .stdout
            }
        };
        serde_json::from_slice(&text).ok()
    }

    async fn give(&self, order: Order) -> Result<usize, CliError> {
        let what = match order {
            Order::Snapshot(_) | Order::Stop | Order::Pause(_) => "request",
            Order::Void(_) | Order::Files { .. } => "approval",
        };
        let failed = |why, next| failure(format!("cannot record the {what} in {why}"), next);
        match &self.place {
            Place::Local { data, .. } => order.write(data).map_err(|error| {
                let next = "run this as the sidecar's user, and check its disk";
                failed(format!("{}: {error}", data.display()), next)
            })?,
            Place::Pod { cluster, pod } => {
                let line = format!("{} {POD_CONFIG} --replica={}", order.words(), self.number);
                let words: Vec<&str> = line.split(' ').collect();
                let ran = cluster.run_sidecar(pod, &words, REQUEST_TIMEOUT).await;
                ran.map(drop).map_err(|why| {
                    let next = "check that you may create pods/exec, and run this again";
                    failed(format!("pod/{pod}: {why}"), next)
                })?;
            }
        }
        Ok(self.number)
    }

    async fn ask<T: DeserializeOwned>(&self, page: &str) -> Result<T, String> {
        match &self.place {
            Place::Local { admin, data } => {
                let url = parse_url(&format!("{admin}{page}")).map_err(|it| it.to_string())?;
                let answer = HttpClient::new().get(&url, ANSWER_TIMEOUT).await;
                let status = answer.ok().and_then(|it| document(&it));
                if status.is_some() && has_no_sidecar(data) {
                    let data = data.display();
                    return Err(format!("{url} is another service: no sidecar uses {data}"));
                }
                status.ok_or_else(|| url.to_string())
            }
            Place::Pod { cluster, pod } => {
                let status = cluster.admin_page(pod, page).await;
                status.map_err(|why| format!("pod/{pod}: {why}"))
            }
        }
    }
}

impl Order {
    /// The subcommand of the sidecar that writes it.
    fn words(self) -> String {
        match self {
            Self::Void(request) => format!("void {request}"),
            Self::Snapshot(covering) => format!("request-snapshot {covering}"),
            Self::Stop => "request-files".to_owned(),
            Self::Pause(Some(covering)) => format!("request-pause {covering}"),
            Self::Pause(None) => "request-pause".to_owned(),
            Self::Files {
                digest,
                finished,
                accepts_loss,
            } => {
                let loss = if accepts_loss { " --accept-loss" } else { "" };
                format!("approve-files {digest} {finished}{loss}")
            }
        }
    }

    #[cfg(target_os = "linux")]
    fn write(self, data: &Path) -> std::io::Result<()> {
        use byzantine_store::point_orders::{
            FilesApproval, FilesRequest, PauseRequest, SnapshotRequest,
        };
        use byzantine_store::void_approval::VoidApproval;
        match self {
            Self::Void(request) => VoidApproval::of(data).give(request),
            Self::Snapshot(covering) => SnapshotRequest::of(data).make(covering),
            Self::Stop => FilesRequest::of(data).make(),
            Self::Pause(covering) => PauseRequest::of(data).set(covering),
            Self::Files {
                digest,
                finished,
                accepts_loss,
            } => FilesApproval::of(data).give(digest, finished, accepts_loss),
        }
    }

    #[cfg(not(target_os = "linux"))]
    #[allow(
        clippy::unused_self,
        reason = "it has the signature of the one for Linux"
    )]
    fn write(self, _: &Path) -> Result<(), CliError> {
        Err(CliError::NeedsLinux)
    }
}
