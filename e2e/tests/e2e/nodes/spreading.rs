//! Replicas spread over nodes that have no zone labels and differ in their load.

use std::collections::BTreeSet;

use byzantine_e2e::cluster::eventually;
use byzantine_e2e::service::LIMIT;
use byzantine_e2e::{Namespace, Service, kind};
use serde_json::json;

use super::{placement, plain_wallet};

/// The percentage of each node's processors and memory that other pods request, in each try.
const LOADS: [[u64; 4]; 5] = [
    [25, 0, 0, 0],
    [25, 25, 25, 0],
    [0, 25, 25, 25],
    [25, 0, 50, 10],
    [10, 50, 0, 50],
];

#[test]
#[ignore = "long"]
fn each_replica_gets_its_own_node() {
    let namespace = Namespace::new("e2e-spreading");
    let cluster = namespace.cluster();
    let nodes = kind::nodes(cluster);
    let zoned = cluster.kubectl(&["get", "nodes", "--selector=topology.kubernetes.io/zone"]);
    assert_eq!(zoned, "", "the nodes must have no zone labels");
    let mut spread = 0;
    for (attempt, loads) in LOADS.iter().enumerate() {
        for (node, percent) in nodes.iter().zip(loads).filter(|(_, it)| **it > 0) {
            occupy(&namespace, node, *percent);
        }
        let manifest = plain_wallet(namespace.name(), &format!("try{attempt}"));
        let service = Service::apply(cluster, &manifest);
        let placed = eventually("each replica has a node", LIMIT, || {
            placement(&service).ok_or_else(|| format!("{:?}", service.condition("Ready")))
        });
        println!("    nodes loaded by {loads:?} %: replicas on {placed:?}");
        spread += usize::from(BTreeSet::from_iter(placed).len() == 4);
        for kind in ["byzantineservices", "statefulsets", "pods"] {
            cluster.kubectl(&["delete", kind, "--all", "--now", "-n", namespace.name()]);
        }
    }
    println!("    one replica on each node in {spread} of 5 tries");
    assert_eq!(spread, LOADS.len());
}

/// Requests a share of a node. The pod has no image, so it counts for the scheduler and uses nothing.
fn occupy(namespace: &Namespace, node: &str, percent: u64) {
    let cluster = namespace.cluster();
    let allocatable = &cluster.json(&["node", node])["status"]["allocatable"];
    let amount = |resource: &str, unit: &str| {
        let text = allocatable[resource].as_str()?.strip_suffix(unit)?;
        text.parse::<u64>().ok()
    };
    let cores = amount("cpu", "").expect("a node has whole processors");
    let memory = amount("memory", "Ki").expect("a node gives its memory in Ki");
    let pod = json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": format!("load-{node}"), "namespace": namespace.name()},
        "spec": {
            "nodeName": node,
            "securityContext": {"runAsNonRoot": true, "seccompProfile": {"type": "RuntimeDefault"}},
            "containers": [{
                "name": "load",
                "image": "registry.invalid/byzantine/none:dev",
                "imagePullPolicy": "Never",
                "resources": {"requests": {
                    "cpu": format!("{}m", cores * 10 * percent),
                    "memory": format!("{}Ki", memory * percent / 100),
                }},
                "securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}},
            }],
        },
    });
    cluster.apply(&pod.to_string());
}
