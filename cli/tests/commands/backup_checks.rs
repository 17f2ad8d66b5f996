//! `byz backup` stops no service that it could not copy, and `byz restore` says what is in its way.

use std::process::Stdio;

use nix::sys::signal::Signal;
use serde_json::{Value, json};

use crate::running_proxy::stop;
use crate::stand_in::{Cluster, pod, resource, until};

const BACKUP: &str = "backup wallet copy -n bank";

/// The stand-in fails the first change, which a backup makes only after all its checks.
const PASSED: &str = "unexpected annotate";

/// The objects of a healthy service on local volumes.
struct Objects {
    resource: Value,
    pods: Vec<Value>,
    claims: Vec<Value>,
    nodes: Vec<Value>,
    tolerations: Value,
    /// What `kubectl exec` does in the pod of replica 2.
    exec: &'static str,
}

/// Nothing may depend on how claims are named.
fn claim(ordinal: u64) -> String {
    format!("volume-{ordinal}")
}

fn mounts(ordinal: u64) -> Value {
    json!([{"name": "ledger", "persistentVolumeClaim": {"claimName": claim(ordinal)}}])
}

fn each(object: impl Fn(u64) -> Value) -> Vec<Value> {
    (0..4).map(object).collect()
}

impl Objects {
    fn new() -> Self {
        Self {
            resource: resource("first", 0),
            pods: each(|ordinal| {
                let mut pod = pod(ordinal);
                pod["spec"]["volumes"] = mounts(ordinal);
                pod
            }),
            claims: each(|ordinal| {
                let metadata =
                    json!({"name": claim(ordinal), "annotations": {"byzantine.dev/record": "{}"}});
                json!({"metadata": metadata, "status": {"phase": "Bound"}})
            }),
            nodes: each(|ordinal| {
                let metadata = json!({"name": format!("node-{ordinal}"), "labels": {"host": ordinal.to_string()}});
                json!({"metadata": metadata, "status": {"conditions": [{"type": "Ready", "status": "True"}]}})
            }),
            tolerations: Value::Null,
            exec: "",
        }
    }

    fn cluster(&self) -> Cluster {
        let revision = |ordinal: u64| {
            let sidecar =
                json!({"name": "sidecar", "image": "i", "volumeMounts": [{"name": "ledger"}]});
            let spec = json!({"initContainers": [sidecar], "volumes": mounts(ordinal), "tolerations": self.tolerations});
            json!({"metadata": pod(ordinal)["metadata"], "data": {"template": {"spec": spec}}})
        };
        let volume = |ordinal: u64| {
            let host = json!({"key": "host", "operator": "In", "values": [ordinal.to_string()]});
            let spec = json!({
                "claimRef": {"namespace": "bank", "name": claim(ordinal)},
                "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [host]}]}},
            });
            json!({"spec": spec, "status": {"phase": "Bound"}})
        };
        let cluster = Cluster::new();
        cluster.set_resource(&self.resource);
        cluster.set_list("pods", &self.pods);
        cluster.set_list("persistentvolumeclaims", &self.claims);
        cluster.set_list("nodes", &self.nodes);
        cluster.set_list("controllerrevisions", &each(revision));
        cluster.set_list("persistentvolumes", &each(volume));
        cluster.write("get-secret", "{}");
        cluster.write("exec-wallet-2-0", self.exec);
        cluster
    }

    fn cordon(&mut self) {
        let taint = json!({"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"});
        self.nodes[2]["spec"]["taints"] = json!([taint]);
    }
}

#[track_caller]
fn check(words: &str, change: impl FnOnce(&mut Objects)) {
    let mut objects = Objects::new();
    change(&mut objects);
    let cluster = objects.cluster();
    cluster.check(BACKUP, 1, words);
    assert_eq!(cluster.runs().contains("annotate"), words == PASSED);
    assert!(!cluster.path("copy").exists());
}

