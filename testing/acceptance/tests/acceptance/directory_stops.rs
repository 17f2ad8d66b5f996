//! `Directory` apps that fail to stop, or crash, on all replicas at once.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};

use byzantine_base::telemetry::status::DirectoryStatus;
use byzantine_harness::eventually::until;
use byzantine_harness::programs::{byz, repository};
use byzantine_harness::service::Part;
use byzantine_harness::{Call, Launch, Service};
use serde_json::json;

/// The app runs below a shell, which dies of SIGTERM however the app ends.
fn launch(faults: &Path, options: &[&str]) -> Launch {
    Launch::command(&["sh", "-c", &script(faults)])
        .in_project(&project())
        .sharing(faults)
        .with_options(&["--state", "directory", "--restart-every", "10"])
        .with_options(options)
}

/// A service of behavior version 2.
/// Old data: a service that was created with version 2 uses the files of an unclean stop.
fn existing(faults: &Path, options: &[&str]) -> Launch {
    let state = json!({"type": "Directory", "path": "/data", "restartEvery": 10});
    let manifest = json!({
        "apiVersion": "byzantine.dev/v1alpha1",
        "kind": "ByzantineService",
        "metadata": {"name": "saver"},
        "spec": {
            "app": {"image": "saver", "command": ["saver"], "state": state},
        },
    });
    let file = faults.join("service.yaml");
    fs::write(&file, manifest.to_string()).unwrap();
    Launch::command(&["sh", "-c", &script(faults)])
        .in_project(&project())
        .with_options(&["-f", file.to_str().unwrap()])
        .with_options(options)
        .of_version(2)
}

fn project() -> PathBuf {
    repository().join("testing/acceptance/apps/projects/saver")
}

fn script(faults: &Path) -> String {
    format!("FAULTS={} python3 -S app.py; true", faults.display())
}

/// The first report of a replica about its snapshots that is as expected.
async fn snapshots(
    service: &Service,
    replica: u8,
    expected: impl Fn(&DirectoryStatus) -> bool,
) -> DirectoryStatus {
    let seen = async || service.status(replica).await.and_then(|it| it.directory);
    let is_expected = |it: &Option<_>| it.as_ref().is_some_and(&expected);
    until("the snapshots", seen, is_expected).await.unwrap()
}

async fn count(service: &Service, numbers: Range<usize>) {
    for number in numbers {
        let call = Call::post("/", &json!(number), format!("add-{number}"));
        let response = service.client().call(&call, 0).await;
        assert_eq!(response.json(), number + 1);
    }
}

fn skipped(status: &DirectoryStatus) -> Option<u64> {
    status.points.as_ref()?.skipped_ordinal
}

fn status(service: &Service) -> String {
    byz(["status", "--data", &service.data().display().to_string()]).output
}

