//! Packed bodies in the tools that read a stopped replica, and in the repair from a backup.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use byzantine_harness::comeback::caught_up;
use byzantine_harness::eventually::until;
use byzantine_harness::machine::files_below;
use byzantine_harness::programs::{byz, program, repository};
use byzantine_harness::recovery::{destroy, digest, recover};
use byzantine_harness::{Call, Launch, Service, stored_bodies};
use serde_json::json;

const APP: [&str; 3] = ["python3", "-S", "app.py"];

fn project() -> PathBuf {
    repository().join("testing/acceptance/apps/projects/till")
}

fn blobs(service: &Service, replica: u8) -> PathBuf {
    service.replica_directory(replica).join("ledger/blobs")
}

/// It raises the balance by one.
fn addition(number: usize) -> Call {
    let body = json!("x".repeat(20_000 + number));
    Call::post("/add", &body, format!("add-{number}"))
}

/// Sends that addition, and stops the service once all replicas have its body in a pack.
async fn add_and_stop(service: &mut Service, number: usize) {
    let added = service.client().call(&addition(number), 0).await;
    assert_eq!(added.json()["balance"], number);
    for replica in service.replicas() {
        caught_up(service, replica).await;
    }
    service.stop().await;
    for replica in service.replicas() {
        let blobs = blobs(service, replica);
        let (file, _) = stored_bodies::place(&blobs, &addition(number).body).unwrap();
        assert!(file.starts_with(blobs.join("packs")), "{}", file.display());
    }
}

fn corrupt(service: &Service, replica: u8, number: usize) {
    stored_bodies::corrupt(&blobs(service, replica), &addition(number).body, 1).unwrap();
}

async fn after_two_additions() -> Service {
    let mut service = Launch::command(&APP).in_project(&project()).start().await;
    service.client().call(&addition(1), 0).await;
    add_and_stop(&mut service, 2).await;
    service
}

#[tokio::test(flavor = "multi_thread")]
async fn an_audit_and_a_recovery_find_packed_bodies() {
    let mut service = after_two_additions().await;
    let mut audit = Command::new(program("byz"));
    audit.args(["audit", "--replay", "--data"]);
    audit.arg(service.data()).arg("--").args(APP);
    let audited = audit.current_dir(project()).output().unwrap();
    let report = String::from_utf8_lossy(&audited.stdout);
    assert!(report.contains("2 responses are equal"), "{audited:?}");

    // Neither survivor has both bodies.
    destroy(&service, &[0, 3]);
    corrupt(&service, 1, 1);
    corrupt(&service, 2, 2);
    let audited = format!("{:?}", audit.output().unwrap());
    assert!(
        audited.contains("has no intact copy of the body"),
        "{audited}"
    );
    let recovered = recover(&service, &["--yes"]);
    assert_eq!(recovered.code, Some(0), "{recovered:#?}");
    let client = service.following(None);
    client.accept_recovery(digest(&recovered)).await;
    service.start().await;
    assert_eq!(client.call(&addition(3), 0).await.json()["balance"], 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn packs_of_one_backup_repair_a_body_that_all_replicas_have_lost() {
    let mut service = after_two_additions().await;
    let packs = blobs(&service, 2).join("packs");
    let backup = files_below(&packs).into_iter().map(fs::read);
    let backup: Vec<_> = backup.map(Result::unwrap).collect();
    service.start().await;
    add_and_stop(&mut service, 3).await;

    for replica in service.replicas() {
        corrupt(&service, replica, 1);
    }
    service.spawn();
    let data = service.data().display().to_string();
    let advice = async || [service.console(), byz(["status", "--data", &data]).output];
    let is_given =
        |texts: &[String; 2]| texts.iter().all(|it| it.contains("#restore-a-large-body"));
    until("the next step is named", advice, is_given).await;
    service.stop().await;
    for (number, pack) in backup.iter().enumerate() {
        fs::write(packs.join(format!("backup-{number}")), pack).unwrap();
    }
    service.start().await;
    add_and_stop(&mut service, 4).await;
    for (replica, number) in service
        .replicas()
        .flat_map(|it| [(it, 1), (it, 2), (it, 3)])
    {
        let is_intact = stored_bodies::is_intact(&blobs(&service, replica), &addition(number).body);
        assert!(is_intact, "body {number} of replica {replica}");
    }
}
