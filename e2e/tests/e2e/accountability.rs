//! A single provider, and the conviction of a replica that equivocates.

use byzantine_e2e::cluster::eventually;
use byzantine_e2e::node::Node;
use byzantine_e2e::service::LIMIT;
use serde_json::json;

use crate::reconfiguration::Bank;

async fn single_provider(namespace: &str) -> Bank {
    Bank::open(namespace, |spec| {
        spec["faultTolerance"] = json!(0);
        spec["http"] = json!({"clientSignatures": true, "publicLedger": true});
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_single_provider_serves() {
    let bank = single_provider("e2e-single").await;
    bank.count("pods", 1);
    assert_eq!(bank.service.condition("Stalled"), None);
    bank.payer.settle().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn a_single_provider_grows_and_an_event_names_a_convicted_replica() {
    let mut bank = single_provider("e2e-conviction").await;
    bank.edit(json!({"faultTolerance": 1}), "Epoch 1").await;

    let (service, node) = (&bank.service, Node::enter());
    let liar = (service.primary() + 1) % 4;
    let pod = service.pod_uid(liar);
    node.write(&pod, "/var/lib/byzantine/fault", "equivocate");
    node.kill_sidecar(&pod);

    let told = service.comes_to("Degraded", "ReplicaConvicted");
    println!("    {}", told.message);
    eventually("an Event names the liar", LIMIT, || {
        let events = service.events();
        let is_named = events.contains(&format!("replica {liar} is Convicted"));
        is_named.then_some(()).ok_or(events)
    });
    bank.payer.settle().await;
}
