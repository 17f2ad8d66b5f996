//! Two of four nodes die under payments, and return after the recovery with their replicas.

use std::net::Ipv4Addr;

use byzantine_e2e::cluster::eventually;
use byzantine_e2e::forward::Forward;
use byzantine_e2e::kind::{self, CONTROL_PLANE, DeadNode};
use byzantine_e2e::service::LIMIT;
use byzantine_e2e::{Cluster, Namespace, Service};
use serde_json::{Value, json};

use super::{placement, plain_wallet};
use crate::recovery::holder::Holder;
use crate::recovery::lost_quorum::{recover, recover_without_loss, says};

#[test]
#[ignore = "long"]
fn two_nodes_die_and_their_replicas_return_after_the_recovery() {
    kind::nodes(Cluster::find());
    let namespace = Namespace::new("e2e-lost-nodes");
    let cluster = namespace.cluster();
    let service = Service::apply(cluster, &plain_wallet(namespace.name(), "bank"));
    service.full_strength();
    let nodes = placement(&service).expect("every replica has a node");
    let workers = (0_u64..).zip(&nodes).filter(|(_, it)| *it != CONTROL_PLANE);
    let mut lost: Vec<_> = workers.collect();
    lost.remove(0);
    // They start again in this order, and Docker gives each the lowest free address.
    lost.sort_by_key(|(_, node)| address(cluster, node));
    let pods = lost.iter().filter_map(|(it, _)| service.find_pod(*it));
    let pods: Vec<_> = pods.collect();
    let (mut holder, mut dead) = (Holder::open_accounts(&service), Vec::new());
    holder.pay_through(|| dead.extend(lost.iter().map(|(_, it)| DeadNode::kill(it))));
    for (_, node) in &lost {
        let node = format!("node/{node}");
        cluster.wait("default", &node, "condition=Ready=Unknown", LIMIT);
    }
    service.becomes("QuorumAvailable", "False");

    // `byz recover` lists replicas by number.
    lost.sort_by_key(|(replica, _)| *replica);
    let without = lost.iter().map(|(it, _)| format!("--without {it}"));
    let without = without.collect::<Vec<_>>().join(" ");
    says(
        &recover(&service, &["--yes"]),
        1,
        &["is not ready", &without],
    );
    let options: Vec<_> = without.split(' ').chain(["--yes"]).collect();
    recover_without_loss(&service, &options, &mut holder);

    drop(dead);
    kind::nodes(cluster);
    let configuration = service.object()["status"]["configuration"]["text"].take();
    let returned: Vec<_> = pods.iter().map(|it| run_again(cluster, it)).collect();
    holder.settle();
    for pod in returned {
        let forward = Forward::to(namespace.name(), &pod, 15080).expect("the pod runs");
        let gateway = format!("http://127.0.0.1:{}", forward.port());
        let payment = json!({"from": "payer", "to": "payee", "amount": 500}).to_string();
        let ran = holder.call_at(&gateway, "/payments", &["--json", &payment]);
        says(&ran, 3, &["no verified response"]);
    }
    holder.settle();
    service.full_strength();
    assert_eq!(
        service.object()["status"]["configuration"]["text"],
        configuration
    );
}

fn address(cluster: Cluster, node: &str) -> Ipv4Addr {
    let output = "--output=jsonpath={.status.addresses[?(@.type=='InternalIP')].address}";
    let address = cluster.kubectl(&["get", "node", node, output]);
    address.trim().parse().expect("a node has one address")
}

/// Starts an old member by hand, with its keys and its data. The operator never would.
fn run_again(cluster: Cluster, old: &Value) -> String {
    let text = |field: &str| old["metadata"][field].as_str().unwrap_or_default();
    let (name, namespace) = (format!("old-{}", text("name")), text("namespace"));
    let metadata = json!({"name": name, "namespace": namespace});
    let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": old["spec"]});
    cluster.apply(&pod.to_string());
    eventually("the old member runs", LIMIT, || {
        let pod = cluster.json(&["pod", &name, "--namespace", namespace]);
        let has_started = pod["status"]["containerStatuses"][0]["started"] == true;
        has_started.then_some(()).ok_or(pod["status"].to_string())
    });
    format!("pod/{name}")
}
