//! Agreed timing, for an app that works on after its responses and reports durations.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::ops::Range;
use std::path::PathBuf;

use byzantine_harness::comeback::caught_up;
use byzantine_harness::eventually::until;
use byzantine_harness::programs::{byz, repository};
use byzantine_harness::service::Part;
use byzantine_harness::{Call, Launch, Service};
use serde_json::{Value, json};

const APP: [&str; 3] = ["python3", "-S", "app.py"];
const FLAG: &str = "--agreed-timing";

fn project() -> PathBuf {
    repository().join("testing/acceptance/apps/projects/indexer")
}

async fn write(service: &Service, numbers: Range<usize>) {
    for number in numbers {
        let call = Call::post("/", &json!(number), format!("document-{number}"));
        let response = service.client().call(&call, 0).await;
        assert_eq!(response.json(), json!({"indexed": number}));
    }
}

/// The last write before each restart point is indexed only after its response.
#[tokio::test(flavor = "multi_thread")]
async fn late_work_survives_restart_points_replays_and_an_audit() {
    let launch = Launch::command(&APP).in_project(&project());
    let launch = launch.with_options(&["--state", "directory", "--restart-every", "10"]);
    let mut service = launch.clone().with_options(&[FLAG]).start().await;
    write(&service, 0..12).await;
    service.kill(1, Part::App);
    write(&service, 12..16).await;
    caught_up(&mut service, 1).await;
    // An orderly stop would add a restart point.
    service.kill_everything();

    service.reconfigure(launch);
    service.start().await;
    assert!(service.console().contains("keeping --agreed-timing"));
    write(&service, 16..20).await;
    let read = service.client().call(&Call::get("/", "read"), 0).await;
    assert_eq!(read.json()["nanoseconds"], 0);
    assert_eq!(read.json()["index"].as_array().unwrap().len(), 20);
    for replica in service.replicas() {
        let certified = async || service.status(replica).await?.directory?.certified_ordinal;
        until("certification", certified, |it| *it == Some(20)).await;
        let status = service.status(replica).await.unwrap();
        assert!(status.divergences.is_empty(), "{status:#?}");
        assert_eq!(status.directory.unwrap().warnings, [""; 0]);
    }
    service.stop().await;

    let (data, project) = (service.data(), project());
    let [data, project] = [&data, &project].map(|it| it.to_str().unwrap());
    let audit = ["audit", "--replay", "--data", data, "--project", project];
    let ran = byz([&audit[..], &[FLAG, "--"], &APP].concat());
    assert_eq!(ran.code, Some(0), "{ran:#?}");
}

#[test]
fn the_doctor_goes_on_with_it_and_prints_it() {
    let project = project();
    let doctor = |options: &[&str]| {
        let start = [
            "doctor",
            "--pause=0s",
            "--project",
            project.to_str().unwrap(),
        ];
        let requests = ["--request=POST / 1", "--request=GET /", "--"];
        byz([&start[..], options, &requests, &APP].concat())
    };
    let timed = doctor(&["--output=json"]);
    assert_eq!(timed.code, Some(0), "{timed:#?}");
    let report: Value = serde_json::from_str(&timed.output).unwrap();
    let [command, manifest] = ["command", "manifest"].map(|it| report[it].as_str().unwrap());
    assert!(command.contains("directory --agreed-timing"), "{command}");
    assert!(manifest.contains("agreedTiming: true"), "{manifest}");

    let own = doctor(&[FLAG, "--state=none"]);
    assert_eq!(own.code, Some(2), "{own:#?}");
    assert!(own.errors.contains("--determinism provided"), "{own:#?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_service_that_has_served_keeps_the_option_although_it_was_never_seen_ready() {
    let launch = Launch::command(&APP).in_project(&project());
    let mut service = launch.clone().with_options(&[FLAG]).start().await;
    write(&service, 0..2).await;
    service.stop().await;
    // `byz run` was stopped before it had looked at the replicas again.
    std::fs::write(service.data().join("starting"), "").unwrap();
    service.reconfigure(launch);
    service.start().await;
    assert!(service.console().contains("keeping --agreed-timing"));
    write(&service, 2..4).await;
    service.stop().await;
}
