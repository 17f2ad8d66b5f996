//! Each cause of exit code 3 that lies in an honest service's ledger, or in what the auditor lacks.

use std::sync::Arc;

use byzantine_consensus::{ReplicaId, Sequence, UnixMillis};
use byzantine_harness::programs::byz;
use byzantine_harness::{Call, Service};
use byzantine_store::ledger::{Dispensable, Ledger};
use serde_json::Value;

use super::{add, call, post, project, public, report, report_in, single, stopped, text, till};

pub(super) fn cause(source: &[String], options: &[&str]) -> Value {
    report(source, options, 3)["undecided"]["cause"].clone()
}

pub(super) fn ledger(service: &Service) -> Ledger {
    let file = service.replica_directory(0).join("ledger/ledger.redb");
    Ledger::open(&file, Arc::new(service.membership()), ReplicaId(0)).unwrap()
}

fn prune(service: &Service, upto: u64) {
    let (upto, before) = (Sequence(upto), UnixMillis(u64::MAX));
    let ledger = ledger(service);
    ledger.prune(Dispensable { upto, before }).unwrap();
    ledger.make_durable().unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_private_ledger_needs_a_stop_the_secret_the_seed_the_app_and_its_bodies() {
    let seed = tempfile::tempdir().unwrap();
    std::fs::write(seed.path().join("opening"), "100").unwrap();
    let seeded = ["--seed-dir", &text(seed.path())];
    let mut service = single(till(&[], &seeded)).await;
    assert_eq!(call(&service, &Call::get("/opening", "opening")).await, 200);
    assert_eq!(call(&service, &post("/token", "token")).await, 200);
    let source = stopped(&service);
    assert_eq!(cause(&public(&service), &seeded), "unavailable");
    assert_eq!(cause(&source, &seeded), "unavailable");
    let compared = byz(["audit", "--data", &text(&service.data())]);
    assert_eq!(compared.code, Some(1), "{compared:#?}");
    assert!(compared.errors.contains("is running"), "{compared:#?}");
    service.stop().await;
    assert_eq!(cause(&public(&service), &seeded), "unavailable");

    assert_eq!(report(&source, &seeded, 0)["equalResponses"], 2);
    assert_eq!(
        report(&source, &["--recorded-base"], 0)["equalResponses"],
        2
    );
    assert_eq!(cause(&source, &[]), "no-base");
    let without_app = report_in(seed.path(), &source, &seeded, 3);
    assert_eq!(without_app["undecided"]["cause"], "app-failed");
    assert_eq!(cause(&source, &["--membership", "absent"]), "error");

    std::fs::remove_file(service.data().join("secret")).unwrap();
    let undecided = report(&source, &seeded, 3);
    assert_eq!(undecided["undecided"]["cause"], "no-secret");
    assert_eq!(undecided["finding"]["call"], 2);
    std::fs::remove_dir_all(service.data().join("base/files")).unwrap();
    assert_eq!(cause(&source, &["--recorded-base"]), "no-base");
    prune(&service, 1);
    assert_eq!(cause(&source, &seeded), "pruned");
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_left_of_a_stateless_apps_ledger_is_replayed() {
    let mut service = single(till(&[], &["--state", "none"])).await;
    for key in 0..40 {
        assert_eq!(call(&service, &post("/echo", key)).await, 200);
    }
    service.stop().await;
    prune(&service, 5);
    let undecided = report(&stopped(&service), &[], 3);
    assert_eq!(undecided["undecided"]["cause"], "pruned");
    assert!(
        undecided["equalResponses"].as_u64() >= Some(8),
        "{undecided}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_that_is_not_deterministic_convicts_nobody() {
    let service = single(till(&[], &["--determinism", "own", "--public-ledger"])).await;
    assert_eq!(call(&service, &post("/token", "token")).await, 200);
    assert_eq!(cause(&public(&service), &[]), "replays-disagree");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_call_that_crashed_the_app_is_left_out_and_excuses_later_differences() {
    let service = single(till(&["LIE_FROM=2"], &["--public-ledger"])).await;
    assert_eq!(call(&service, &post("/crash", "crash")).await, 502);
    add(&service, 0..1).await;
    let passed = report(&public(&service), &[], 0);
    assert_eq!(passed["equalResponses"], 1);
    assert_eq!(passed["uncomparedResponses"], 1);
    add(&service, 1..2).await;
    assert_eq!(cause(&public(&service), &[]), "after-lost-response");
}

/// Restarts the service with another edition of the app, and returns that version's label.
async fn switch(service: &mut Service, options: &[&str]) -> String {
    service.stop().await;
    let options = [options, &["--faults", "0", "--switch"]].concat();
    service.reconfigure(till(&["EDITION=second"], &options));
    service.spawn();
    service.printed("switched: version").await;
    service.ready(0).await;
    assert_eq!(call(service, &Call::get("/", "after")).await, 200);
    let version = service.status(0).await.unwrap().app_version;
    version.unwrap().label
}

#[tokio::test(flavor = "multi_thread")]
async fn each_version_of_the_app_replays_its_own_calls() {
    let mut service = single(till(&[], &["--public-ledger"])).await;
    add(&service, 0..3).await;
    assert_eq!(call(&service, &Call::get("/", "before")).await, 200);
    let label = switch(&mut service, &["--public-ledger"]).await;
    let undecided = report(&public(&service), &[], 3);
    assert_eq!(undecided["undecided"]["cause"], "no-app-version");
    assert_eq!(undecided["equalResponses"], 4);
    let version = |edition| format!("{label}=env EDITION={edition} python3 -S app.py");
    let passed = report(&public(&service), &["--app-version", &version("second")], 0);
    assert_eq!(passed["equalResponses"], 5);
    let other = ["--project", ".", "--app-version", &version("third")];
    assert_eq!(report(&public(&service), &other, 1)["finding"]["call"], 5);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_switch_by_snapshot_ends_the_replay() {
    let options = ["--state", "directory", "--public-ledger"];
    let mut service = single(till(&[], &options)).await;
    add(&service, 0..1).await;
    switch(&mut service, &options).await;
    let undecided = report_in(&project("till"), &public(&service), &[], 3);
    assert_eq!(undecided["undecided"]["cause"], "snapshot-switch");
    assert_eq!(undecided["equalResponses"], 1);
}
