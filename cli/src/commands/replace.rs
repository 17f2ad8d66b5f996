//! `byz replace`: gives a replica on Kubernetes a new incarnation, and waits until it votes.
//!
//! It only edits the resource. The operator decides when the replica may leave its volumes.

mod request;

use std::process::ExitCode;
use std::time::{Duration, Instant};

use byzantine_cli_base::output;
use byzantine_cli_base::output::prompt;
use clap::Args;
use request::{Replica, Request};
use serde_json::Value;

use crate::error::CliError;
use crate::kubernetes::kubectl::resource::{resource_name, stale_for};
use crate::kubernetes::kubectl::{Kubectl, RESOURCE, failure, has_condition, items, name_of};
use crate::signals;

const POLL: Duration = Duration::from_secs(1);

/// How often the edit is sent. The operator's writes of the status make an attempt fail.
const ATTEMPTS: usize = 5;

/// Arguments of `byz replace`.
#[derive(Debug, Args)]
#[command(after_help = "\
The replica gets empty volumes and new keys on another node, and fetches its data from the others.
That starts a new epoch, which clients follow. Its old claims are deleted once it votes. The old node
may be dead. If the command is interrupted, the replacement continues; run it again to follow it.

Exit codes: 0 the new replica votes; 1 it was refused, or does not vote yet.

Example:
  kubectl byz replace wallet 2 -n bank")]
pub(crate) struct ReplaceArguments {
    /// The name of the service
    #[arg(value_parser = resource_name)]
    name: String,
    /// The number of the replica, from 0
    ordinal: u32,
    #[command(flatten)]
    kubectl: Kubectl,
    /// Allow the new replica on the node of the old one; needed if Karpenter must add a node for it
    #[arg(long)]
    any_node: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
    /// How long to wait until the new replica votes
    #[arg(long, value_name = "DURATION", default_value = "30m")]
    timeout: humantime::Duration,
}

pub(crate) async fn execute(arguments: ReplaceArguments) -> Result<ExitCode, CliError> {
    signals::exit_with_kubectl()?;
    let (name, ordinal) = (&arguments.name, arguments.ordinal);
    let resource = arguments.read().await?;
    arguments.kubectl.note_place().await;
    if resource["status"]["checkedAt"].is_null() {
        output::warn(
            "the operator or its CRD is older than this byz; upgrade it if nothing happens",
        );
    } else if let Some(age) = stale_for(resource["status"]["checkedAt"].as_str()) {
        output::warn(format_args!(
            "the operator has not checked {name} for {age}; does it run?"
        ));
    }
    let joining = Replica::of(&resource, ordinal)?.joining(arguments.any_node);
    let incarnation = if let Some(pending) = joining {
        output::note(format_args!("replica {ordinal} is being replaced already"));
        pending
    } else {
        let request = Request::new(&resource, ordinal, arguments.any_node)?;
        arguments.check_nodes(&request, &resource).await?;
        arguments.confirm(&request)?;
        arguments.edit(&request, resource).await?;
        request.incarnation
    };
    output::note(
        "waiting until the new replica votes; interrupting this does not stop the replacement",
    );
    let resource = arguments.wait(incarnation).await?;
    let replica = Replica::of(&resource, ordinal)?;
    if let Some(crowding) = replica.crowding() {
        output::warn(output::printable(crowding));
    }
    let node = replica.node().unwrap_or("unknown");
    output::print(output::printable(format_args!(
        "replica {ordinal} of {name} votes in epoch {}, on node {node}",
        resource["status"]["membership"]["epoch"]
    )));
    output::print(format_args!(
        "  next: add {{ordinal: {ordinal}, incarnation: {incarnation}}} to spec.overrides in your manifest"
    ));
    Ok(ExitCode::SUCCESS)
}

impl ReplaceArguments {
    async fn read(&self) -> Result<Value, CliError> {
        let resource = self.kubectl.get(&[RESOURCE, &self.name]).await?;
        if resource.is_null() {
            let next = "check --namespace and --context; `kubectl get bzs -A` lists the services";
            return Err(failure(
                format_args!("there is no service {}", self.name),
                next,
            ));
        }
        Ok(resource)
    }