#[test]
fn a_serving_directory_app_is_asked_for_a_snapshot_whose_failure_stops_no_backup() {
    for (state, ready, is_asked) in [
        ("Directory", "True", true),
        ("Directory", "False", false),
        ("Durable", "True", false),
    ] {
        let mut objects = Objects::new();
        objects.resource["spec"]["app"]["state"]["type"] = json!(state);
        objects.resource["status"]["conditions"] = json!([{"type": "Ready", "status": ready}]);
        let cluster = objects.cluster();
        let text = cluster.check(BACKUP, 1, PASSED);
        assert_eq!(text.contains("without a new snapshot"), is_asked, "{text}");
        let runs = cluster.runs();
        let (before_the_stop, _) = runs.split_once("annotate").unwrap();
        assert_eq!(before_the_stop.contains("port-forward"), is_asked);
    }
}

#[test]
fn a_pod_that_could_not_stop_or_return_is_refused() {
    check("pod wallet-2-0 is terminating", |it| {
        it.pods[2]["metadata"]["deletionTimestamp"] = json!("noon");
    });
    check("pod wallet-2-0 is not scheduled", |it| {
        it.pods[2]["spec"]["nodeName"].take();
    });
    check("node node-2, which is not ready", |it| {
        it.nodes[2]["status"]["conditions"][0]["status"] = json!("Unknown");
    });
    check("node node-2 of pod wallet-2-0 does not respond", |it| {
        it.exec = "error: error dialing backend: no route to host";
    });
    check("the right to create pods/exec", |it| {
        it.exec = "error: pods \"wallet-2-0\" is forbidden";
    });
}

#[test]
fn a_volume_that_would_be_lost_or_could_not_be_mounted_is_refused() {
    check("claim volume-2 is being deleted", |it| {
        it.claims[2]["metadata"]["deletionTimestamp"] = json!("noon");
    });
    check(
        "node-2 has the taint node.kubernetes.io/unsch",
        Objects::cordon,
    );
    check("claim volume-2: no node of the cluster", |it| {
        it.nodes.remove(2);
        it.pods.remove(2);
    });
}

#[test]
fn the_empty_volume_of_a_new_incarnation_is_not_taken_for_the_members() {
    for (running, words) in [(2, "is being reconfigured"), (1, PASSED)] {
        check(words, |it| {
            it.resource["spec"]["overrides"] = json!([{"ordinal": 2, "incarnation": 2}]);
            it.resource["status"]["configuration"]["awaitedKeys"] = json!([2]);
            it.resource["status"]["members"][2]["incarnation"] = json!(running);
        });
    }
}

#[test]
fn a_lost_quorum_is_named_and_the_survivors_are_kept() {
    for words in ["replicas 0, 2 have none", "keep the remaining claims"] {
        check(words, |it| drop((it.claims.remove(2), it.claims.remove(0))));
    }
    check("is stalled: KeyChanged", |it| {
        let status = &mut it.resource["status"];
        status["configuration"]["successor"] = json!({});
        status["conditions"] =
            json!([{"type": "Stalled", "status": "True", "reason": "KeyChanged"}]);
    });
}

#[test]
fn another_backup_is_noticed_before_the_stop() {
    let cluster = Objects::new().cluster();
    cluster.set_list("copies", &[pod(0)]);
    cluster.check(BACKUP, 1, "belongs to another backup");
    assert!(!cluster.runs().contains("annotate"));
}

#[test]
fn what_does_not_hinder_a_backup_is_accepted() {
    check(PASSED, |_| {});
    check(PASSED, |it| it.exec = "error: container not found");
    check(PASSED, |it| {
        it.claims.remove(2);
        it.pods[2]["spec"]["nodeName"].take();
    });
    check(PASSED, |it| {
        it.cordon();
        it.tolerations = json!([{"operator": "Exists"}]);
    });
    check(PASSED, |it| {
        it.resource["metadata"]["annotations"] = json!({"byzantine.dev/stopped": "moving"});
        it.pods[2]["metadata"]["deletionTimestamp"] = json!("noon");
    });
    let cluster = Objects::new().cluster();
    cluster.write("get-nodes", "error: forbidden");
    cluster.check(BACKUP, 1, PASSED);
}

