//! The status of a service on Kubernetes, fetched through `kubectl`.
//!
//! It uses port forwarding, because the service's network policy would block the API server's proxy.

use std::process::Stdio;
use std::time::Duration;

use byzantine_sidecar::status::Status;
use clap::Args;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::Command;
use tokio::time::timeout;

use super::ANSWER_TIMEOUT;
use crate::error::CliError;
use crate::http_client::{HttpClient, document, parse_url};

const ADMIN_PORT: u16 = 15082;

/// The first process of a sidecar's container, whatever its image calls it.
const SIDECAR_PROGRAM: &str = "/proc/1/exe";

/// For reading the resource, which may include a login.
const RESOURCE_TIMEOUT: Duration = Duration::from_mins(1);

/// For opening a port forward.
const FORWARD_TIMEOUT: Duration = Duration::from_secs(15);

/// Selects a service on Kubernetes.
#[derive(Debug, Clone, Args)]
#[allow(clippy::doc_markdown, reason = "these are help texts")]
pub(crate) struct Target {
    /// A ByzantineService on Kubernetes, to query through kubectl
    #[arg(value_parser = resource_name, conflicts_with_all = ["data", "admin"])]
    pub(super) name: Option<String>,
    /// The namespace of NAME [default: that of the kubectl context]
    #[arg(short, long, requires = "name", conflicts_with_all = ["data", "admin"])]
    namespace: Option<String>,
    /// The kubectl context to use [default: the current one]
    #[arg(long, requires = "name", conflicts_with_all = ["data", "admin"])]
    context: Option<String>,
}

/// What the operator and the replicas report.
pub(super) struct Survey {
    pub(super) conditions: Vec<Condition>,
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
#[serde(default)]
struct ResourceStatus {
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
    /// The services in this namespace and context, or else in the current ones.
    pub(crate) const fn within(namespace: Option<String>, context: Option<String>) -> Self {
        Self {
            name: None,
            namespace,
            context,
        }
    }

    /// The arguments that were given.
    pub(super) fn words(&self) -> Vec<String> {
        let mut words = Vec::from_iter(self.name.clone());
        for (flag, value) in [("-n", &self.namespace), ("--context", &self.context)] {
            words.extend(value.iter().flat_map(|it| [flag.to_owned(), it.clone()]));
        }
        words
    }

    /// The pod of each member, if it has one in this cluster.
    pub(crate) async fn pods(&self, name: &str) -> Result<Vec<Option<String>>, CliError> {
        let members = self.resource(name).await?.status.members;
        Ok(members.into_iter().map(|it| it.pod).collect())
    }

    /// Runs the sidecar's program in its container, with these arguments.
    pub(crate) async fn run_sidecar(&self, pod: &str, arguments: &[&str]) -> Result<(), String> {
        let mut exec = self.kubectl(&["exec", pod, "--container=sidecar"]);
        exec.args(["--", SIDECAR_PROGRAM]).args(arguments);
        let output = timeout(RESOURCE_TIMEOUT, exec.output()).await;
        let output = output.map_err(|_| "kubectl exec timed out")?;
        match output.map_err(|error| error.to_string())? {
            output if output.status.success() => Ok(()),
            output => Err(String::from_utf8_lossy(&output.stderr).trim().to_owned()),
        }
    }

    /// Reads the resource, and asks all its pods at the same time.
    pub(super) async fn survey(&self, name: &str) -> Result<Survey, CliError> {
        let resource = self.resource(name).await?.status;
        let ask = |member: Member| tokio::spawn(self.clone().ask(member.pod));
        let asked: Vec<_> = resource.members.into_iter().map(ask).collect();
        let (mut places, mut statuses) = (Vec::new(), Vec::new());
        for task in asked {
            let (place, status) = task.await.unwrap_or_default();
            places.push(place);
            statuses.push(status);
        }
        Ok(Survey {
            conditions: resource.conditions,
            places,
            statuses,
        })
    }