    /// The new pod would wait for ever. A user who may not list nodes is not held up.
    async fn check_nodes(&self, request: &Request, resource: &Value) -> Result<(), CliError> {
        let Some(avoided) = &request.avoided else {
            return Ok(());
        };
        let Ok(nodes) = self.kubectl.get(&["nodes"]).await else {
            return Ok(());
        };
        let is_other = |node: &Value| {
            name_of(node) != avoided
                && node["spec"]["unschedulable"] != true
                && has_condition(node, "Ready")
        };
        let others: Vec<_> = items(&nodes["items"])
            .filter(|it| is_other(it))
            .map(name_of)
            .collect();
        let is_taken =
            |node: &&str| items(&resource["status"]["members"]).any(|it| it["node"] == *node);
        if !others.is_empty() {
            if others.iter().all(is_taken) {
                output::warn(format_args!(
                    "every other node has a replica, so two will share one; --any-node allows {}",
                    output::printable(avoided)
                ));
            }
            return Ok(());
        }
        let why = format!("no node other than {avoided} is ready and schedulable");
        Err(failure(
            why,
            "add a node, or pass --any-node, without which Karpenter adds none",
        ))
    }

    fn confirm(&self, request: &Request) -> Result<(), CliError> {
        if self.yes {
            return Ok(());
        }
        let what = format!("replica {} of {}", self.ordinal, self.name);
        let away = request.avoided.as_ref();
        let away = away.map_or_else(String::new, |it| format!(" away from node {it}"));
        let question =
            format!("Replace {what}{away}? Its volumes are deleted once the new one votes.");
        match prompt::confirm(&question, None) {
            Some(true) => Ok(()),
            Some(false) => Err(failure("it was not confirmed", "nothing was changed")),
            None => Err(CliError::Usage {
                problem: format!("replacing {what} deletes its volumes once the new one votes"),
                next: "add --yes to confirm it",
            }),
        }
    }

    /// Each attempt applies only to the resource as it was read, so it drops nobody's override.
    async fn edit(&self, request: &Request, mut resource: Value) -> Result<(), CliError> {
        let mut attempts = 1..ATTEMPTS;
        loop {
            match self
                .kubectl
                .edit(&self.name, &request.patch(&resource))
                .await
            {
                Ok(_) => return Ok(()),
                Err(error) if error.cause().contains("(Conflict)") && attempts.next().is_some() => {
                }
                Err(error) => return Err(error.into()),
            }
            resource = self.read().await?;
            if Request::new(&resource, self.ordinal, self.any_node)? != *request {
                let why = format!("replica {} has changed meanwhile", self.ordinal);
                return Err(failure(
                    why,
                    "check it with `byz status`, and run the command again",
                ));
            }
        }
    }

    /// Shows each step. Returns the resource in which that incarnation, or a later one, votes.
    async fn wait(&self, incarnation: u64) -> Result<Value, CliError> {
        let (started, mut shown) = (Instant::now(), String::new());
        loop {
            let step = match self.kubectl.get(&[RESOURCE, &self.name]).await {
                Ok(Value::Null) => {
                    return Err(failure("the service was deleted", "apply it again"));
                }
                Ok(resource) => {
                    let replica = Replica::of(&resource, self.ordinal)?;
                    if replica.votes_as(incarnation) {
                        return Ok(resource);
                    }
                    replica.step(incarnation)
                }
                Err(error) => error.cause(),
            };
            if started.elapsed() >= *self.timeout {
                let why = format!(
                    "replica {} does not vote after {}: {step}",
                    self.ordinal, self.timeout
                );
                let next =
                    "the replacement continues; see `kubectl describe bzs` for what it waits for";
                return Err(failure(why, next));
            }
            if step != shown {
                output::note(output::printable(&step));
                shown = step;
            }
            tokio::time::sleep(POLL).await;
        }
    }
}