#[tokio::test(flavor = "multi_thread")]
async fn a_save_that_fails_on_all_replicas_loses_no_write() {
    let faults = tempfile::tempdir().unwrap();
    let service = launch(faults.path(), &[]).start().await;
    count(&service, 0..20).await;
    let full = faults.path().join("full");
    fs::write(&full, "").unwrap();
    let mend = async {
        let failures = async || fs::read(faults.path().join("failures-0")).unwrap_or_default();
        until("the stop is tried again", failures, |it| it.len() > 1).await;
        service.printed("exited with code 1 after SIGTERM").await;
        fs::remove_file(&full).unwrap();
    };
    tokio::join!(count(&service, 20..21), mend);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stop_that_keeps_failing_after_a_clean_one_is_skipped_by_agreement() {
    let faults = tempfile::tempdir().unwrap();
    let mut service = launch(faults.path(), &[]).start().await;
    count(&service, 0..15).await;
    fs::write(faults.path().join("full"), "").unwrap();
    count(&service, 15..22).await;
    for replica in service.replicas() {
        let skipped = snapshots(&service, replica, |it| skipped(it) == Some(20)).await;
        assert_eq!(skipped.snapshot_ordinal, Some(10));
    }

    // A replica that has forgotten the skip learns it from the others, although its app now stops.
    service.kill_everything();
    fs::remove_file(faults.path().join("full")).unwrap();
    let ledger = service.replica_directory(3).join("ledger");
    fs::remove_file(ledger.join("directory-snapshots/skipped-points")).unwrap();
    service.start().await;
    snapshots(&service, 3, |it| skipped(it) == Some(20)).await;
    service.ready(3).await;
    service.pause(0);
    let last = Call::post("/", &json!(0), "last");
    assert_eq!(service.client().call(&last, 1).await.json(), 23);
}

#[tokio::test(flavor = "multi_thread")]
async fn where_half_of_the_stops_fail_all_go_on_from_the_snapshot_of_the_others() {
    let faults = tempfile::tempdir().unwrap();
    for name in ["full-2", "full-3"] {
        fs::write(faults.path().join(name), "").unwrap();
    }
    let service = launch(faults.path(), &[]).start().await;
    count(&service, 0..12).await;
    for replica in service.replicas() {
        let passed = snapshots(&service, replica, |it| it.certified_ordinal == Some(10)).await;
        assert_eq!(skipped(&passed), None);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_save_that_fails_at_the_stop_of_the_service_loses_no_write() {
    let faults = tempfile::tempdir().unwrap();
    let mut service = launch(faults.path(), &[]).start().await;
    count(&service, 0..3).await;
    fs::write(faults.path().join("full"), "").unwrap();
    service.stop().await;
    assert!(faults.path().join("failures-0").exists());
    service.start().await;
    count(&service, 3..5).await;
    let seen = snapshots(&service, 0, |it| skipped(it).is_some()).await;
    assert_eq!(seen.snapshot_ordinal, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_that_never_saves_keeps_serving_and_loses_no_write() {
    let faults = tempfile::tempdir().unwrap();
    fs::write(faults.path().join("full"), "").unwrap();
    let mut service = launch(faults.path(), &[]).start().await;
    count(&service, 0..61).await;
    let skipped = snapshots(&service, 0, |it| !it.warnings.is_empty()).await;
    assert_eq!(skipped.snapshot_ordinal, None);
    // A quorum tries each of the first four points. A replica that lags follows its skip instead.
    let file = |replica| faults.path().join(format!("failures-{replica}"));
    let attempts = [0, 1, 2, 3].map(|it| fs::read(file(it)).unwrap_or_default().len());
    assert!(attempts.iter().all(|it| *it <= 4 + 3), "{attempts:?}");
    let total: usize = attempts.iter().sum();
    assert!(total >= 3 * (4 + 3), "{attempts:?}");
    service.stop().await;

    // Replays and audits skip the same points, although the app now stops cleanly.
    fs::remove_file(faults.path().join("full")).unwrap();
    let (data, project) = (service.data(), project());
    let [data, project] = [&data, &project].map(|it| it.to_str().unwrap());
    let audit = ["audit", "--replay", "--data", data, "--project", project];
    let audit = byz([&audit[..], &["--", "sh", "-c", &script(faults.path())]].concat());
    assert_eq!(audit.code, Some(0), "{audit:#?}");
    let stated = "except after calls [10..=60]";
    assert!(audit.output.contains(stated), "{audit:#?}");
    service.reconfigure(launch(faults.path(), &["--stop-grace=20s"]));
    service.start().await;
    count(&service, 61..71).await;
    let resumed = snapshots(&service, 0, |it| it.certified_ordinal == Some(70)).await;
    assert_eq!(resumed.warnings, [""; 0]);

    // A replica without that record cannot repeat the history, and takes the others' snapshot.
    service.stop().await;
    let store = service
        .replica_directory(3)
        .join("ledger/directory-snapshots");
    fs::remove_dir_all(store).unwrap();
    service.start().await;
    service.pause(0);
    let last = Call::post("/", &json!(0), "last");
    assert_eq!(service.client().call(&last, 1).await.json(), 72);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_whose_app_alone_fails_to_stop_follows_the_snapshots_of_the_others() {
    let faults = tempfile::tempdir().unwrap();
    fs::write(faults.path().join("full-3"), "").unwrap();
    let mut service = launch(faults.path(), &[]).start().await;
    count(&service, 0..12).await;
    snapshots(&service, 3, |it| it.certified_ordinal == Some(10)).await;
    service.ready(3).await;
    service.pause(0);
    let last = Call::post("/", &json!(0), "last");
    assert_eq!(service.client().call(&last, 1).await.json(), 13);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_existing_service_certifies_nothing_after_an_unclean_stop_unless_it_is_crash_safe() {
    let faults = tempfile::tempdir().unwrap();
    fs::write(faults.path().join("stubborn"), "").unwrap();
    let launch = existing(faults.path(), &["--stop-grace=200ms"]);
    let mut service = launch.start().await;
    count(&service, 0..21).await;
    let second = snapshots(&service, 0, |it| it.snapshot_ordinal == Some(20)).await;
    assert_eq!(second.certified_ordinal, None);
    let shown = status(&service);
    assert!(shown.contains("did not exit within 200ms"), "{shown}");

    // Clean stops do not bring back what the files may have lost.
    service.stop().await;
    fs::remove_file(faults.path().join("stubborn")).unwrap();
    service.reconfigure(existing(faults.path(), &[]));
    service.start().await;
    count(&service, 21..51).await;
    let later = snapshots(&service, 0, |it| it.snapshot_ordinal == Some(50)).await;
    assert_eq!(later.certified_ordinal, None);
    assert!(later.warnings.concat().contains("descend"), "{later:?}");

    service.stop().await;
    fs::write(faults.path().join("stubborn"), "").unwrap();
    let declared = ["--stop-grace=200ms", "--crash-safe"];
    service.reconfigure(existing(faults.path(), &declared));
    service.start().await;
    count(&service, 51..61).await;
    let last = snapshots(&service, 0, |it| it.certified_ordinal == Some(60)).await;
    assert_eq!(last.warnings, [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_that_has_served_is_restarted_however_often_it_crashes() {
    let faults = tempfile::tempdir().unwrap();
    let mut service = launch(faults.path(), &[]).start().await;
    count(&service, 0..1).await;
    service.printed("ready:").await;
    for crash in 1..=5 {
        service.ready(1).await;
        service.kill_when_back(1, Part::App).await;
        let noticed = async || service.console().matches("replica 1 was killed").count();
        until("the restart", noticed, |it| *it >= crash).await;
    }
    service.ready(1).await;
}
