//! New versions of the wallet, working and broken, under continuous payments.

use byzantine_e2e::payer::Follower;
use byzantine_harness::Call;
use serde_json::{Value, json};

use crate::reconfiguration::Bank;

async fn open(namespace: &str) -> Bank {
    let snapshots = |spec: &mut Value| {
        spec["app"]["state"]["snapshotPath"] = json!("/byzantine/snapshot");
    };
    Bank::open(namespace, snapshots).await
}

/// The image of the wallet with its second schema, and perhaps a fault.
fn second_version(fault: Option<&str>) -> Value {
    let env = fault.map(|it| json!([{"name": "WALLET_FAULT", "value": it}]));
    json!({"app": {"image": "registry.invalid/byzantine/wallet-v2:dev", "env": env}})
}

/// The status of a route that only the second version has.
async fn statement(bank: &Bank, key: &str) -> u16 {
    let call = Call::get("/statements/payer", key);
    Follower::of(&bank.service).call(&call).await.leaf.status
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn broken_versions_are_refused_and_a_new_schema_is_switched_to() {
    let mut bank = open("e2e-switch").await;
    for fault in ["crash", "ruin"] {
        let others: Vec<String> = (0..2).map(|it| bank.service.pod_uid(it)).collect();
        bank.edit(second_version(Some(fault)), "Refused").await;
        bank.service.comes_to("Progressing", "SwitchRefused");
        assert_eq!(
            bank.service.object()["status"]["configuration"]["number"],
            0
        );
        assert!((0..2).map(|it| bank.service.pod_uid(it)).eq(others));
        assert_eq!(statement(&bank, fault).await, 404);
    }

    let shown = bank.edit(second_version(None), "Switched").await;
    assert!(shown.iter().any(|it| it.starts_with("Testing on r")));
    assert!(shown.iter().any(|it| it.starts_with("Paused at ")));
    assert_eq!(statement(&bank, "switched").await, 200);
    bank.service.comes_to("Progressing", "UpToDate");
    // The ledgers, the new version's data, and the old version's.
    bank.count("pvc", 12);
    bank.payer.settle().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn a_version_that_fails_during_the_pause_is_rolled_back() {
    let mut bank = open("e2e-rollback").await;
    let mut drifting = second_version(Some("drift"));
    drifting["rollout"] = json!({"maxPause": "90s"});
    bank.edit(drifting, "Refused").await;
    assert_eq!(
        bank.service.object()["status"]["configuration"]["number"],
        2
    );
    assert_eq!(statement(&bank, "rolled-back").await, 404);
    bank.count("pvc", 8);
    bank.payer.settle().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn the_secret_is_rotated_and_the_old_one_is_kept() {
    let mut bank = open("e2e-rotation").await;
    let rotation = json!({"app": {"secretGeneration": 1}});
    bank.edit(rotation, "Switched").await;
    bank.service.comes_to("Progressing", "UpToDate");
    let secret = |name| bank.kubectl(&["get", "secret", name, "--output=jsonpath={.data.secret}"]);
    let [old, new] = ["bank-randomness", "bank-randomness-g1e0"].map(secret);
    assert!(old.len() == new.len() && old != new);
    let service = bank.service.object();
    let label = service["status"]["app"]["switch"]["version"].to_string();
    assert!(label.contains(".g1e0.durable-s"), "{label}");
    // A pod that comes back must find the new secret without the operator's rollout.
    bank.service.replace_pod(1);
    bank.service.full_strength();
    bank.payer.settle().await;
}
