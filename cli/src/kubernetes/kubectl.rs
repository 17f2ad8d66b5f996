//! The one way in which commands reach Kubernetes: by running `kubectl`, on any platform.

mod editing;
mod forward;
mod process;
pub(crate) mod resource;
mod scope;

use std::ffi::OsString;
use std::fmt::Display;
use std::io::{self, IsTerminal as _};
use std::path::PathBuf;
use std::process::{Output, Stdio};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};

use byzantine_proof::Configuration;
pub(crate) use byzantine_resource::names::{
    REPLICA_LABEL, SERVICE_LABEL, STOPPED_ANNOTATION as STOPPED,
};
use clap::{Arg, Args};
pub(crate) use editing::patch_between;
pub(crate) use forward::Forward;
pub(crate) use process::{Process, end_all, exit};
use scope::Scope;
use serde_json::Value;
use tokio::io::AsyncWriteExt as _;
use tokio::process::Command;
use tokio::sync::OnceCell;

use super::error::ClusterError;
use crate::error::CliError;

/// The resource's type.
pub(crate) const RESOURCE: &str = "byzantineservices.byzantine.dev";

/// The first process of a container, whatever its image calls it.
pub(crate) const CONTAINER_PROGRAM: &str = "/proc/1/exe";

/// Where the operator mounts a sidecar's configuration.
pub(crate) const POD_CONFIG: &str = "--config=/etc/byzantine/sidecar.yaml";

/// For one request to the API server, which may include a login.
pub(crate) const REQUEST_TIMEOUT: Duration = Duration::from_mins(1);

/// How long pods may take to stop or to start.
const POD_TIMEOUT: Duration = Duration::from_mins(5);

const POLL: Duration = Duration::from_millis(300);

/// Where `kubectl` works.
#[derive(Debug, Clone, Args)]
pub(crate) struct Kubectl {
    /// The service's namespace [default: that of the kubectl context]
    #[arg(short, long)]
    namespace: Option<String>,
    /// The kubectl context to use [default: the current one]
    #[arg(long)]
    context: Option<String>,
    /// The kubeconfig file to use [default: that of kubectl]
    #[arg(long, value_name = "FILE")]
    kubeconfig: Option<PathBuf>,
    #[arg(skip)]
    scope: Arc<OnceCell<Scope>>,
    /// Whether the user has been told the namespace and the context.
    #[arg(skip)]
    is_noted: Arc<AtomicBool>,
}

/// Why `kubectl` gave no result.
#[derive(Debug, thiserror::Error)]
pub(crate) enum KubectlError {
    #[error("cannot run kubectl: {0}")]
    NotStarted(io::Error),
    #[error("kubectl {verb} timed out")]
    TimedOut { verb: String },
    #[error("kubectl {verb} failed: {}", byzantine_cli_base::output::foreign::line(.said))]
    Failed { verb: String, said: String },
}

