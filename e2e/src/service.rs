//! A `ByzantineService` on the cluster, as `kubectl` shows it.

use std::sync::Arc;
use std::time::Duration;

use byzantine_harness::exchange::Http;
use byzantine_proof::{Membership, Policy};
use serde_json::{Value, json};

use crate::cluster::{Cluster, eventually};
use crate::endpoint::Endpoint;
use crate::forward::Forward;

pub const ADMIN_PORT: u16 = 15082;

/// The image with liars and the switch.
pub const TEST_SIDECAR: &str = "registry.invalid/byzantine/sidecar-test:dev";

/// How long two slow cores may take to start four replicas, or to bring one back.
pub const LIMIT: Duration = Duration::from_mins(3);

#[derive(Debug, Clone)]
pub struct Service {
    cluster: Cluster,
    namespace: String,
    name: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Condition {
    /// `True`, `False` or `Unknown`.
    pub status: String,
    /// One of the runbook's entries.
    pub reason: String,
    /// Cause and next step.
    pub message: String,
}

impl Condition {
    fn of(status: &Value, kind: &str) -> Option<Self> {
        let conditions = status["conditions"].as_array()?;
        let found = conditions.iter().find(|one| one["type"] == kind)?;
        let text = |field: &str| found[field].as_str().unwrap_or_default().to_owned();
        Some(Self {
            status: text("status"),
            reason: text("reason"),
            message: text("message"),
        })
    }
}

/// The wallet as a manifest, with the test sidecar.
pub fn wallet(namespace: &str, name: &str) -> Value {
    json!({
        "apiVersion": "byzantine.dev/v1alpha1",
        "kind": "ByzantineService",
        "metadata": {"name": name, "namespace": namespace},
        "spec": {
            "app": {
                "image": "registry.invalid/byzantine/wallet:dev",
                // Nobody but the sidecar needs to reach it.
                "args": ["--listen", "127.0.0.1", "--data", "/data"],
                "state": {
                    "type": "Durable",
                    "appliedPath": "/byzantine/applied",
                    "mountPath": "/data",
                },
            },
            "sidecar": {"image": TEST_SIDECAR},
            "storage": {"retention": "Delete"},
        },
    })
}

impl Service {
    pub fn apply(cluster: Cluster, manifest: &Value) -> Self {
        cluster.apply(&manifest.to_string());
        let text = |field: &str| manifest["metadata"][field].as_str().unwrap_or_default();
        Self::named(cluster, text("namespace"), text("name"))
    }

    /// One that is there already.
    pub fn named(cluster: Cluster, namespace: &str, name: &str) -> Self {
        Self {
            cluster,
            namespace: namespace.to_owned(),
            name: name.to_owned(),
        }
    }

    /// Changes fields of the resource, as `kubectl patch` does.
    pub fn patch(&self, patch: &Value) {
        let (kind, patch) = ("byzantineservice", patch.to_string());
        self.kubectl(&["patch", kind, &self.name, "--type=merge", "--patch", &patch]);
    }

    /// Runs `kubectl` in its namespace.
    fn kubectl(&self, words: &[&str]) -> String {
        let namespace = ["--namespace", &self.namespace];
        self.cluster.kubectl(&[words, &namespace].concat())
    }

    /// An object of its namespace, if it is there.
    fn find(&self, kind: &str, name: &str) -> Option<Value> {
        let arguments = [kind, name, "--namespace", &self.namespace];
        self.cluster.find_json(&arguments)
    }

    pub fn object(&self) -> Value {
        let found = self.find("byzantineservice", &self.name);
        found.expect("the service is there")
    }

    pub fn condition(&self, kind: &str) -> Option<Condition> {
        Condition::of(&self.object()["status"], kind)
    }

    /// Waits for a Condition with this reason, and returns it.
    pub fn comes_to(&self, kind: &str, reason: &str) -> Condition {
        self.awaited(kind, reason, |condition| condition.reason == reason)
    }

    /// Waits for a Condition with this status, and returns it.
    pub fn becomes(&self, kind: &str, status: &str) -> Condition {
        self.awaited(kind, status, |condition| condition.status == status)
    }

    fn awaited(&self, kind: &str, word: &str, is: impl Fn(&Condition) -> bool) -> Condition {
        let what = format!("{}/{}: {kind} {word}", self.namespace, self.name);
        eventually(&what, LIMIT, || match self.condition(kind) {
            Some(condition) if is(&condition) => Ok(condition),
            other => Err(format!("{other:?}")),
        })
    }

    /// Waits until `status.change` of the current spec starts with `result`; all its values.
    pub fn changes_until(&self, result: &str) -> Vec<String> {
        let mut shown: Vec<String> = Vec::new();
        eventually(result, LIMIT * 2, || {
            let object = self.object();
            let status = &object["status"];
            let current = status["observedGeneration"] == object["metadata"]["generation"];
            let change = status["change"].as_str().filter(|_| current);
            shown.extend(change.map(str::to_owned));
            shown.dedup();
            let reached = change.is_some_and(|it| it.starts_with(result));
            reached
                .then_some(())
                .ok_or_else(|| format!("{shown:?} {status:#}"))
        });
        shown
    }

