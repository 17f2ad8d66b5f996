//! The replicas for which an administrator speaks: one sidecar, those of `byz run`, or a service's pods.

use std::path::PathBuf;
use std::time::Duration;

use byzantine_cli_base::files::paths::ReplicaDirectory;
use byzantine_cli_base::output;
use byzantine_config::CommandResult;
use byzantine_recovery::Order;
#[cfg(target_os = "linux")]
use byzantine_store::orders::Orders;
use futures_util::future::join_all;
use serde::de::DeserializeOwned;

use super::{ServiceArguments, data_words, pod_words};
use crate::client::http_client::{HttpClient, document, parse_url};
use crate::error::CliError;
use crate::kubernetes::kubectl::resource::pods;
use crate::kubernetes::kubectl::{Kubectl, KubectlError, POD_CONFIG, REQUEST_TIMEOUT, failure};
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

    /// On Kubernetes, says once in which namespace and context they are.
    pub(crate) async fn note_place(&self) {
        if let Some(Place::Pod { cluster, .. }) = self.all.first().map(|it| &it.place) {
            cluster.note_place().await;
        }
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
        self.note_place().await;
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
            Place::Pod { cluster, pod } => self.run(cluster, pod, "command-result").await.ok()?,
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
            #[cfg(target_os = "linux")]
            Place::Local { data, .. } => Orders::of(data).give(order).map_err(|error| {
                let next = "run this as the sidecar's user, and check its disk";
                failed(format!("{}: {error}", data.display()), next)
            })?,
            #[cfg(not(target_os = "linux"))]
            Place::Local { .. } => return Err(CliError::NeedsLinux),
            Place::Pod { cluster, pod } => {
                let ran = self.run(cluster, pod, &order.to_command()).await;
                ran.map(drop).map_err(|why| {
                    let next = "check that you may create pods/exec, and run this again";
                    failed(format!("pod/{pod}: {why}"), next)
                })?;
            }
        }
        Ok(self.number)
    }

    /// Runs a subcommand of the sidecar in its pod, and returns the output.
    async fn run(&self, cluster: &Kubectl, pod: &str, line: &str) -> Result<Vec<u8>, KubectlError> {
        let line = format!("{line} {POD_CONFIG} --replica={}", self.number);
        let words: Vec<&str> = line.split(' ').collect();
        Ok(cluster
            .run_sidecar(pod, &words, REQUEST_TIMEOUT)
            .await?
            .stdout)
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
