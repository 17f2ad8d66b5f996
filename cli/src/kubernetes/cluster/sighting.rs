//! A service and its pods, as the API server showed them at one moment.

use serde_json::Value;
use tokio::time::Instant;

use crate::kubernetes::kubectl::{
    Kubectl, KubectlError, REPLICA_LABEL, RESOURCE, SERVICE_LABEL, has_condition, items, name_of,
};

pub(super) struct Sighting {
    pub(super) time: Instant,
    status: Value,
    pods: Vec<Value>,
}

impl Sighting {
    /// `None` if the service does not exist.
    pub(super) async fn take(kubectl: &Kubectl, name: &str) -> Result<Option<Self>, KubectlError> {
        let resource = [RESOURCE, name];
        let selector = format!("{SERVICE_LABEL}={name},{REPLICA_LABEL}");
        let (resource, pods) =
            tokio::try_join!(kubectl.get(&resource), kubectl.list("pods", &selector))?;
        Ok((!resource.is_null()).then(|| Self {
            time: Instant::now(),
            status: resource["status"].clone(),
            pods,
        }))
    }

    pub(super) fn epoch(&self) -> Option<u64> {
        self.genesis()?;
        Some(self.status["membership"]["epoch"].as_u64().unwrap_or(0))
    }

    /// Differs between two services of the same name.
    pub(super) fn genesis(&self) -> Option<&str> {
        self.status["membership"]["genesis"].as_str()
    }

    /// The operator's explanation, if it reports that no quorum serves.
    pub(super) fn outage(&self) -> Option<&str> {
        let is_outage = |it: &&Value| it["type"] == "Ready" && it["reason"] == "QuorumLost";
        items(&self.status["conditions"]).find(is_outage)?["message"].as_str()
    }

    /// The ordinals of the replicas in this cluster.
    pub(super) fn replicas(&self) -> impl Iterator<Item = u64> {
        let local = items(&self.status["members"]).filter(|it| it["remote"] != true);
        local.filter_map(|it| it["ordinal"].as_u64())
    }

    /// The pod that takes a replica's requests. An unready one does so only if none is ready,
    /// because its gateway can then say why.
    pub(super) fn pod(&self, ordinal: u64) -> Result<&str, String> {
        let label = ordinal.to_string();
        let own = self.pods.iter();
        let own = own.filter(|it| it["metadata"]["labels"][REPLICA_LABEL] == label);
        let pod = own.max_by_key(|it| (is_ready(it), is_running(it)));
        let pod = pod.ok_or("it has no pod")?;
        if is_ready(pod) || (is_running(pod) && !self.pods.iter().any(is_ready)) {
            return Ok(name_of(pod));
        }
        Err(format!("pod {} is not ready", name_of(pod)))
    }
}

/// The sidecar is an init container, and serves while its pod is still pending.
fn is_running(pod: &Value) -> bool {
    let mut containers = items(&pod["status"]["initContainerStatuses"]);
    containers.any(|it| it["name"] == "sidecar" && it["state"]["running"].is_object())
}

fn is_ready(pod: &Value) -> bool {
    pod["metadata"]["deletionTimestamp"].is_null() && has_condition(pod, "Ready")
}
