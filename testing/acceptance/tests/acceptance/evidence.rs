//! Real faults become evidence files, which convict where there is nothing but the membership.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use byzantine_adversary::Fault;
use byzantine_harness::eventually::until;
use byzantine_harness::exchange::Http;
use byzantine_harness::programs::{Ran, byz};
use byzantine_harness::reconfigure::{all_in, apply};
use byzantine_harness::wallet::Wallet;
use byzantine_harness::{Launch, Service};
use serde_json::{Value, json};

const FILE: &str = "evidence/replica-0-epoch-0.evidence";
const FINDING: &str = "convicted: replica 0 signed two batches for view ";

/// A page of gateway 1.
async fn page(service: &Service, name: &str) -> (u16, String) {
    let url = format!("{}/.well-known/byzantine/{name}", service.gateway(1));
    let received = Http::default().get(&url, Duration::from_mins(1)).await;
    received.map(|it| (it.status, it.text())).unwrap()
}

/// The number and the membership of each replica that gateway 1 lists.
async fn listed(service: &Service) -> Value {
    let list: Value = serde_json::from_str(&page(service, "evidence").await.1).unwrap();
    let files = list["evidence"].as_array().unwrap().iter();
    files
        .map(|it| json!([it["replica"], it["member"]]))
        .collect()
}

async fn gauges(service: &Service) -> Vec<bool> {
    let metrics = service.metrics(1).await.unwrap();
    let gauge = |replica| metrics.of_replica("byzantine_convicted", replica) > 0.0;
    service.replicas().map(gauge).collect()
}

/// Runs `byz evidence` on copies of the file and the membership.
fn verify(service: &Service, evidence: &str) -> Ran {
    let elsewhere = tempfile::tempdir().unwrap();
    let [file, membership] = ["file", "membership"].map(|it| elsewhere.path().join(it));
    fs::write(&file, evidence).unwrap();
    fs::copy(service.data().join("membership"), &membership).unwrap();
    let [file, membership] = [&file, &membership].map(|it| it.to_str().unwrap());
    let ran = byz(["evidence", "--membership", membership, file]);
    assert_eq!(ran.code, Some(0), "{ran:?}");
    ran
}

fn run(command: &str, service: &Service, options: &[&str]) -> Ran {
    let data = service.data().display().to_string();
    byz([&[command, "--data", &data], options].concat())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_equivocator_stays_convicted_until_it_is_replaced() {
    let launch = Launch::wallet().with_fault(0, Fault::Equivocate);
    let mut service = launch.start().await;
    let mut wallet = Wallet::open(&service.client(), 1).await;
    let pay_and_look = async || {
        wallet.pay(&fastrand::u64(..).to_string(), 1).await;
        page(&service, FILE).await
    };
    let (_, file) = until("gateway 1 has evidence", pay_and_look, |it| it.0 == 200).await;
    assert!(verify(&service, &file).output.starts_with(FINDING));
    assert_eq!(page(&service, "evidence/..%2fFORMAT").await.0, 404);

    service.stop().await;
    service.reconfigure(Launch::wallet());
    service.start().await;
    assert_eq!(page(&service, FILE).await, (200, file.clone()));
    assert_eq!(listed(&service).await, json!([[0, true]]));
    assert_eq!(gauges(&service).await, [true, false, false, false]);
    let status = run("status", &service, &[]);
    assert!(status.output.contains(FINDING), "{status:?}");
    assert!(!status.output.contains("not verified"), "{status:?}");

    apply(&service, &["--replace", "0"]).await;
    all_in(&mut service, 1, 1).await;
    assert_eq!(page(&service, FILE).await, (200, file));
    assert_eq!(listed(&service).await, json!([[0, false]]));
    assert_eq!(gauges(&service).await, [false; 4]);
    assert!(!run("status", &service, &[]).output.contains("convicted"));
    service.stop().await;
}

fn copy(from: &Path, to: &Path) {
    if to.exists() {
        fs::remove_dir_all(to).unwrap();
    }
    let copied = Command::new("cp").arg("-a").args([from, to]).status();
    assert!(copied.unwrap().success());
}

/// The verdicts of the files that a failed audit writes.
fn audited(service: &Service, options: &[&str]) -> Vec<String> {
    let audit = run("audit", service, &[options, &["--output", "json"]].concat());
    assert_eq!(audit.code, Some(1), "{audit:?}");
    let report: Value = serde_json::from_str(&audit.output).unwrap();
    let files = report["evidence"].as_array().unwrap().iter();
    let texts = files.map(|it| fs::read_to_string(it.as_str().unwrap()).unwrap());
    texts.map(|it| verify(service, &it).output).collect()
}

/// All four replicas go back to a copy of their data, and sign another history from there.
#[tokio::test(flavor = "multi_thread")]
async fn an_audit_turns_a_forked_log_into_evidence() {
    let mut service = Launch::wallet().start().await;
    let beside = |name: &str| service.data().with_file_name(name);
    let [backup, branch, checkpoint] = ["backup", "branch", "checkpoint"].map(beside);
    let seen = ["--checkpoint", checkpoint.to_str().unwrap()];
    let mut wallet = Wallet::open(&service.client(), 1).await;
    service.stop().await;
    copy(&service.data(), &backup);
    service.start().await;
    wallet.pay("one history", 3).await;
    fs::write(&checkpoint, page(&service, "checkpoint").await.1).unwrap();
    service.stop().await;
    assert_eq!(run("audit", &service, &seen).code, Some(0));
    assert!(!service.data().join("evidence").exists());
    copy(&service.replica_directory(1), &branch);

    copy(&backup, &service.data());
    let behind = run("audit", &service, &seen);
    assert!(
        behind.errors.contains("no ledger has that many"),
        "{behind:?}"
    );
    service.start().await;
    wallet.pay("another", 9).await;
    service.stop().await;
    assert_eq!(run("audit", &service, &[]).code, Some(0));
    let forks = audited(&service, &seen);
    let is_fork = |it: &String| it.starts_with("convicted: the service certified a log of");
    assert!(!forks.is_empty() && forks.iter().all(is_fork), "{forks:?}");

    copy(&branch, &service.replica_directory(1));
    let verdicts = audited(&service, &[]);
    let names_two = |it: &String| it.starts_with("convicted: replicas ") && it.contains("two logs");
    assert!(verdicts.iter().any(names_two), "{verdicts:?}");
    assert!(verdicts.iter().any(is_fork), "{verdicts:?}");

    let altered = fs::read_to_string(&checkpoint)
        .unwrap()
        .replacen('\n', "\n1", 1);
    fs::write(&checkpoint, altered).unwrap();
    let refused = run("audit", &service, &seen);
    assert_eq!(refused.code, Some(3), "{refused:?}");
    assert!(
        refused.errors.contains("0 valid cosignatures"),
        "{refused:?}"
    );
}
