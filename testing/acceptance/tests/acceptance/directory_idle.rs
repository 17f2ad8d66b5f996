//! Restart points at idle moments.
//!
//! With a long quiet time, a test places each point itself: a reused key gets a 422, and so makes a
//! sequence without calls.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::Duration;

use byzantine_harness::comeback::caught_up;
use byzantine_harness::eventually::{eventually, until};
use byzantine_harness::installed::{copy, installed_app};
use byzantine_harness::programs::{byz, repository};
use byzantine_harness::{Call, Launch, Load, Service};
use serde_json::{Value, json};

const APP: [&str; 3] = ["python3", "-S", "app.py"];
const NEVER: &str = "1h";
const LATE: u8 = 2;

fn project(name: &str) -> PathBuf {
    repository().join("testing/acceptance/apps").join(name)
}

/// Writes a manifest to `home`, and returns the options that name it.
fn manifest(home: &Path, mut state: Value, quiet_time: &str) -> [String; 2] {
    state["type"] = json!("Directory");
    state["quietTime"] = json!(quiet_time);
    let manifest = json!({
        "apiVersion": "byzantine.dev/v1alpha1",
        "kind": "ByzantineService",
        "metadata": {"name": "idle"},
        "spec": {"app": {"image": "unused", "state": state}},
    });
    let file = home.join("service.json");
    fs::write(&file, manifest.to_string()).unwrap();
    ["-f".to_owned(), file.display().to_string()]
}

/// A point is due after 10 calls, and forced after 30.
fn launch(name: &str, home: &Path, variables: &[&str], quiet_time: &str) -> Launch {
    let state = json!({"restartEvery": 10, "restartAtMost": 30});
    let [flag, file] = manifest(home, state, quiet_time);
    Launch::command(&[&["env"], variables, &APP].concat())
        .in_project(&project("projects").join(name))
        .sharing(home)
        .with_options(&[&flag, &file])
}

async fn write(service: &Service, numbers: Range<usize>) {
    for number in numbers {
        let call = Call::post("/", &json!(number), format!("row-{number}"));
        assert_eq!(service.client().call(&call, 0).await.status(), 200);
    }
}

/// Orders a sequence without calls. Each needs another `name`.
async fn leave_gap(service: &Service, name: &str) {
    let reused = Call::post("/", &json!(name), "row-0");
    assert_eq!(service.client().call(&reused, 0).await.status(), 422);
}

/// Waits until every replica has a certified snapshot after this call, and has never taken another.
async fn certified_everywhere(service: &Service, call: u64) {
    for replica in service.replicas() {
        let certified = async || service.status(replica).await?.directory?.certified_ordinal;
        until("certification", certified, |it| *it == Some(call)).await;
        let directory = service.status(replica).await.unwrap().directory.unwrap();
        assert_eq!((directory.difference, directory.warnings), (None, vec![]));
    }
    assert!(!service.logs().contains("the app's directory differs"));
}

/// The points that a replica's sidecar has passed, and those for which a call has waited.
async fn points(service: &Service, replica: u8) -> Option<[u64; 2]> {
    let metrics = service.metrics(replica).await?;
    let names = ["seconds_count{phase=\"start\"}", "waits_total"];
    let value = |name| metrics.value(&format!("byzantine_restart_point_{name}"));
    let count = |name| value(name).unwrap_or_default().to_string().parse().unwrap();
    Some(names.map(count))
}

async fn has_passed(service: &Service, replica: u8, expected: [u64; 2]) {
    let seen = async || points(service, replica).await;
    let passed = until("the point", seen, |it| {
        it.is_some_and(|it| it[0] >= expected[0] && it[1] >= expected[1])
    });
    assert_eq!(passed.await, Some(expected), "replica {replica}");
}