    /// Waits until it serves.
    pub fn ready(&self) {
        let object = format!("byzantineservice/{}", self.name);
        self.cluster
            .wait(&self.namespace, &object, "condition=Ready", LIMIT);
    }

    /// Waits until every replica is ready and the status says that nothing is amiss.
    pub fn full_strength(&self) {
        let what = format!("{}/{}: full strength", self.namespace, self.name);
        eventually(&what, LIMIT, || {
            let status = self.object()["status"].clone();
            let ready = status["readyReplicas"] == status["replicas"];
            let degraded = Condition::of(&status, "Degraded").map(|one| one.status);
            if ready && degraded.as_deref() == Some("False") {
                Ok(())
            } else {
                Err(format!("{status:#}"))
            }
        });
    }

    /// Whose signatures count, in epoch 0.
    pub fn policy(&self) -> Policy {
        let pinned = self.find("configmap", &format!("{}-epoch-0", self.name));
        let pinned = pinned.expect("the keys are pinned");
        let text = pinned["data"]["membership"].as_str().unwrap_or_default();
        let membership = Membership::parse(text).expect("the pinned membership parses");
        Policy::of(&membership)
    }

    pub fn endpoint(&self) -> Arc<Endpoint> {
        let replicas = self.object()["status"]["replicas"].as_u64().unwrap_or(4);
        let replicas = usize::try_from(replicas).expect("services have few replicas");
        let endpoint = Endpoint::to(self.cluster, &self.namespace, &self.name, replicas);
        Arc::new(endpoint)
    }

    pub fn pod(&self, replica: u64) -> String {
        format!("{}-{replica}-0", self.name)
    }

    pub fn find_pod(&self, replica: u64) -> Option<Value> {
        self.find("pod", &self.pod(replica))
    }

    pub fn pod_uid(&self, replica: u64) -> String {
        let pod = self.find_pod(replica).expect("the replica has a pod");
        let uid = pod["metadata"]["uid"].as_str();
        uid.expect("a pod has a UID").to_owned()
    }

    /// Which replica is primary, as the status says.
    pub fn primary(&self) -> u64 {
        self.object()["status"]["primary"].as_u64().unwrap_or(0)
    }

    /// Deletes a replica's pod, and does not wait.
    pub fn delete_pod(&self, replica: u64) {
        self.kubectl(&["delete", "pod", &self.pod(replica), "--wait=false"]);
    }

    /// Deletes a replica's pod, and waits until its successor is ready. The service's status and
    /// metrics cannot show that: for some seconds, they still describe the old pod.
    pub fn replace_pod(&self, replica: u64) {
        let before = self.pod_uid(replica);
        self.delete_pod(replica);
        eventually("a new pod is ready", LIMIT, || {
            let pod = self.find_pod(replica).ok_or("there is no pod")?;
            let ready = Condition::of(&pod["status"], "Ready").filter(|it| it.status == "True");
            match (pod["metadata"]["uid"] == before, ready) {
                (true, _) => Err("the old pod is still there".to_owned()),
                (false, None) => Err(pod["status"].to_string()),
                (false, Some(_)) => Ok(()),
            }
        });
    }

    /// How often a container of a replica was restarted.
    pub fn restarts(&self, replica: u64, container: &str) -> u64 {
        let pod = self.find_pod(replica).unwrap_or_default();
        let lists = ["initContainerStatuses", "containerStatuses"];
        let lists = lists.map(|list| pod["status"][list].as_array());
        let mut statuses = lists.into_iter().flatten().flatten();
        let status = statuses.find(|status| status["name"] == container);
        status.map_or(0, |status| status["restartCount"].as_u64().unwrap_or(0))
    }

    /// The status code and body of a page on a replica's administration port.
    pub async fn admin_page(&self, replica: u64, path: &str) -> (u16, String) {
        let pod = format!("pod/{}", self.pod(replica));
        let forward = Forward::to(&self.namespace, &pod, ADMIN_PORT).expect("the pod runs");
        let url = format!("http://127.0.0.1:{}{path}", forward.port());
        let page = Http::default().get(&url, LIMIT).await;
        let page = page.expect("the sidecar responds");
        (page.status, page.text())
    }

    /// A replica's `/status`.
    pub async fn replica_status(&self, replica: u64) -> Value {
        let (_, text) = self.admin_page(replica, "/status").await;
        serde_json::from_str(&text).expect("/status is JSON")
    }

    /// The resource's Events, as text.
    pub fn events(&self) -> String {
        let involved = format!("--field-selector=involvedObject.name={}", self.name);
        self.kubectl(&["get", "events", &involved, "--output=json"])
    }

    pub fn namespace(&self) -> &str {
        &self.namespace
    }

    pub fn name(&self) -> &str {
        &self.name
    }
}