impl Kubectl {
    /// For `mut_args`: these options need the argument `name`, and exclude the `local` ones.
    pub(crate) fn needing_name<const N: usize>(argument: Arg, local: [&'static str; N]) -> Arg {
        if ["namespace", "context", "kubeconfig"].contains(&argument.get_id().as_str()) {
            return argument.requires("name").conflicts_with_all(local);
        }
        argument
    }

    /// The same cluster, in another namespace.
    pub(crate) fn within(&self, namespace: &str) -> Self {
        Self {
            namespace: Some(namespace.to_owned()),
            ..self.clone()
        }
    }

    /// The options that were given, for a command that a message advises.
    pub(crate) fn words(&self) -> Vec<String> {
        let file = self.kubeconfig.as_ref().map(|it| it.display().to_string());
        let options = [
            ("-n", self.namespace.clone()),
            ("--context", self.context.clone()),
            ("--kubeconfig", file),
        ];
        let given = |(flag, value): (&str, Option<String>)| Some([flag.to_owned(), value?]);
        options.into_iter().filter_map(given).flatten().collect()
    }

    /// Quoted options with which an advised command reaches this scope, whatever context is current.
    pub(crate) fn options(&self) -> String {
        let words = self.pinned().words();
        shlex::try_join(words.iter().map(String::as_str)).unwrap_or_default()
    }

    /// Starts it with all three streams piped.
    pub(crate) async fn spawn(&self, words: &[&str]) -> Result<Process, KubectlError> {
        self.start(words, Stdio::piped()).await
    }

    /// Runs it to its end.
    pub(crate) async fn run(&self, words: &[&str]) -> Result<Output, CliError> {
        Ok(self.start(words, terminal()).await?.finish().await?)
    }

    /// Runs it for no longer than `limit`.
    pub(crate) async fn run_within(
        &self,
        words: &[&str],
        limit: Duration,
    ) -> Result<Output, KubectlError> {
        let run = async { self.start(words, terminal()).await?.finish().await };
        let finished = tokio::time::timeout(limit, run).await;
        finished.map_err(|_| KubectlError::TimedOut { verb: verb(words) })?
    }

    /// Runs the sidecar's program in its container, with these arguments.
    pub(crate) async fn run_sidecar(
        &self,
        pod: &str,
        arguments: &[&str],
        limit: Duration,
    ) -> Result<Output, KubectlError> {
        let exec = ["exec", pod, "--container=sidecar", "--", CONTAINER_PROGRAM];
        self.run_within(&[&exec, arguments].concat(), limit).await
    }

    /// What `kubectl get` finds; null if a named object does not exist.
    pub(crate) async fn get(&self, words: &[&str]) -> Result<Value, KubectlError> {
        let words = [&["get", "--output=json", "--ignore-not-found"], words].concat();
        let output = self.run_within(&words, REQUEST_TIMEOUT).await?;
        if output.stdout.trim_ascii().is_empty() {
            return Ok(Value::Null);
        }
        byzantine_cli_base::output::foreign::object(&output.stdout).map_err(|error| {
            KubectlError::Failed {
                verb: verb(&words),
                said: format!("it printed no JSON: {error}"),
            }
        })
    }

    /// The objects of a kind that a selector matches.
    pub(crate) async fn list(
        &self,
        kind: &str,
        selector: &str,
    ) -> Result<Vec<Value>, KubectlError> {
        let list = self.get(&[kind, &format!("--selector={selector}")]).await?;
        Ok(items(&list["items"]).cloned().collect())
    }

    /// Creates an object, which must not exist, and returns it.
    pub(crate) async fn create(&self, object: &Value, flags: &[&str]) -> Result<Value, CliError> {
        let words = [&["create", "--filename=-", "--output=json"], flags].concat();
        let mut process = self.spawn(&words).await?;
        if let Some(mut input) = process.stdin.take() {
            // If it stops reading, its exit status says why.
            let _ = input.write_all(object.to_string().as_bytes()).await;
        }
        let output = process.finish().await?;
        Ok(serde_json::from_slice(&output.stdout).unwrap_or_default())
    }

    async fn start(&self, words: &[&str], input: Stdio) -> Result<Process, KubectlError> {
        self.pin().await?;
        Process::start(self.pinned().command(words).stdin(input), verb(words))
    }

    fn command(&self, words: &[&str]) -> Command {
        let mut command = Command::new("kubectl");
        command.args(self.namespace.iter().map(|it| format!("--namespace={it}")));
        command.args(self.context.iter().map(|it| format!("--context={it}")));
        if let Some(file) = &self.kubeconfig {
            command.arg(OsString::from_iter([
                "--kubeconfig=".as_ref(),
                file.as_os_str(),
            ]));
        }
        command.args(words);
        command
    }
}

impl KubectlError {
    /// The cause in one line. kubectl logs its retries before the error itself.
    pub(crate) fn cause(&self) -> String {
        match self {
            Self::Failed { said, .. } => said.lines().last().unwrap_or("it failed").to_owned(),
            _ => self.to_string(),
        }
    }

