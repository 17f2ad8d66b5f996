//! Finds, before a service is stopped, what would keep its volumes from being copied or its
//! replicas from starting again.

use std::time::Duration;

use futures_util::future::try_join_all;
use serde_json::Value;

use crate::error::CliError;
use crate::kubernetes::kubectl::{
    Kubectl, KubectlError, REPLICA_LABEL, SERVICE_LABEL, failure, items, mounts, name_of,
};
use crate::kubernetes::volumes::catalog::Replica;
use crate::kubernetes::volumes::objects::{has_ended, is_being_deleted};
use crate::kubernetes::volumes::placement::{dead_node, mount_obstacle, volume_of};

/// How long a node may take to run a program in a pod.
const EXEC_TIMEOUT: Duration = Duration::from_secs(20);

const BRING_BACK: &str =
    "bring the node back or replace the replica, and back up once the service is ready";

/// The pods of a service's replicas.
pub(super) struct Pods(Vec<Value>);

impl Pods {
    pub(super) async fn read(kubectl: &Kubectl, name: &str) -> Result<Self, CliError> {
        let selector = format!("{SERVICE_LABEL}={name},{REPLICA_LABEL}");
        let mut pods = kubectl.list("pods", &selector).await?;
        pods.retain(|it| !has_ended(it));
        Ok(Self(pods))
    }

    /// Fails if a pod mounts a claim that is being deleted. Such a claim lasts only as long as the
    /// pod.
    pub(super) fn check_claims(&self, claims: &[Value]) -> Result<(), CliError> {
        for claim in claims.iter().filter(|it| is_being_deleted(it)).map(name_of) {
            if let Some(pod) = self.0.iter().find(|it| mounts(it, claim)).map(name_of) {
                return Err(failure(
                    format_args!(
                        "claim {claim} is being deleted, and stopping pod {pod} would release its volume"
                    ),
                    "replace that replica while the others run, and then back up",
                ));
            }
        }
        Ok(())
    }

    /// Fails if a pod, node or volume would keep the copy from finishing. `is_stopping` is true if
    /// the service already has the stop annotation.
    pub(super) async fn check(
        &self,
        kubectl: &Kubectl,
        replicas: &[Replica],
        is_stopping: bool,
    ) -> Result<(), CliError> {
        // The user may lack the right to list nodes and volumes.
        let (nodes, volumes) =
            tokio::join!(kubectl.get(&["nodes"]), kubectl.get(&["persistentvolumes"]));
        let (nodes, volumes) = (nodes.unwrap_or_default(), volumes.unwrap_or_default());
        let nodes: Vec<_> = items(&nodes["items"]).collect();
        for pod in &self.0 {
            let label = &pod["metadata"]["labels"][REPLICA_LABEL];
            let ordinal = label.as_str().and_then(|it| it.parse().ok());
            let is_copied = replicas.iter().any(|it| Some(it.ordinal) == ordinal);
            check_pod(pod, &nodes, is_copied, is_stopping)?;
        }
        for replica in replicas {
            for claim in replica.volumes.iter().map(|it| name_of(&it.claim)) {
                let volume = volume_of(&volumes, kubectl.confirmed_namespace(), claim);
                let tolerations = &replica.pod["tolerations"];
                if let Some(why) = volume.and_then(|it| mount_obstacle(it, &nodes, tolerations)) {
                    return Err(failure(
                        format_args!("no new pod could mount claim {claim}: {why}"),
                        format_args!("uncordon the node or remove the taint; or {BRING_BACK}"),
                    ));
                }
            }
        }
        let placed = self
            .0
            .iter()
            .filter(|it| it["spec"]["nodeName"].is_string());
        let asked = placed
            .filter(|_| !is_stopping)
            .map(|it| check_exec(kubectl, it));
        try_join_all(asked).await.map(drop)
    }
}

fn check_pod(
    pod: &Value,
    nodes: &[&Value],
    is_copied: bool,
    is_stopping: bool,
) -> Result<(), CliError> {
    let (name, node) = (name_of(pod), pod["spec"]["nodeName"].as_str());
    if let Some(node) = dead_node(pod, nodes) {
        let why =
            format!("pod {name} is on node {node}, which is not ready, so it cannot be stopped");
        return Err(failure(why, BRING_BACK));
    }
    if is_stopping {
        return Ok(());
    }
    if is_being_deleted(pod) {
        return Err(failure(
            format_args!("pod {name} is terminating"),
            format_args!("wait until it has been replaced; if its node is down, {BRING_BACK}"),
        ));
    }
    if node.is_none() && is_copied {
        return Err(failure(
            format_args!("pod {name} is not scheduled, so no pod could copy its volumes either"),
            format_args!("see `kubectl describe pod {name}` for the cause, or replace the replica"),
        ));
    }
    Ok(())
}

/// Checks that `kubectl exec` reaches the pod, because Kubernetes reports a dead node as ready for
/// most of a minute. Other failures, such as a crashing sidecar, do not hinder a backup.
async fn check_exec(kubectl: &Kubectl, pod: &Value) -> Result<(), CliError> {
    let (name, node) = (name_of(pod), &pod["spec"]["nodeName"]);
    let Err(error) = kubectl
        .run_sidecar(name, &["--version"], EXEC_TIMEOUT)
        .await
    else {
        return Ok(());
    };
    let (cause, node) = (error.cause(), node.as_str().unwrap_or_default());
    if cause.to_lowercase().contains("forbidden") {
        return Err(failure(error, "ask for the right to create pods/exec"));
    }
    if matches!(error, KubectlError::TimedOut { .. }) || cause.contains("dial") {
        let why = format!("node {node} of pod {name} does not respond: {cause}");
        return Err(failure(why, BRING_BACK));
    }
    Ok(())
}
