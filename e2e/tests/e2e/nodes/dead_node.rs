//! The node with the primary and the operator dies under continuous payments.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use byzantine_e2e::cluster::eventually;
use byzantine_e2e::kind::{self, CONTROL_PLANE, DeadNode};
use byzantine_e2e::service::LIMIT;
use byzantine_e2e::{Cluster, Namespace, Service, chart};
use serde_json::{Value, json};

use super::teller::Teller;
use super::{kubectl_byz, placement, plain_wallet};

const LONGEST_PAYMENT: Duration = Duration::from_secs(5);
const LONGEST_STALE_STATUS: Duration = Duration::from_secs(90);

#[test]
#[ignore = "long"]
fn dead_node_of_a_new_service() {
    lose_a_node("e2e-dead-node", |_| {});
}

/// After a switch, the app's claims have other names.
#[test]
#[ignore = "long"]
fn dead_node_after_a_switch() {
    lose_a_node("e2e-dead-node-switched", |service| {
        let image = "registry.invalid/byzantine/wallet-v2:dev";
        service.patch(&json!({"spec": {"app": {"image": image}}}));
        service.changes_until("Switched");
        service.comes_to("Progressing", "UpToDate");
        service.full_strength();
    });
}

fn lose_a_node(namespace: &str, prepare: impl FnOnce(&Service)) {
    kind::nodes(Cluster::find());
    let namespace = Namespace::new(namespace);
    let cluster = namespace.cluster();
    let service = Service::apply(cluster, &plain_wallet(namespace.name(), "bank"));
    service.full_strength();
    let teller = Teller::start(cluster, &service);
    prepare(&service);
    let (primary, node) = primary_beside_the_operator(cluster, &service);
    let old_claims = claims(cluster, &service, primary);
    teller.longest_since(0);

    let (first, killed) = (teller.so_far(), Instant::now());
    let dead = DeadNode::kill(&node);
    await_true_status(&service, primary);
    let stale = killed.elapsed();
    let failing = teller.longest_since(first);
    println!("    killed {node} with replica {primary}, the primary, and the operator");
    println!("    the status was true after {stale:.0?}; longest payment {failing:.1?}");

    let (first, started) = (teller.so_far(), Instant::now());
    kubectl_byz("replace", &service, &[&primary.to_string(), "--yes"]).expected();
    let took = started.elapsed();
    let replacing = teller.longest_since(first);
    println!("    `kubectl byz replace` took {took:.0?}; longest payment {replacing:.1?}");
    four_vote(&service, &node);
    eventually("the old claims are deleted", LIMIT, || {
        let all = cluster.json(&["pvc", "--namespace", service.namespace()]);
        let all = all["items"].as_array().into_iter().flatten();
        let mut live = all.filter(|it| it["metadata"]["deletionTimestamp"].is_null());
        let old = live.find(|it| old_claims.contains(&it["metadata"]["uid"]));
        old.map_or(Ok(()), |it| Err(it["metadata"]["name"].to_string()))
    });
    teller.settle();

    drop(dead);
    kind::nodes(cluster);
    assert!(failing.max(replacing) <= LONGEST_PAYMENT);
    assert!(stale <= LONGEST_STALE_STATUS);
}

/// Moves the primary to a worker, and the operator to that worker. Returns the replica and the node.
fn primary_beside_the_operator(cluster: Cluster, service: &Service) -> (u64, String) {
    let nodes = placement(service).expect("every replica has a node");
    assert_eq!(BTreeSet::from_iter(&nodes).len(), 4, "{nodes:?}");
    let node_of = |replica| &nodes[usize::try_from(replica).expect("there are four")];
    if node_of(service.primary()) == CONTROL_PLANE {
        let (old, uid) = (service.primary(), service.pod_uid(service.primary()));
        service.delete_pod(old);
        eventually("another replica is the primary", LIMIT, || {
            let pod = service.find_pod(old).ok_or("no pod")?;
            let back = pod["metadata"]["uid"] != uid && service.primary() != old;
            back.then_some(()).ok_or(format!("replica {old}"))
        });
        service.full_strength();
    }
    let node = node_of(service.primary());
    // Unlike a node selector, cordons leave the operator free to move after the failure.
    let others = format!("--selector=kubernetes.io/hostname!={node}");
    let operator = "--selector=app.kubernetes.io/component=operator";
    cluster.kubectl(&["cordon", &others]);
    cluster.kubectl(&["delete", "pod", operator, "--namespace", chart::NAMESPACE]);
    chart::scale(1);
    cluster.kubectl(&["uncordon", &others]);
    let pods = cluster.json(&["pods", operator, "--namespace", chart::NAMESPACE]);
    assert_eq!(kind::node_of(&pods["items"][0]).as_ref(), Some(node));
    service.full_strength();
    let primary = service.primary();
    assert_eq!(node_of(primary), node, "the primary changed meanwhile");
    (primary, node.clone())
}

/// The UIDs of the claims that a replica's pod uses.
fn claims(cluster: Cluster, service: &Service, replica: u64) -> Vec<Value> {
    let pod = service.find_pod(replica).expect("the replica has a pod");
    let volumes = pod["spec"]["volumes"].as_array().into_iter().flatten();
    let names = volumes.filter_map(|it| it["persistentVolumeClaim"]["claimName"].as_str());
    let claim = |name| cluster.json(&["pvc", name, "--namespace", service.namespace()]);
    let uids: Vec<_> = names
        .map(|name| claim(name)["metadata"]["uid"].take())
        .collect();
    assert_eq!(uids.len(), 2, "the ledger's and the app's");
    uids
}

/// Waits until the status shows three replicas that serve under another primary.
fn await_true_status(service: &Service, dead: u64) {
    eventually("the status shows the failure", LIMIT * 3, || {
        let status = service.object()["status"].take();
        let holds = |kind: &str| {
            let mut conditions = status["conditions"].as_array().into_iter().flatten();
            conditions.any(|it| it["type"] == kind && it["status"] == "True")
        };
        let counted = status["readyReplicas"] == 3 && status["faultsLeft"] == 0;
        let led = status["primary"].as_u64().is_some_and(|it| it != dead);
        let is_true = counted && led && holds("Degraded") && holds("QuorumAvailable");
        is_true.then_some(()).ok_or(format!("{status:#}"))
    });
}

/// Checks that one more replica may fail again, with all four on the three surviving nodes.
fn four_vote(service: &Service, dead: &str) {
    eventually("four replicas vote", Duration::from_secs(30), || {
        let status = service.object()["status"].take();
        let full = status["readyReplicas"] == 4 && status["faultsLeft"] == 1;
        full.then_some(()).ok_or(format!("{status:#}"))
    });
    let nodes = placement(service).expect("every replica has a node");
    println!("    four replicas vote, on {nodes:?}");
    assert!(nodes.iter().all(|node| node != dead));
    assert_eq!(BTreeSet::from_iter(nodes).len(), 3);
}