    /// The next step; `otherwise` is that for an error which kubectl itself reports.
    pub(crate) fn next_step(&self, otherwise: &'static str) -> &'static str {
        match self {
            Self::NotStarted(_) => "install kubectl, and put it on the PATH",
            Self::TimedOut { .. } => "check the connection to the cluster",
            Self::Failed { said, .. } if said.contains("doesn't have a resource type") => {
                "install the operator in this cluster, or choose another with --context"
            }
            Self::Failed { .. } => otherwise,
        }
    }
}

impl From<KubectlError> for CliError {
    fn from(error: KubectlError) -> Self {
        let next = error.next_step("correct the cause, and run the command again");
        failure(error, next)
    }
}

/// Polls until `obstacle` finds none.
pub(crate) async fn wait_for<F>(what: &str, mut obstacle: impl FnMut() -> F) -> Result<(), CliError>
where
    F: Future<Output = Result<Option<String>, CliError>>,
{
    let started = Instant::now();
    while let Some(found) = obstacle().await? {
        if started.elapsed() > POD_TIMEOUT {
            let why = format!("timed out waiting for {what}: {found}");
            return Err(failure(why, "see kubectl get events for the cause"));
        }
        tokio::time::sleep(POLL).await;
    }
    Ok(())
}

/// The items of a list that may be absent.
pub(crate) fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

pub(crate) fn name_of(object: &Value) -> &str {
    object["metadata"]["name"].as_str().unwrap_or_default()
}

pub(crate) fn annotation<'a>(object: &'a Value, key: &str) -> Option<&'a str> {
    object["metadata"]["annotations"][key].as_str()
}

/// Whether the condition of this type is `True`.
pub(crate) fn has_condition(object: &Value, kind: &str) -> bool {
    items(&object["status"]["conditions"]).any(|it| it["type"] == kind && it["status"] == "True")
}

pub(crate) fn mounts(pod: &Value, claim: &str) -> bool {
    items(&pod["spec"]["volumes"]).any(|it| it["persistentVolumeClaim"]["claimName"] == claim)
}

/// A replica's incarnation in a list of members or overrides; 1 if it has none.
pub(crate) fn incarnation_in(list: &Value, ordinal: usize) -> u64 {
    let own = items(list).find(|it| it["ordinal"] == ordinal);
    own.and_then(|it| it["incarnation"].as_u64()).unwrap_or(1)
}

/// The incarnation of a replica that the members have admitted. A first member's is recorded as 0.
pub(crate) fn admitted_incarnation(resource: &Value, ordinal: usize) -> u64 {
    let text = resource["status"]["configuration"]["text"].as_str();
    let configuration = text.and_then(|it| Configuration::parse(it).ok());
    let seat = configuration.and_then(|it| Some(it.seats().get(ordinal)?.incarnation));
    seat.unwrap_or_default()
}

/// Whether a word can name a service. Names become words and selectors of `kubectl`.
pub(crate) fn is_service_name(text: &str) -> bool {
    let is_allowed = |it: char| it.is_ascii_lowercase() || it.is_ascii_digit() || it == '-';
    text.starts_with(|it: char| it.is_ascii_lowercase()) && text.chars().all(is_allowed)
}

/// Something in the cluster is not as a command needs it.
pub(crate) fn failure(why: impl Display, next: impl Display) -> CliError {
    ClusterError::Failed {
        why: why.to_string(),
        next: next.to_string(),
    }
    .into()
}

/// A login may ask questions on a terminal. Any other input is the command's own.
fn terminal() -> Stdio {
    if io::stdin().is_terminal() {
        return Stdio::inherit();
    }
    Stdio::null()
}

fn verb(words: &[&str]) -> String {
    words.first().copied().unwrap_or_default().to_owned()
}