    async fn resource(&self, name: &str) -> Result<Resource, CliError> {
        let failed = |why: String, next| CliError::Kubectl { why, next };
        let kind = "byzantineservices.byzantine.dev";
        let mut get = self.kubectl(&["get", kind, name, "--output=json"]);
        let output = timeout(RESOURCE_TIMEOUT, get.output()).await;
        let output = output
            .map_err(|_| failed("it timed out".into(), "check the connection to the cluster"))?
            .map_err(|error| failed(error.to_string(), "install kubectl, and add it to PATH"))?;
        if !output.status.success() {
            let next = "check the name, --namespace and --context; `kubectl get bzs -A` lists the \
                        services";
            return Err(failed(last_line(&output.stderr), next));
        }
        serde_json::from_slice(&output.stdout).map_err(|error| {
            let why = format!("its output is not a ByzantineService: {error}");
            failed(why, "use the byz of the operator's release")
        })
    }

    async fn ask(self, pod: Option<String>) -> (String, Option<Status>) {
        let Some(pod) = pod else {
            return ("a replica without a pod in this cluster".to_owned(), None);
        };
        match self.forwarded(&pod, "/status").await {
            Ok(status) => (format!("pod/{pod}"), Some(status)),
            Err(why) => (format!("pod/{pod}: {why}"), None),
        }
    }

    /// A page of a pod's admin port.
    pub(crate) async fn forwarded<T: DeserializeOwned>(
        &self,
        pod: &str,
        page: &str,
    ) -> Result<T, String> {
        let (pod, port) = (format!("pod/{pod}"), format!(":{ADMIN_PORT}"));
        let mut command = self.kubectl(&["port-forward", "--address=127.0.0.1", &pod, &port]);
        let mut forward = command.spawn().map_err(|error| error.to_string())?;
        // It stays open, because kubectl also prints a line for each connection.
        let mut lines = BufReader::new(forward.stdout.take().expect("it is piped")).lines();
        let line = timeout(FORWARD_TIMEOUT, lines.next_line()).await;
        let Ok(Some(line)) = line.map_err(|_| "kubectl port-forward timed out")? else {
            let ended = forward.wait_with_output().await;
            return Err(ended.map_or_else(|it| it.to_string(), |it| last_line(&it.stderr)));
        };
        let address = line.split(' ').find(|word| word.starts_with("127.0.0.1:"));
        let url = address.and_then(|it| parse_url(&format!("http://{it}{page}")).ok());
        let url = url.ok_or_else(|| format!("kubectl printed no address: {line}"))?;
        let answer = HttpClient::new().get(&url, ANSWER_TIMEOUT * 3).await;
        let status = answer.ok().and_then(|it| document(&it));
        status.ok_or_else(|| "its sidecar gave no status".to_owned())
    }

    fn kubectl(&self, words: &[&str]) -> Command {
        let mut command = Command::new("kubectl");
        command.args(words).kill_on_drop(true);
        command.args(self.namespace.iter().map(|it| format!("--namespace={it}")));
        command.args(self.context.iter().map(|it| format!("--context={it}")));
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        command
    }
}

/// kubectl logs its retries before the error itself.
fn last_line(output: &[u8]) -> String {
    let text = String::from_utf8_lossy(output);
    text.trim().lines().last().unwrap_or("it failed").to_owned()
}

pub(crate) fn resource_name(text: &str) -> Result<String, &'static str> {
    let is_allowed = |it: char| it.is_ascii_lowercase() || it.is_ascii_digit() || it == '-';
    let is_name =
        text.starts_with(|it: char| it.is_ascii_lowercase()) && text.chars().all(is_allowed);
    is_name.then(|| text.to_owned()).ok_or(
        "a service's name has lowercase letters, digits and dashes; for a service on this machine, \
         use --data DIR or --admin URL",
    )
}
