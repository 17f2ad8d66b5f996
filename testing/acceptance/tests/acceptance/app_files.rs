//! Neither a stop of `byz run` nor an edit of the project costs a `Directory` app its writes.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::fs;
use std::path::Path;
use std::process::Command;

use byzantine_harness::eventually::until;
use byzantine_harness::programs::{byz, repository};
use byzantine_harness::service::Part;
use byzantine_harness::{Call, Launch, Service};
use nix::sys::signal::kill;
use serde_json::json;

/// Leaves another database with a write-ahead log, as a killed run of the app in the project does.
const STALE_DATABASE: &str = "
import os, sqlite3
database = sqlite3.connect('notes.db', isolation_level=None)
database.execute('pragma journal_mode=wal')
database.execute('create table notes (path)')
os._exit(0)";

#[tokio::test(flavor = "multi_thread")]
async fn an_app_that_saves_for_longer_than_its_sidecar_waits_is_not_killed() {
    let place = tempfile::tempdir().unwrap();
    let gate = place.path().join("gate");
    let mut service = saving(&gate, "0").start().await;
    write(&service, "first").await;
    let sidecars: Vec<_> = (service.replicas())
        .map(|it| service.pid(it, Part::Sidecar).unwrap())
        .collect();
    let open = async {
        let runs = async || sidecars.iter().any(|it| kill(*it, None).is_ok());
        until("the sidecars have left", runs, |it| !it).await;
        fs::write(&gate, "").unwrap();
    };
    tokio::join!(service.stop(), open);
    assert_eq!(saved(&service), ["1"; 4]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_saves_at_a_stop_without_a_restart_point() {
    let gate = tempfile::NamedTempFile::new().unwrap();
    // After one stop with a failure, no stop requests a restart point.
    let mut service = saving(gate.path(), "1").start().await;
    write(&service, "first").await;
    service.stop().await;
    service.start().await;
    write(&service, "second").await;
    service.stop().await;
    assert_eq!(saved(&service), ["2"; 4]);
    service.printed("exited with code 1, so it may not").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_without_a_write_since_its_snapshot_cannot_fail_to_save() {
    let gate = tempfile::NamedTempFile::new().unwrap();
    let mut service = saving(gate.path(), "0").start().await;
    write(&service, "first").await;
    byz(["snapshot", "--data", service.data().to_str().unwrap()]);
    let counts = async || saved(&service);
    until("all have saved", counts, |it| *it == ["1"; 4]).await;
    fs::write(&gate, "1").unwrap();
    // The apps were started at a restart point, and the next ones after a restore.
    service.stop().await;
    assert!(!service.console().contains("may not have saved"));
    service.start().await;
    service.stop().await;
    assert!(!service.console().contains("may not have saved"));
}

/// The stop would exceed the harness's deadline if it waited for the grace period.
#[tokio::test(flavor = "multi_thread")]
async fn an_app_that_has_not_served_gets_no_grace_period() {
    let project = tempfile::tempdir().unwrap();
    let launch = Launch::command(&["sh", "-c", "trap '' TERM; touch started; sleep 900"]);
    let launch = launch.with_options(&["--state=directory", "--stop-grace=10m"]);
    let mut service = launch.in_project(project.path()).prepare().await;
    service.spawn();
    let mark = service.replica_directory(0).join("app/started");
    until("an app has started", async || mark.exists(), |it| *it).await;
    service.stop().await;
    assert!(!service.console().contains("may not have saved"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_database_in_the_project_does_not_mix_with_that_of_the_service() {
    let (project, faults) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let source = repository().join("testing/acceptance/apps/projects/notes/app.py");
    let (code, file) = (
        fs::read_to_string(source).unwrap(),
        project.path().join("app.py"),
    );
    fs::write(&file, &code).unwrap();
    let launch = || {
        let command = ["python3", "-S", "app.py", faults.path().to_str().unwrap()];
        let launch = Launch::command(&command).in_project(project.path());
        launch.with_options(&["--state=directory", "--crash-safe"])
    };
    let mut service = launch().start().await;
    write(&service, "first").await;
    service.stop().await;

    let mut stale = Command::new("python3");
    stale.args(["-c", STALE_DATABASE]).current_dir(&project);
    assert!(stale.status().unwrap().success());
    let read = async |service: &Service, key| {
        let response = service.client().call(&Call::get("/", key), 0).await;
        (response.status(), response.json())
    };
    service.start().await;
    assert_eq!(read(&service, "restarted").await, (200, json!(1)));
    service
        .printed("notes.db, notes.db-shm, notes.db-wal")
        .await;
    service.stop().await;

    fs::write(
        &file,
        code.replacen("self.respond(200)", "self.respond(203)", 1),
    )
    .unwrap();
    service.reconfigure(launch().with_options(&["--switch"]));
    service.start().await;
    service.printed("switched").await;
    assert_eq!(read(&service, "switched").await, (203, json!(1)));
}

fn saving(gate: &Path, code: &str) -> Launch {
    let project = repository().join("testing/acceptance/apps/projects/saving");
    let launch = Launch::command(&["python3", "-S", "app.py", gate.to_str().unwrap(), code]);
    let options = ["--state=directory", "--stop-grace=5m"];
    launch.in_project(&project).with_options(&options)
}

/// Returns when every app has had the write.
async fn write(service: &Service, key: &str) {
    let call = Call::post("/", &json!(1), key);
    let sequence = service.client().call(&call, 0).await.leaf().0;
    for replica in service.replicas() {
        let executed = async || Some(service.status(replica).await?.executed_sequence);
        until("it has the write", executed, |it| *it >= Some(sequence)).await;
    }
}

fn saved(service: &Service) -> Vec<String> {
    let file = |it| service.replica_directory(it).join("app/count");
    let texts = service.replicas().map(|it| fs::read_to_string(file(it)));
    texts.map(Result::unwrap_or_default).collect()
}
