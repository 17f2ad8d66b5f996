//! Each stop of a `Directory` app is recorded.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use byzantine_harness::eventually::{eventually, until};
use byzantine_harness::group::{self, Group};
use byzantine_harness::programs::{program, repository};
use byzantine_harness::service::Part;
use byzantine_harness::{Call, Launch, Service};
use nix::sys::signal::{Signal, kill};
use serde_json::{Value, json};
use tempfile::NamedTempFile;

/// What the record of a stop says.
#[derive(Debug, PartialEq, Eq)]
struct Stop {
    is_synced: bool,
    has_saved: bool,
}

const SAVED: Option<Stop> = Some(Stop {
    is_synced: true,
    has_saved: true,
});

const NOT_SAVED: Option<Stop> = Some(Stop {
    is_synced: true,
    has_saved: false,
});

#[tokio::test(flavor = "multi_thread")]
async fn a_stop_of_the_service_records_a_failed_save_until_the_next_start() {
    let gate = NamedTempFile::new().unwrap();
    let mut service = start(saving(gate.path(), "1")).await;
    write(&service, "first").await;
    service.stop().await;
    service.start().await;
    write(&service, "second").await;
    assert_eq!(recorded(&service), None);
    // After the failure above, this stop has no restart point.
    service.stop().await;
    assert_eq!(recorded(&service), NOT_SAVED);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_guard_lets_a_wrapped_app_save_and_the_next_run_waits_for_that() {
    let place = tempfile::tempdir().unwrap();
    let gate = place.path().join("gate");
    let script = format!("python3 -S app.py {} 0; true", gate.display());
    let launch = Launch::command(&["sh", "-c", &script]);
    let launch = launch.with_options(&["--state=directory", "--stop-grace=5m"]);
    let mut service = start(launch).await;
    write(&service, "first").await;
    let sidecar = service.pid(0, Part::Sidecar).unwrap();
    service.kill_run();
    until("it ends", async || group::is_alive(sidecar), |it| !it).await;

    service.spawn();
    service.printed("to finish saving").await;
    service.stop().await;
    assert_eq!(recorded(&service), None);
    fs::write(&gate, "").unwrap();
    until("it saves", async || recorded(&service), |it| *it == SAVED).await;
    assert_eq!(count(&service), "1");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_guard_records_the_end_of_its_grace_period() {
    let launch = saving("/nonexistent".as_ref(), "0").with_options(&["--stop-grace=200ms"]);
    let service = start(launch).await;
    write(&service, "first").await;
    service.kill_run();
    let stop = async || recorded(&service);
    until("it is killed", stop, |it| *it == NOT_SAVED).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_signal_for_the_app_alone_is_recorded_until_the_restore() {
    let gate = NamedTempFile::new().unwrap();
    let mut service = start(saving(gate.path(), "0")).await;
    write(&service, "first").await;
    let app = service.pid(0, Part::App).unwrap();
    service.pause(0);
    kill(app, Signal::SIGTERM).unwrap();
    let has_saved = |it: &Option<Stop>| it.as_ref().is_some_and(|it| it.has_saved);
    until("it saves", async || recorded(&service), has_saved).await;
    service.resume(0);
    write(&service, "second").await;
    assert_eq!(recorded(&service), None);
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sidecar_lets_the_app_of_its_launcher_save_before_it_leaves() {
    let gate = NamedTempFile::new().unwrap();
    let mut service = start(saving(gate.path(), "0")).await;
    service.stop().await;
    let directory = service.replica_directory(0);
    let (file, launcher) = (directory.join("sidecar.json"), directory.join("launcher"));
    let mut config: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    config["launcher"] = json!(launcher);
    fs::write(&file, config.to_string()).unwrap();

    let mut command = Command::new(program("byz"));
    command.args(["sidecar", "--config"]).arg(&file);
    let mut sidecar = Group::start(command.stdin(Stdio::piped()).stderr(Stdio::null()));
    eventually("the sidecar starts", async || service.status(0).await).await;
    let address = config["app"]["address"].as_str().unwrap();
    let mut command = Command::new(launcher);
    command.arg("--control").arg(directory.join("control.sock"));
    command.args(["--", "python3", "-S", "app.py"]);
    command.arg(gate.path()).arg("0");
    command.env("PORT", address.rsplit_once(':').unwrap().1);
    let _launcher = Group::start(command.current_dir(directory.join("app")));
    service.ready(0).await;
    write(&service, "first").await;

    kill(service.pid(0, Part::Sidecar).unwrap(), Signal::SIGTERM).unwrap();
    let status = eventually("the sidecar leaves", async || sidecar.ended()).await;
    assert!(status.success(), "{status}");
    assert_eq!((recorded(&service), count(&service)), (SAVED, "1".into()));
}

fn saving(gate: &Path, code: &str) -> Launch {
    let command = ["python3", "-S", "app.py", gate.to_str().unwrap(), code];
    Launch::command(&command).with_options(&["--state=directory"])
}

/// Starts a service with one replica.
async fn start(launch: Launch) -> Service {
    let project = repository().join("testing/acceptance/apps/projects/saving");
    let launch = launch.in_project(&project);
    let mut service = launch.with_options(&["--faults=0"]).prepare().await;
    service.expect_replicas(1);
    service.start().await;
    service
}

/// Returns when the files count as those of an app that serves.
async fn write(service: &Service, key: &str) {
    let call = Call::post("/", &json!(1), key);
    assert_eq!(service.client().call(&call, 0).await.status(), 200);
    let ledger = service.replica_directory(0).join("ledger");
    let serves = async || byzantine_store::has_served_files(&ledger, "initial");
    until("the app serves", serves, |it| *it).await;
}

fn count(service: &Service) -> String {
    fs::read_to_string(service.replica_directory(0).join("app/count")).unwrap()
}

/// The stop that has the stamp of the serving record.
fn recorded(service: &Service) -> Option<Stop> {
    let read = |name| fs::read(service.replica_directory(0).join("ledger").join(name)).ok();
    let (serving, stop) = (read("serving-files")?, read("serving-stop")?);
    let (stamp, flags) = (stop.get(..8)?, stop.get(41..43)?);
    let is_current = stamp != [0; 8] && serving.windows(8).any(|it| it == stamp);
    is_current.then(|| Stop {
        is_synced: flags[0] == 1,
        has_saved: flags[1] == 1,
    })
}
