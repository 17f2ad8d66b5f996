//! The replicas for which `byz void` speaks: one sidecar, those of `byz run`, or a service's pods.

use std::path::{Path, PathBuf};
use std::time::Duration;

use byzantine_recovery::Position;
use byzantine_status::VoidStatus;

use super::refusal;
use crate::activity::has_no_sidecar;
use crate::data::{self, ServiceRecord};
use crate::error::CliError;
use crate::http_client::{HttpClient, document, parse_url};
use crate::kubectl::resource::pods;
use crate::kubectl::{Kubectl, POD_CONFIG, REQUEST_TIMEOUT};
use crate::paths::ReplicaDirectory;
use crate::target::ServiceArguments;

const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

const PAGE: &str = "/voids";

/// One replica of this administrator.
#[derive(Clone)]
pub(super) enum Replica {
    Local {
        admin: String,
        data: PathBuf,
    },
    Pod {
        cluster: Kubectl,
        number: usize,
        pod: String,
    },
}

pub(super) async fn find(service: &ServiceArguments) -> Result<Vec<Replica>, CliError> {
    if let Some(name) = &service.name {
        let pods = pods(&service.kubectl, name).await?.into_iter().enumerate();
        let replica = |(number, pod): (usize, Option<String>)| {
            let (cluster, pod) = (service.kubectl.clone(), pod?);
            Some(Replica::Pod {
                cluster,
                number,
                pod,
            })
        };
        return Ok(pods.filter_map(replica).collect());
    }
    if cfg!(not(target_os = "linux")) {
        return Err(CliError::NeedsLinux);
    }
    #[cfg(target_os = "linux")]
    if let Some(config) = service.local.sidecar()? {
        let (admin, data) = (data::admin_of(&config), config.data);
        return Ok(vec![Replica::Local { admin, data }]);
    }
    let directory = data::find(service.local.data())?;
    let admins = ServiceRecord::read(&directory)?.admins().into_iter();
    let replica = |(number, admin)| Replica::Local {
        admin,
        data: ReplicaDirectory::of(&directory, number).ledger(),
    };
    Ok(admins.enumerate().map(replica).collect())
}

impl Replica {
    pub(super) async fn approve(&self, request: Position) -> Result<(), CliError> {
        let failed = |why, next| refusal(format!("cannot record the approval in {why}"), next);
        match self {
            Self::Local { data, .. } => approve_in(data, request).map_err(|error| {
                let next = "run this as the sidecar's user, and check its disk";
                failed(format!("{}: {error}", data.display()), next)
            }),
            Self::Pod {
                cluster,
                number,
                pod,
            } => {
                let (request, replica) = (request.to_string(), format!("--replica={number}"));
                let words = ["void", &request, POD_CONFIG, &replica];
                let ran = cluster.run_sidecar(pod, &words, REQUEST_TIMEOUT).await;
                ran.map(drop).map_err(|why| {
                    let next = "check that you may create pods/exec, and run this again";
                    failed(format!("pod/{pod}: {why}"), next)
                })
            }
        }
    }

    async fn status(self) -> Result<VoidStatus, String> {
        match self {
            Self::Local { admin, data } => {
                let url = parse_url(&format!("{admin}{PAGE}")).map_err(|it| it.to_string())?;
                let answer = HttpClient::new().get(&url, ANSWER_TIMEOUT).await;
                let status = answer.ok().and_then(|it| document(&it));
                if status.is_some() && has_no_sidecar(&data) {
                    let data = data.display();
                    return Err(format!("{url} is another service: no sidecar uses {data}"));
                }
                status.ok_or_else(|| url.to_string())
            }
            Self::Pod { cluster, pod, .. } => {
                let status = cluster.admin_page(&pod, PAGE).await;
                status.map_err(|why| format!("pod/{pod}: {why}"))
            }
        }
    }
}

#[cfg(target_os = "linux")]
fn approve_in(data: &Path, request: Position) -> Result<(), String> {
    let approval = byzantine_sidecar::storage::void_approval::VoidApproval::of(data);
    approval.give(request).map_err(|error| error.to_string())
}

#[cfg(not(target_os = "linux"))]
fn approve_in(_: &Path, _: Position) -> Result<(), String> {
    Err(CliError::NeedsLinux.to_string())
}

/// Asks all at the same time. It fails if none responds.
pub(super) async fn ask(replicas: &[Replica]) -> Result<Vec<Option<VoidStatus>>, CliError> {
    let ask = |replica: &Replica| tokio::spawn(replica.clone().status());
    let (mut statuses, mut attempts) = (Vec::new(), Vec::new());
    for task in replicas.iter().map(ask).collect::<Vec<_>>() {
        let status = task.await.unwrap_or_else(|it| Err(it.to_string()));
        statuses.push(status.map_err(|it| attempts.push(format!("  {it}"))).ok());
    }
    if statuses.iter().all(Option::is_none) {
        let attempts = attempts.join("\n");
        return Err(CliError::NoVoidStatus { attempts });
    }
    Ok(statuses)
}
