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
