//! The four nodes of a kind cluster, which are Docker containers.

use serde_json::Value;

use crate::cluster::{Cluster, eventually};
use crate::command::{self, Ran};
use crate::service::LIMIT;

/// The node that runs the API server, and that no test kills.
pub const CONTROL_PLANE: &str = "byzantine-control-plane";

/// The names of the four nodes, once all are ready and take pods.
pub fn nodes(cluster: Cluster) -> Vec<String> {
    let names = cluster.kubectl(&[
        "get",
        "nodes",
        "--output=jsonpath={.items[*].metadata.name}",
    ]);
    let names: Vec<_> = names.split_whitespace().map(str::to_owned).collect();
    assert!(
        names.len() == 4 && names.iter().any(|name| name == CONTROL_PLANE),
        "this test needs the nodes of kind-config.yaml, not {names:?}; run `cargo xtask e2e --nodes`"
    );
    // An interrupted test may have left some cordoned.
    cluster.kubectl(&["uncordon", "--selector=kubernetes.io/hostname"]);
    eventually("no node has a taint", LIMIT, || {
        let taints = cluster.kubectl(&["get", "nodes", "--output=jsonpath={..spec.taints}"]);
        taints.trim().is_empty().then_some(()).ok_or(taints)
    });
    names
}

/// The node to which a pod is assigned.
pub fn node_of(pod: &Value) -> Option<String> {
    pod["spec"]["nodeName"].as_str().map(str::to_owned)
}

/// A node that was killed. It starts again when this is dropped.
#[derive(Debug)]
pub struct DeadNode(String);

impl DeadNode {
    pub fn kill(name: &str) -> Self {
        command::run("docker", &["kill", name], "").expected();
        Self(name.to_owned())
    }
}

impl Drop for DeadNode {
    fn drop(&mut self) {
        let started = command::run("docker", &["start", &self.0], "");
        if !std::thread::panicking() {
            started.expected();
        }
    }
}

/// The running container `app` of a pod, as its node sees it.
#[derive(Debug)]
pub struct AppContainer {
    node: String,
    id: String,
}

impl AppContainer {
    pub fn of(pod: &Value) -> Self {
        let statuses = pod["status"]["containerStatuses"].as_array();
        let app = statuses
            .into_iter()
            .flatten()
            .find(|it| it["name"] == "app");
        let id = app.and_then(|it| it["containerID"].as_str()?.strip_prefix("containerd://"));
        Self {
            node: node_of(pod).expect("the pod has a node"),
            id: id.expect("the app runs").to_owned(),
        }
    }

    pub fn create_file(&self, path: &str) {
        self.on_node(&["touch", &self.outside(path)]).expected();
    }

    /// The names in one of its directories.
    pub fn list(&self, path: &str) -> Vec<String> {
        let names = self.on_node(&["ls", "-A", &self.outside(path)]).expected();
        names.lines().map(str::to_owned).collect()
    }

    /// Sends SIGKILL to its first process.
    pub fn kill(&self) {
        self.tasks(&["kill", "--signal=SIGKILL", &self.id]);
    }

    /// The node's path to one of its files.
    fn outside(&self, path: &str) -> String {
        let tasks = self.tasks(&["list"]);
        let task = tasks.lines().find(|line| line.starts_with(&self.id));
        let process = task.and_then(|line| line.split_whitespace().nth(1));
        format!("/proc/{}/root{path}", process.expect("the app runs"))
    }

    fn tasks(&self, words: &[&str]) -> String {
        let line = [&["ctr", "--namespace=k8s.io", "tasks"], words].concat();
        self.on_node(&line).expected()
    }

    fn on_node(&self, words: &[&str]) -> Ran {
        command::run("docker", &[&["exec", &self.node], words].concat(), "")
    }
}
