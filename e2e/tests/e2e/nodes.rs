//! What one node hides. `cargo xtask e2e --nodes` runs these on kind with four nodes.

mod dead_node;
mod lost_nodes;
mod nginx;
mod spreading;
mod teller;

use byzantine_e2e::command::{self, Ran};
use byzantine_e2e::service::wallet;
use byzantine_e2e::{Service, kind};
use byzantine_harness::programs::program;
use serde_json::{Value, json};

/// The wallet with the chart's sidecar and with snapshots.
fn plain_wallet(namespace: &str, name: &str) -> Value {
    let mut manifest = wallet(namespace, name);
    let spec = manifest["spec"].as_object_mut().expect("it has a spec");
    spec.remove("sidecar");
    spec["app"]["state"]["snapshotPath"] = json!("/byzantine/snapshot");
    manifest
}

/// The node of each replica, once all four have one.
fn placement(service: &Service) -> Option<Vec<String>> {
    let node = |replica| kind::node_of(&service.find_pod(replica)?);
    (0..4).map(node).collect()
}

/// Runs `kubectl byz VERB NAME ARGUMENTS` with the `byz` that was built.
fn kubectl_byz(verb: &str, service: &Service, arguments: &[&str]) -> Ran {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let plugin = directory.path().join("kubectl-byz");
    let (byz, plugin) = (program("byz"), plugin.to_string_lossy());
    command::run("ln", &["-s", &byz.to_string_lossy(), &plugin], "").expected();
    let others = std::env::var("PATH").unwrap_or_default();
    let path = format!("PATH={}:{others}", directory.path().display());
    let line = [&path, "kubectl", "byz", verb, service.name()];
    let namespace = ["-n", service.namespace()];
    command::run("env", &[&line, arguments, &namespace].concat(), "")
}
