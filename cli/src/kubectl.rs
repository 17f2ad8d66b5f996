//! Runs `kubectl` in one namespace.

use std::fmt::Display;
use std::process::{Output, Stdio};
use std::time::{Duration, Instant};

use clap::Args;
use serde_json::Value;
use tokio::io::AsyncWriteExt as _;
use tokio::process::{Child, Command};

use crate::error::CliError;

/// How long pods may take to stop or to start.
const PATIENCE: Duration = Duration::from_mins(5);

const POLL: Duration = Duration::from_millis(300);

/// Where `kubectl` works.
#[derive(Debug, Clone, Args)]
pub(crate) struct Kubectl {
    /// The namespace of the service
    #[arg(short, long)]
    pub(crate) namespace: String,
    /// The kubeconfig context [default: the current one]
    #[arg(long)]
    context: Option<String>,
}

impl Kubectl {
    /// The same cluster, in another namespace.
    pub(crate) fn within(&self, namespace: &str) -> Self {
        Self {
            namespace: namespace.to_owned(),
            context: self.context.clone(),
        }
    }

    /// Starts it with all three streams piped.
    pub(crate) fn spawn(&self, words: &[&str]) -> Result<Child, CliError> {
        let mut command = Command::new("kubectl");
        command.arg(format!("--namespace={}", self.namespace));
        command.args(self.context.iter().map(|it| format!("--context={it}")));
        command.args(words).stdin(Stdio::piped()).kill_on_drop(true);
        let started = command.stdout(Stdio::piped()).stderr(Stdio::piped());
        started.spawn().map_err(|error| {
            let next = "install kubectl, and put it on the PATH";
            failure(format_args!("cannot run kubectl: {error}"), next)
        })
    }

    pub(crate) async fn run(&self, words: &[&str]) -> Result<Output, CliError> {
        finish(self.spawn(words)?, words).await
    }

    /// What `kubectl get` finds; null if a named object does not exist.
    pub(crate) async fn get(&self, words: &[&str]) -> Result<Value, CliError> {
        let words = [&["get", "--output=json", "--ignore-not-found"], words].concat();
        let output = self.run(&words).await?;
        if output.stdout.trim_ascii().is_empty() {
            return Ok(Value::Null);
        }
        serde_json::from_slice(&output.stdout).map_err(|error| {
            let why = format!("kubectl {} printed no JSON: {error}", words.join(" "));
            failure(why, "check that kubectl works")
        })
    }

    /// The objects of a kind that a selector matches.
    pub(crate) async fn list(&self, kind: &str, selector: &str) -> Result<Vec<Value>, CliError> {
        let list = self.get(&[kind, &format!("--selector={selector}")]).await?;
        Ok(items(&list["items"]).cloned().collect())
    }

    /// Creates an object, which must not exist, and returns it.
    pub(crate) async fn create(&self, object: &Value, flags: &[&str]) -> Result<Value, CliError> {
        let words = [&["create", "--filename=-", "--output=json"], flags].concat();
        let mut child = self.spawn(&words)?;
        if let Some(mut input) = child.stdin.take() {
            // If it stops reading, its exit status says why.
            let _ = input.write_all(object.to_string().as_bytes()).await;
        }
        let output = finish(child, &words).await?;
        Ok(serde_json::from_slice(&output.stdout).unwrap_or_default())
    }
}

/// Waits for a `kubectl` that must succeed.
pub(crate) async fn finish(child: Child, words: &[&str]) -> Result<Output, CliError> {
    let why = match child.wait_with_output().await {
        Ok(output) if output.status.success() => return Ok(output),
        Ok(output) => String::from_utf8_lossy(&output.stderr).trim().to_owned(),
        Err(error) => error.to_string(),
    };
    let verb = words.first().unwrap_or(&"");
    let next = "correct the cause, and run the command again";
    Err(failure(format_args!("kubectl {verb} failed: {why}"), next))
}

/// Polls until `obstacle` finds none.
pub(crate) async fn wait_for<F>(what: &str, mut obstacle: impl FnMut() -> F) -> Result<(), CliError>
where
    F: Future<Output = Result<Option<String>, CliError>>,
{
    let started = Instant::now();
    while let Some(found) = obstacle().await? {
        if started.elapsed() > PATIENCE {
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

/// Something in the cluster is not as a command needs it.
pub(crate) fn failure(why: impl Display, next: impl Display) -> CliError {
    CliError::Cluster {
        why: why.to_string(),
        next: next.to_string(),
    }
}