#[test]
fn a_restore_names_the_command_that_removes_what_is_left() {
    let (backup, cluster) = (crate::backups::backup(), Cluster::new());
    let line = format!(
        "restore {} -n bank --accept-rollback",
        backup.path().display()
    );
    cluster.write("get-byzantineservices.byzantine.dev", "");
    cluster.write("get-namespace", "{}");
    let secret = json!({"kind": "Secret", "metadata": {"name": "wallet-randomness"}});
    cluster.write("get-secret", &secret.to_string());
    cluster.check(
        &line,
        1,
        "\n    kubectl delete -n bank secret/wallet-randomness\n",
    );
    cluster.set_list("persistentvolumeclaims,pods,configmaps", &[pod(0)]);
    cluster.check(&line, 1, "configmaps -l byzantine.dev/service=wallet\n");
    assert!(!cluster.runs().contains("delete"));
}

#[test]
fn a_restore_advises_no_deletion_of_another_or_a_ready_service() {
    let backup = crate::backups::backup();
    let path = backup.path().display();
    let line = format!("restore {path} -n bank --accept-rollback");
    for (status, record, ready, words, deletes) in [
        (Some("cd"), None, "True", "not the service of", false),
        (Some("cd"), Some("ab"), "False", "not the service of", false),
        (None, Some("cd"), "False", "not the service of", false),
        (Some("ab"), Some("ab"), "True", "is ready", false),
        (Some("ab"), None, "False", "what is left of wallet", true),
        (None, Some("ab"), "False", "what is left of wallet", true),
        (None, None, "False", "the Secret wallet-randomness", true),
    ] {
        let (cluster, mut resource) = (Cluster::new(), resource("", 0));
        resource["status"]["membership"]["genesis"] = json!(status);
        resource["status"]["conditions"] = json!([{"type": "Ready", "status": ready}]);
        cluster.set_resource(&resource);
        cluster.use_context("eu", None);
        cluster.write("get-namespace", "{}");
        let record = record.map(|it| json!({"genesis": it}).to_string());
        let claim = json!({"metadata": {"annotations": {"byzantine.dev/record": record}}});
        cluster.set_list("persistentvolumeclaims,pods,configmaps", &[claim]);
        let said = cluster.check(&line, 1, words);
        assert_eq!(said.contains("delete"), deletes, "{said}");
        if deletes {
            assert!(said.contains("delete -n bank --context eu pvc"), "{said}");
            assert!(said.contains("newer data than the backup"), "{said}");
        }
    }
}

#[test]
fn a_backup_removes_only_its_own_mark() {
    let advice = "run kubectl -n bank --context eu --kubeconfig file annotate";
    for (other, words) in [(Some("moving"), "stays stopped"), (None, advice)] {
        let mut objects = Objects::new();
        let cluster = objects.cluster();
        cluster.use_context("eu", None);
        cluster.write("annotate-byzantineservices.byzantine.dev", "hang");
        let mut byz = cluster.byz(&format!("{BACKUP} --kubeconfig file"));
        let mut child = byz.stderr(Stdio::piped()).spawn().unwrap();
        until("the stop", || cluster.runs().contains("stopped="));
        let runs = cluster.runs();
        let own = runs.split_once("stopped=").unwrap().1.trim();
        objects.resource["metadata"]["annotations"] =
            json!({"byzantine.dev/stopped": other.unwrap_or(own)});
        cluster.set_resource(&objects.resource);
        cluster.write("annotate-byzantineservices.byzantine.dev", "annotated");
        stop(&mut child, Signal::SIGINT);
        let said = std::io::read_to_string(child.stderr.take().unwrap()).unwrap();
        assert!(said.contains(words), "{said}");
        let runs = cluster.runs();
        assert!(!runs.contains("stopped-"), "{runs}");
        let removal = runs.lines().find_map(|it| it.split_once("--patch="));
        let path = "/metadata/annotations/byzantine.dev~1stopped";
        assert_eq!(
            serde_json::from_str::<Value>(removal.unwrap().1).unwrap(),
            json!([{"op": "test", "path": path, "value": own}, {"op": "remove", "path": path}])
        );
    }
}
