//! Requested restart points begin with behavior version 5. An audit repeats them, and ends at an
//! adoption of kept files.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::fs;
use std::ops::Range;
use std::path::PathBuf;

use byzantine_harness::comeback::caught_up;
use byzantine_harness::eventually::until;
use byzantine_harness::programs::{byz, repository};
use byzantine_harness::reconfigure::apply;
use byzantine_harness::{Call, Launch, Service};
use serde_json::{Value, json};

const APP: [&str; 3] = ["python3", "-S", "app.py"];

fn project(name: &str) -> PathBuf {
    let projects = repository().join("testing/acceptance/apps/projects");
    projects.join(name)
}

/// Returns once every replica has executed the writes.
async fn write(service: &mut Service, path: &str, numbers: Range<u64>) {
    for number in numbers {
        let call = Call::post(path, &json!(number), format!("write-{number}"));
        assert_eq!(service.client().call(&call, 0).await.status(), 200);
    }
    for replica in service.replicas() {
        caught_up(service, replica).await;
    }
}

/// The exit code and the report of an audit of the stopped service.
fn audit(service: &Service, name: &str, arguments: &[&str]) -> (Option<i32>, Value) {
    let (data, project) = (service.data(), project(name));
    let [data, project] = [&data, &project].map(|it| it.to_str().unwrap());
    let audit = ["audit", "--replay", "--data", data, "--project", project];
    let ran = byz([&audit[..], &["--output=json", "--"], &APP, arguments].concat());
    let report = serde_json::from_str(&ran.output);
    (ran.code, report.unwrap_or_else(|_| panic!("{ran:#?}")))
}

/// Stops and starts the service. Returns the last call in replica 0's snapshot, and the number of
/// starts from which the app's state descends.
async fn restart(service: &mut Service, key: &str) -> (Option<u64>, usize) {
    service.stop().await;
    service.start().await;
    let directory = service.status(0).await.unwrap().directory.unwrap();
    let state = service.client().call(&Call::get("/", key), 0).await.json();
    let starts = state["starts"].as_array().unwrap().len();
    (directory.snapshot_ordinal, starts)
}

/// Adoption: an audit replays the log on both sides of it.
#[tokio::test(flavor = "multi_thread")]
async fn a_stop_takes_a_point_once_version_5_is_adopted_and_an_audit_repeats_it() {
    let manifest = tempfile::NamedTempFile::with_suffix(".json").unwrap();
    let state = json!({"type": "Directory", "restartEvery": 10});
    let spec = json!({"app": {"image": "unused", "state": state}});
    let resource = json!({
        "apiVersion": "byzantine.dev/v1alpha1", "kind": "ByzantineService",
        "metadata": {"name": "tally"}, "spec": spec,
    });
    fs::write(&manifest, resource.to_string()).unwrap();
    let launch = Launch::command(&APP).in_project(&project("tally"));
    let launch = launch.with_options(&["-f", manifest.path().to_str().unwrap()]);
    let mut service = launch.of_version(4).start().await;
    write(&mut service, "/", 0..3).await;
    assert_eq!(restart(&mut service, "version 4").await, (None, 1));

    apply(&service, &["--behavior", "5"]).await;
    for replica in service.replicas() {
        let behavior = async || Some(service.status(replica).await?.behavior);
        until("the adoption", behavior, |it| *it == Some(5)).await;
    }
    write(&mut service, "/", 3..5).await;
    // Five writes, a read, and the request for the point.
    let (point, starts) = restart(&mut service, "version 5").await;
    assert!(point >= Some(7), "{point:?}");
    assert_eq!(starts, 2);

    // Each response has a random number, which depends on where the app was last started. These
    // calls include the next scheduled point, which counts from the requested one.
    write(&mut service, "/", 5..17).await;
    service.stop().await;
    let (code, report) = audit(&service, "tally", &[]);
    assert_eq!(code, Some(0), "{report:#}");
    assert_eq!(report["equalResponses"], 19);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_audit_is_undecided_from_an_adoption_on_and_reports_an_earlier_difference() {
    let directory = tempfile::tempdir().unwrap();
    let (faults, expired) = (directory.path(), directory.path().join("expired"));
    let faults = [faults.to_str().unwrap()];
    let launch = Launch::command(&[&APP[..], &faults].concat()).in_project(&project("notes"));
    let launch = launch.with_options(&["--state=directory", "--crash-safe"]);
    let mut service = launch.start().await;
    write(&mut service, "/", 0..2).await;
    write(&mut service, "/dated", 2..3).await;
    fs::write(&expired, "").unwrap();
    service.kill_everything();
    service.start().await;
    write(&mut service, "/", 3..5).await;
    service.stop().await;

    let (code, report) = audit(&service, "notes", &faults);
    assert_eq!(code, Some(1), "{report:#}");
    assert_eq!(report["finding"]["call"], 3);

    fs::remove_file(&expired).unwrap();
    let (code, report) = audit(&service, "notes", &faults);
    assert_eq!(code, Some(3), "{report:#}");
    assert_eq!(report["undecided"]["cause"], "adopted-files");
    assert_eq!(report["equalResponses"], 3);
}