/// The number of rows, and how many of the app's starts its state descends from.
async fn rows_and_starts(service: &Service, key: &str) -> (u64, usize) {
    let state = service.client().call(&Call::get("/", key), 0).await.json();
    let starts = state["starts"].as_array().unwrap().len();
    (state["count"].as_u64().unwrap(), starts)
}

fn audit(service: &Service, name: &str, variables: &[&str]) -> String {
    let (data, project) = (service.data(), project("projects").join(name));
    let [data, project] = [&data, &project].map(|it| it.to_str().unwrap());
    let audit = ["audit", "--replay", "--data", data, "--project", project];
    let ran = byz([&audit[..], &["--", "env"], variables, &APP].concat());
    assert_eq!(ran.code, Some(0), "{ran:#?}");
    ran.output
}

#[tokio::test(flavor = "multi_thread")]
async fn a_point_is_the_same_when_it_is_passed_idle_or_late_or_in_a_replay_or_an_audit() {
    let home = tempfile::tempdir().unwrap();
    let mut service = launch("tally", home.path(), &[], NEVER).start().await;
    write(&service, 0..9).await;
    leave_gap(&service, "too early").await;
    write(&service, 9..13).await;
    caught_up(&mut service, LATE).await;
    service.pause(LATE);
    leave_gap(&service, "due").await;
    for replica in [0, 1, 3] {
        has_passed(&service, replica, [1, 0]).await;
    }
    write(&service, 13..15).await;
    service.resume(LATE);
    certified_everywhere(&service, 13).await;

    // Without an idle moment, a call has to wait.
    write(&service, 15..45).await;
    certified_everywhere(&service, 43).await;
    has_passed(&service, 0, [2, 1]).await;

    caught_up(&mut service, LATE).await;
    // An orderly stop would add a restart point.
    service.kill_everything();
    let store = "ledger/directory-snapshots/records";
    fs::remove_dir_all(service.replica_directory(LATE).join(store)).unwrap();
    service.start().await;
    has_passed(&service, LATE, [2, 2]).await;
    certified_everywhere(&service, 43).await;
    service.pause(LATE + 1);
    assert_eq!(rows_and_starts(&service, "state").await, (45, 3));
    service.resume(LATE + 1);
    service.stop().await;
    let stated = "a restart every 10 calls at the next idle moment, or else after 30";
    let report = audit(&service, "tally", &[]);
    assert!(report.contains(stated), "{report}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_switch_first_passes_a_due_point_and_the_new_version_counts_from_the_pause() {
    let home = tempfile::tempdir().unwrap();
    let mut service = launch("tally", home.path(), &[], NEVER).start().await;
    write(&service, 0..13).await;
    // An orderly stop would add a restart point.
    service.kill_everything();
    let second = launch("tally", home.path(), &["VERSION=2"], NEVER);
    service.reconfigure(second.with_options(&["--switch"]));
    service.spawn();
    service.printed("switched: version").await;
    // The first start, the point, the migration, and the start from its result.
    assert_eq!(rows_and_starts(&service, "switched").await, (13, 4));
    write(&service, 13..21).await;
    leave_gap(&service, "too early").await;
    write(&service, 21..24).await;
    leave_gap(&service, "due").await;
    certified_everywhere(&service, 25).await;
    assert_eq!(rows_and_starts(&service, "later").await, (24, 5));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_idle_point_is_skipped_if_the_app_cannot_save() {
    let home = tempfile::tempdir().unwrap();
    let faults = format!("FAULTS={}", home.path().display());
    fs::write(home.path().join("full"), "").unwrap();
    let launch = launch("saver", home.path(), &[&faults], NEVER);
    let mut service = launch.with_options(&["--faults", "0"]).prepare().await;
    service.expect_replicas(1);
    service.start().await;
    write(&service, 0..12).await;
    leave_gap(&service, "skipped").await;
    let skipped = "ledger/directory-snapshots/skipped-points";
    let skipped = service.replica_directory(0).join(skipped);
    eventually("the skip", async || skipped.exists().then_some(())).await;
    fs::remove_file(home.path().join("full")).unwrap();
    write(&service, 12..21).await;
    leave_gap(&service, "too early").await;
    write(&service, 21..23).await;
    leave_gap(&service, "passed").await;
    certified_everywhere(&service, 23).await;
    let last = Call::post("/", &json!(0), "last");
    assert_eq!(service.client().call(&last, 0).await.json(), 24);
    service.stop().await;
    let report = audit(&service, "saver", &[&faults]);
    assert!(report.contains("except after calls [12..=12]"), "{report}");
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_new_service_without_an_interval_gets_idle_points_by_default() {
    for (options, is_idle) in [(&[][..], true), (&["--restart-every", "5000"], false)] {
        let launch = Launch::command(&APP).in_project(&project("projects/tally"));
        let launch = launch.with_options(&["--faults", "0", "--state", "directory"]);
        let mut service = launch.clone().with_options(options).prepare().await;
        service.expect_replicas(1);
        service.start().await;
        write(&service, 0..1).await;
        service.stop().await;
        // The second service now looks like one of an earlier release, and the first has lost the
        // record that its later members need.
        let record = service.data().join("restart-at-most");
        assert_eq!(fs::remove_file(&record).is_ok(), is_idle);
        service.reconfigure(launch);
        service.start().await;
        service.stop().await;
        assert_eq!(record.exists(), is_idle);
        let report = audit(&service, "tally", &[]);
        assert_eq!(report.contains("or else after 50000"), is_idle, "{report}");
    }
}

/// Sends Django five bursts of 70 writes, each followed by a quiet minute, and returns [`points`] of
/// each replica. The quiet time is the default. On a busy machine, a minute is extended until the
/// replicas have `passed` so many points.
async fn django_with_bursts(installation: &Path, state: Value, passed: [u64; 5]) -> Vec<[u64; 2]> {
    let home = tempfile::tempdir().unwrap();
    let script = format!(
        "{0}/python manage.py migrate && exec {0}/gunicorn --bind 127.0.0.1:$PORT pages.wsgi",
        installation.join("bin").display()
    );
    let [flag, file] = manifest(home.path(), state, "30s");
    let copied = home.path().join("project");
    copy(&project("django"), &copied).unwrap();
    let launch = Launch::command(&["sh", "-c", &script]).in_project(&copied);
    let mut service = launch.with_options(&[&flag, &file]).start().await;
    for (burst, passed) in passed.into_iter().enumerate() {
        let note = |it| Call::post("/notes", &json!({"text": "tea"}), format!("{burst}-{it}"));
        let load = Load::start(&service.client(), (0..70).map(note).collect(), 8);
        for (call, response) in load.finish().await {
            assert_eq!(response.status(), 201, "{call:?}");
        }
        tokio::time::sleep(Duration::from_mins(1)).await;
        for replica in service.replicas() {
            let seen = async || points(&service, replica).await;
            until("the point", seen, |it| it.is_some_and(|it| it[0] >= passed)).await;
        }
    }
    let mut all = Vec::new();
    for replica in service.replicas() {
        all.push(points(&service, replica).await.unwrap());
    }
    service.stop().await;
    all
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow; `cargo xtask nightly` runs it"]
async fn no_request_of_a_burst_waits_for_a_restart_of_django() {
    let Some(installation) = installed_app("django") else {
        return;
    };
    let idle = json!({"restartEvery": 100, "restartAtMost": 1000});
    let (idle, exact) = tokio::join!(
        django_with_bursts(&installation, idle, [0, 1, 1, 2, 2]),
        django_with_bursts(&installation, json!({"restartEvery": 100}), [0, 1, 2, 2, 3]),
    );
    println!("restart points, and those that a request waited for: {idle:?}; exact: {exact:?}");
    assert_eq!(idle, [[2, 0]; 4]);
    assert_eq!(exact, [[3, 3]; 4]);
}
