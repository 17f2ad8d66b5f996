//! The status of a service on Kubernetes, fetched through `kubectl`.

use std::time::Duration;

use byzantine_status::Status;
use clap::Args;
use serde::{Deserialize, Serialize};

use crate::error::CliError;
use crate::kubectl::{Kubectl, REQUEST_TIMEOUT, RESOURCE, is_service_name};

/// The operator confirms a status about once a minute.
const STALE_AFTER: Duration = Duration::from_mins(2);

/// Selects a service on Kubernetes.
#[derive(Debug, Clone, Args)]
#[allow(clippy::doc_markdown, reason = "these are help texts")]
pub(crate) struct Target {
    /// A ByzantineService on Kubernetes, to query through kubectl
    #[arg(value_parser = resource_name, conflicts_with_all = ["data", "admin"])]
    pub(super) name: Option<String>,
    #[command(flatten)]
    kubectl: Kubectl,
}

/// What the operator and the replicas report.
pub(super) struct Survey {
    pub(super) conditions: Vec<Condition>,
    /// When the operator last confirmed them. Earlier operators do not say.
    pub(super) checked_at: Option<String>,
    /// Each replica's pod, and why it could not be asked.
    pub(super) places: Vec<String>,
    pub(super) statuses: Vec<Option<Status>>,
}

/// A condition of the resource.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Condition {
    #[serde(rename = "type")]
    kind: String,
    status: String,
    reason: String,
    message: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Resource {
    status: ResourceStatus,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct ResourceStatus {
    checked_at: Option<String>,
    members: Vec<Member>,
    conditions: Vec<Condition>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Member {
    pod: Option<String>,
}

impl Condition {
    /// Its line in the text output, if it asks the user to do something.
    pub(super) fn line(&self) -> Option<String> {
        let Self {
            kind,
            status,
            reason,
            message,
        } = self;
        let is_notable = kind == "Ready" || message.contains("Next: ");
        is_notable.then(|| format!("{kind}={status} {reason}: {message}").replace('\n', " "))
    }
}

impl Target {
    /// The arguments that were given.
    pub(super) fn words(&self) -> Vec<String> {
        self.name
            .iter()
            .cloned()
            .chain(self.kubectl.words())
            .collect()
    }

    /// Reads the resource, and asks all its pods at the same time.
    pub(super) async fn survey(&self, name: &str) -> Result<Survey, CliError> {
        let resource = resource(&self.kubectl, name).await?.status;
        let ask = |member: Member| tokio::spawn(ask(self.kubectl.clone(), member.pod));
        let asked: Vec<_> = resource.members.into_iter().map(ask).collect();
        let (mut places, mut statuses) = (Vec::new(), Vec::new());
        for task in asked {
            let (place, status) = task.await.unwrap_or_default();
            places.push(place);
            statuses.push(status);
        }
        Ok(Survey {
            conditions: resource.conditions,
            checked_at: resource.checked_at,
            places,
            statuses,
        })
    }
}

/// The age of a status with that `checkedAt`, if it is too old to be believed.
pub(crate) fn stale_for(checked_at: Option<&str>) -> Option<humantime::Duration> {
    let age = humantime::parse_rfc3339(checked_at?).ok()?.elapsed().ok()?;
    (age >= STALE_AFTER).then(|| Duration::from_secs(age.as_secs()).into())
}

/// The pod of each member, if it has one in this cluster.
pub(crate) async fn pods(kubectl: &Kubectl, name: &str) -> Result<Vec<Option<String>>, CliError> {
    let members = resource(kubectl, name).await?.status.members;
    Ok(members.into_iter().map(|it| it.pod).collect())
}

async fn resource(kubectl: &Kubectl, name: &str) -> Result<Resource, CliError> {
    let words = ["get", RESOURCE, name, "--output=json"];
    let output = kubectl.run_within(&words, REQUEST_TIMEOUT).await;
    let output = output.map_err(|error| CliError::Kubectl {
        why: error.cause(),
        next: error.next_step(
            "check the name, --namespace and --context; `kubectl get bzs -A` lists the services",
        ),
    })?;
    serde_json::from_slice(&output.stdout).map_err(|error| CliError::Kubectl {
        why: format!("its output is not a ByzantineService: {error}"),
        next: "use the byz of the operator's release",
    })
}

async fn ask(kubectl: Kubectl, pod: Option<String>) -> (String, Option<Status>) {
    let Some(pod) = pod else {
        return ("a replica without a pod in this cluster".to_owned(), None);
    };
    match kubectl.admin_page(&pod, "/status").await {
        Ok(status) => (format!("pod/{pod}"), Some(status)),
        Err(why) => (format!("pod/{pod}: {why}"), None),
    }
}

pub(crate) fn resource_name(text: &str) -> Result<String, &'static str> {
    is_service_name(text).then(|| text.to_owned()).ok_or(
        "a service's name has lowercase letters, digits and dashes; for a service on this machine, \
         use --data DIR or --admin URL",
    )
}
