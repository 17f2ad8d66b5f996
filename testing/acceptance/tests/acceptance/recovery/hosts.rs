//! The steps on plain hosts, with the sidecar configurations that `byz run` has written.

use std::fs;

use byzantine_base::config::StateKind;
use byzantine_harness::programs::{Ran, byz, program};
use byzantine_harness::wallet::Wallet;
use byzantine_harness::{Launch, Service};
use byzantine_maintenance::recover::{self, Plan, Report};
use byzantine_proof::{Chain, Digest, HttpSettings};

use super::{LOSSLESS, copy, digest, says, text};

/// No batch is carried if a survivor syncs its journal after the last certificate. On a busy machine
/// that may be every second time.
const MAX_KILLS: usize = 30;

pub(super) fn step(service: &Service, name: &str, replica: u8, arguments: &[&str]) -> Ran {
    let config = text(&service.replica_directory(replica).join("sidecar.json"));
    byz([&["recover", name, "--config", &config], arguments].concat())
}

#[tokio::test(flavor = "multi_thread")]
async fn each_administrator_installs_the_plan_whose_digest_they_accept() {
    for _ in 0..MAX_KILLS {
        if recovers_with_a_carried_batch().await {
            return;
        }
    }
    panic!("no kill came before the survivors had synced their last certificate");
}

/// `false` if the kill came too late to leave a batch that must be ordered again.
async fn recovers_with_a_carried_batch() -> bool {
    let mut service = Launch::wallet().start().await;
    let client = service.following(None);
    let mut wallet = Wallet::open(&client, 1).await;
    let beside = |name: &str| text(&service.data().with_file_name(name));
    let (files, source) = (["0", "1", "2", "3"].map(beside), beside("copy"));
    let reports = files.each_ref().map(String::as_str);
    says(
        &step(&service, "inspect", 0, &reports[..1]),
        1,
        &["4 members are running"],
    );
    wallet.pay("before", 10).await;
    service.kill_everything();
    for (replica, lost) in [(0, "keys"), (0, "ledger"), (3, "keys"), (3, "ledger")] {
        fs::remove_dir_all(service.replica_directory(replica).join(lost)).unwrap();
    }
    for (replica, report) in (0..).zip(reports) {
        says(&step(&service, "inspect", replica, &[report]), 0, &[]);
        fs::remove_dir_all(service.replica_directory(replica).join("app")).unwrap();
    }
    says(
        &step(&service, "plan", 0, &reports[1..]),
        1,
        &["replica 0 needs exactly one report"],
    );
    let plan = step(&service, "plan", 0, &reports);
    says(&plan, 0, &[LOSSLESS]);
    if plan.output.contains("ordered again: 0.") {
        return false;
    }
    mutated_reports_cause_no_panic(&service, &reports);

    let (_, named) = plan.output.split_once("with the data of replica ").unwrap();
    let named = service.replica_directory(named[..1].parse().unwrap());
    copy(&named.join("ledger"), source.as_ref());
    let accept = format!("--accept-recovery={}", digest(&plan));
    let install = |replica, options: &[&str]| {
        step(&service, "install", replica, &[options, &reports].concat())
    };
    let refuses = |options: &[&str], why: &[&str]| says(&install(0, options), 1, why);
    refuses(&["--app-is-empty", "--from", &source], &["is not accepted"]);
    refuses(&[&accept, "--from", &source], &["--app-is-empty"]);
    refuses(&[&accept, "--app-is-empty"], &["is not enough", "--from"]);
    let whole = [accept.as_str(), "--app-is-empty", "--from", &source];
    for replica in 0..4 {
        says(&install(replica, &whole), 0, &["is a member of epoch 1"]);
        // So the next inspection generates other keys.
        let generated = service.replica_directory(replica).join("keys/recovery");
        assert!(!generated.exists());
    }
    client.accept_recovery(digest(&plan)).await;
    service.start().await;
    wallet.pay("after", 10).await;
    service.stop().await;

    a_repeated_installation_changes_nothing(&service, &[&whole[..], &reports].concat());
    a_half_installed_replica_does_not_start(&service);
    service.start().await;
    wallet.check("end").await;
    wallet.repeat(20).await;
    true
}

/// It must not take back the votes since the first.
fn a_repeated_installation_changes_nothing(service: &Service, arguments: &[&str]) {
    let data = service.replica_directory(1).join("ledger");
    let before = super::contents(&data);
    says(&step(service, "install", 1, arguments), 0, &[]);
    assert_eq!(super::contents(&data), before);
}

fn a_half_installed_replica_does_not_start(service: &Service) {
    let data = service.replica_directory(1).join("ledger");
    fs::create_dir(data.join("recovering-0")).unwrap();
    let mut sidecar = std::process::Command::new(program("byzantine-sidecar"));
    sidecar
        .arg("--config")
        .arg(data.with_file_name("sidecar.json"));
    let refused = sidecar.output().unwrap().stderr;
    assert!(String::from_utf8_lossy(&refused).contains("a recovery of this replica is incomplete"));
    fs::remove_dir(data.join("recovering-0")).unwrap();
}

/// A faulty survivor writes any bytes, with a correct checksum.
fn mutated_reports_cause_no_panic(service: &Service, files: &[&str]) {
    let first = Chain::new(service.membership(), HttpSettings::placeholder());
    let known = recover::Service::new(&first, StateKind::Durable);
    let read = |file: &&str| Report::decode(&fs::read(file).unwrap()).unwrap();
    let reports: Vec<_> = files.iter().map(read).collect();
    let (genuine, mut random) = (reports[1].encode(), fastrand::Rng::with_seed(70));
    let start = genuine.iter().position(|it| *it == b'\n').unwrap() + 33;
    // A survivor's report ends with the number of its ledger's configuration.
    let (mut later, mut all) = (genuine.clone(), reports.clone());
    later[genuine.len() - 8] = 1;
    let checksum = Digest::of(&later[start..]);
    later[start - 32..start].copy_from_slice(checksum.as_bytes());
    all[1] = Report::decode(&later).unwrap();
    let refusal = Plan::decide(&known, all).err().unwrap().to_string();
    assert!(refusal.contains("has run in configuration 1"), "{refusal}");
    let mut decoded = 0;
    for _ in 0..100 {
        let mut bytes = genuine.clone();
        bytes[random.usize(start..genuine.len())] ^= 1 << random.u8(..8);
        assert!(Report::decode(&bytes).is_err());
        let checksum = Digest::of(&bytes[start..]);
        bytes[start - 32..start].copy_from_slice(checksum.as_bytes());
        if let Ok(report) = Report::decode(&bytes) {
            assert_eq!(report.encode(), bytes);
            let mut all = reports.clone();
            all[1] = report;
            decoded += usize::from(Plan::decide(&known, all).is_ok());
        }
    }
    assert!(decoded > 20, "{decoded}");
}
