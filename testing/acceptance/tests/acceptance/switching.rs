//! Switching the app's version, with real sidecars that the test orchestrates.

#![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]

mod liveness;
mod pods;
mod seals;

use std::collections::BTreeSet;
use std::fs;
use std::process::Command;
use std::sync::LazyLock;
use std::time::Duration;

use byzantine_base::telemetry::status::{AppVersionStatus, Status, VersionPhase};
use byzantine_harness::Call;
use byzantine_harness::eventually::until;
use byzantine_harness::programs::{program, repository};
use byzantine_harness::wallet::Wallet;
use byzantine_proof::{Handover, Switch};
use nix::sys::signal::Signal;
use pods::{ALL, Pods, Release, switch_to};
use serde_json::{Value, json};
use tokio::sync::watch;

/// The interpreter itself: `python3` may be a script that takes longer to start than the app.
static PYTHON: LazyLock<String> = LazyLock::new(|| {
    let script = "import sys; print(sys.executable, end='')";
    let found = Command::new("python3").args(["-c", script]).output();
    String::from_utf8(found.expect("python3 starts").stdout).unwrap()
});

#[tokio::test(flavor = "multi_thread")]
async fn broken_versions_are_refused_and_a_new_schema_takes_over_under_load() {
    let old = wallet("initial", "");
    let mut pods = Pods::start(&old).await;
    let mut bank = Wallet::open(&pods.client, 4).await;
    let (stop, stopped) = watch::channel(false);
    let mut load = bank.keep_paying(Duration::from_millis(100), stopped);
    for (fault, told) in [
        ("crash", "exited 3 times"),
        ("ruin", "two different snapshots"),
    ] {
        let new = wallet(fault, &format!("--schema 2 --fault {fault}"));
        pods.propose(&ALL, switch_to(&new, Handover::Snapshot))
            .await;
        assert_failed(&pods.trial(&new).await, told);
        load.more(3).await;
        pods.withdraw(&old).await;
    }
    assert_eq!(
        pods.configuration(0).await.unwrap().number(),
        0,
        "nothing paused"
    );

    let drifting = wallet("drift", "--schema 2 --fault drift");
    let paused = pods
        .propose(&ALL, switch_to(&drifting, Handover::Snapshot))
        .await;
    assert_eq!(pods.trial(&drifting).await.phase, VersionPhase::Passed);
    pods.pause(&paused, &[0, 1, 2]).await;
    pods.restart(&[0, 1, 2], &drifting).await;
    assert_eq!(pods.outcome(&paused, &ALL).await, old.label);
    pods.restart(&ALL, &old).await;
    load.more(3).await;
    pods.ready(&ALL).await;

    let new = wallet("v2", "--schema 2");
    pods.switch(&new, Handover::Snapshot).await;
    load.more(3).await;
    pods.stop(1);
    fs::remove_dir_all(pods.app_data(1, &new)).unwrap();
    pods.restart(&[1], &new).await;
    load.more(3).await;
    stop.send_replace(true);
    bank.finish(load).await;
    bank.check("end").await;
    bank.repeat(5).await;
    let statement = Call::get("/statements/account-1", "statement");
    assert_eq!(pods.client.call(&statement, 0).await.status(), 200);
    assert_all_agree(&pods).await;
    assert_eq!(versions_on_disk(&pods, 3), ["v2"]);
}

/// The last members are replaced around the end of `maxPause`, so that some approve the new version
/// while others already approve the old one.
#[tokio::test(flavor = "multi_thread")]
async fn a_resume_that_races_the_timeout_has_one_outcome_and_loses_nothing() {
    let mut serving = wallet("initial", "");
    let mut pods = Pods::start(&serving).await;
    let mut bank = Wallet::open(&pods.client, 4).await;
    for (round, delay_ms) in [2100, 1700, 1200].into_iter().enumerate() {
        let new = wallet(&format!("v{round}"), "--schema 2");
        let switch = Switch {
            max_pause_ms: 2000,
            ..switch_to(&new, Handover::Snapshot)
        };
        let paused = pods.propose(&ALL, switch).await;
        let load = bank.start(&new.label, 20);
        pods.pause(&paused, &ALL).await;
        let late = tokio::time::sleep(Duration::from_millis(delay_ms));
        pods.restart(&[0, 1], &new).await;
        late.await;
        pods.restart(&[2, 3], &new).await;
        if pods.outcome(&paused, &ALL).await == new.label {
            assert!(delay_ms < 2000, "a restart must not extend the pause");
            serving = new;
        } else {
            pods.restart(&ALL, &serving).await;
        }
        bank.finish(load).await;
        bank.check(&format!("round-{round}")).await;
        pods.ready(&ALL).await;
    }
    assert_all_agree(&pods).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_that_sleeps_through_two_switches_needs_only_the_newest_version() {
    let mut pods = Pods::start(&wallet("initial", "")).await;
    let mut bank = Wallet::open(&pods.client, 4).await;
    pods.stop(1);
    let (awake, newest) = ([0, 2, 3], wallet("v3", "--schema 2"));
    for new in [&wallet("v2", "--schema 2"), &newest] {
        bank.pay(&format!("before-{}", new.label), 10).await;
        let paused = pods
            .propose(&awake, switch_to(new, Handover::Snapshot))
            .await;
        pods.pause(&paused, &awake).await;
        pods.restart(&awake, new).await;
        assert_eq!(pods.outcome(&paused, &awake).await, new.label);
    }
    bank.pay("after", 10).await;
    pods.restart(&[1], &newest).await;
    assert_all_agree(&pods).await;
    assert!(
        !pods.path(0).join("data/snapshots").exists(),
        "the first version is removed"
    );
    assert_eq!(versions_on_disk(&pods, 0), ["v2", "v3"]);
    // From here on nothing is certified without the sleeper's results.
    pods.stop(2);
    bank.pay("last", 10).await;
    bank.check("end").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_version_that_seeds_a_generator_at_its_start_repeats_no_identifier() {
    let state = json!({ "type": "Memory", "snapshotPath": "/snapshot" });
    let mut pods = Pods::start(&tickets("initial", &state, "")).await;
    let mut issued = issue(&pods, "v1", 5).await;
    let new = tickets("v2", &state, "--migrate");
    let paused = pods
        .propose(&ALL, switch_to(&new, Handover::Snapshot))
        .await;
    assert_eq!(pods.trial(&new).await.phase, VersionPhase::Passed);
    // This replica misses the pause, so its app still holds the state of the trial afterwards.
    pods.signal_sidecar(3, Signal::SIGSTOP);
    pods.pause(&paused, &[0, 1, 2]).await;
    pods.restart(&[0, 1, 2], &new).await;
    assert_eq!(pods.outcome(&paused, &[0, 1, 2]).await, new.label);
    pods.signal_sidecar(3, Signal::SIGCONT);
    pods.ready(&ALL).await;
    issued.extend(issue(&pods, "v2", 5).await);
    // A rebuild must start with the same key, or its replay would differ.
    pods.restart(&[2], &new).await;
    issued.extend(issue(&pods, "rebuilt", 2).await);
    assert_eq!(
        issued.iter().collect::<BTreeSet<_>>().len(),
        12,
        "{issued:?}"
    );
    assert_migrated(&pods, &issued).await;
    assert_all_agree(&pods).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_switch_by_replay_refuses_a_changed_write_and_keeps_the_start_key() {
    let state = json!({ "type": "Memory" });
    let old = tickets("initial", &state, "");
    let mut pods = Pods::start(&old).await;
    let mut issued = issue(&pods, "v1", 5).await;
    let changed = tickets("changed", &state, "--shout");
    pods.propose(&ALL, switch_to(&changed, Handover::Replay))
        .await;
    // A replay has passed for as long as the replica has not yet fetched the differing call.
    pods.restart(&[3], &changed).await;
    let trial = pods.phase(3, &[VersionPhase::Failed]).await;
    assert_failed(&trial, "POST /tickets (request ");
    assert_failed(&trial, "gave status 202, and 201 was certified");
    issued.extend(issue(&pods, "trial", 2).await);
    assert_eq!(
        pods.status(0).await.unwrap().divergences,
        [],
        "the trial gave no result"
    );
    pods.withdraw(&old).await;

    // This is how an app gets its first snapshot path.
    let state = json!({ "type": "Memory", "snapshotPath": "/snapshot" });
    let new = tickets("v2", &state, "--migrate");
    pods.switch(&new, Handover::Replay).await;
    pods.restart(&[2], &new).await;
    issued.extend(issue(&pods, "v2", 3).await);
    assert_migrated(&pods, &issued).await;
    assert_all_agree(&pods).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_directory_app_migrates_a_copy_of_its_files() {
    let state = json!({ "type": "Directory" });
    let old = tickets("initial", &state, "--file tickets");
    let mut pods = Pods::start(&old).await;
    let mut issued = issue(&pods, "v1", 13).await;
    let untidy = tickets("untidy", &state, "--file tickets --migrate --pid-file pid");
    let paused = pods
        .propose(&ALL, switch_to(&untidy, Handover::Snapshot))
        .await;
    assert_failed(&pods.trial(&untidy).await, "They differ in /pid");
    pods.pause(&paused, &[0, 1, 2]).await;
    pods.restart(&[1, 2], &untidy).await;
    pods.restart(&[0], &tickets("untidy", &state, "--no-such-flag"))
        .await;
    assert_eq!(pods.outcome(&paused, &ALL).await, old.label);
    pods.restart(&ALL, &old).await;
    issued.extend(issue(&pods, "aborted", 2).await);
    pods.ready(&ALL).await;

    let new = tickets("v2", &state, "--file tickets --migrate");
    pods.switch(&new, Handover::Snapshot).await;
    let before = fs::read_to_string(pods.app_data(0, &old).join("tickets")).unwrap();
    assert!(
        before.contains(&issued[14]) && !before.contains("serial"),
        "{before}"
    );
    issued.extend(issue(&pods, "v2", 2).await);
    pods.stop(1);
    fs::remove_dir_all(pods.path(1).join("data/versions")).unwrap();
    pods.restart(&[1], &new).await;
    issued.extend(issue(&pods, "past-a-restart-point", 10).await);
    assert_eq!(
        issued.iter().collect::<BTreeSet<_>>().len(),
        27,
        "{issued:?}"
    );
    assert_migrated(&pods, &issued).await;
    assert_all_agree(&pods).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stateless_version_only_has_to_become_healthy_in_time() {
    let state = json!({ "type": "None" });
    let old = tickets("initial", &state, "");
    let mut pods = Pods::start(&old).await;
    let hanging = Release {
        command: vec!["sleep".to_owned(), "600".to_owned()],
        ..tickets("hanging", &state, "")
    };
    let switch = Switch {
        max_pause_ms: 2000,
        ..switch_to(&hanging, Handover::Nothing)
    };
    pods.propose(&ALL, switch).await;
    assert_failed(&pods.trial(&hanging).await, "half of rollout.maxPause");
    pods.withdraw(&old).await;
    pods.switch(&tickets("v2", &state, ""), Handover::Nothing)
        .await;
    assert_eq!(
        pods.client.call(&Call::get("/", "list"), 0).await.json(),
        json!([])
    );
}

fn wallet(label: &str, options: &str) -> Release {
    let program = program("wallet").display().to_string();
    Release {
        label: label.to_owned(),
        command: command([program], options),
        state: json!({ "type": "Durable", "appliedPath": "/byzantine/applied", "snapshotPath": "/byzantine/snapshot" }),
        provided: false,
        secret: 0x55,
        restart_every: 10,
    }
}

fn tickets(label: &str, state: &Value, options: &str) -> Release {
    let script = repository().join("testing/acceptance/apps/tickets.py");
    Release {
        label: label.to_owned(),
        command: command([PYTHON.clone(), script.display().to_string()], options),
        state: state.clone(),
        provided: true,
        secret: 0x55,
        restart_every: 10,
    }
}

fn command(program: impl IntoIterator<Item = String>, options: &str) -> Vec<String> {
    let options = options.split_whitespace().map(str::to_owned);
    program.into_iter().chain(options).collect()
}

/// Issues tickets one after another, and returns their identifiers.
async fn issue(pods: &Pods, name: &str, count: usize) -> Vec<String> {
    let mut issued = Vec::new();
    for number in 0..count {
        let call = Call::post("/tickets", &json!({}), format!("{name}-{number}"));
        let answer = pods.client.call(&call, 0).await;
        assert_eq!(answer.status(), 201, "{answer:?}");
        issued.push(answer.json().as_str().unwrap().to_owned());
    }
    issued
}

/// The app lists exactly these tickets, each with the serial number that the new version adds.
async fn assert_migrated(pods: &Pods, issued: &[String]) {
    let listed = pods
        .client
        .call(&Call::get("/tickets", "list"), 0)
        .await
        .json();
    let listed = listed.as_array().unwrap();
    let identifiers = listed.iter().map(|it| it["id"].as_str().unwrap());
    assert_eq!(identifiers.collect::<Vec<_>>(), issued);
    assert!(
        listed.iter().all(|it| it["serial"].is_string()),
        "{listed:?}"
    );
}

fn assert_failed(status: &AppVersionStatus, told: &str) {
    assert!(
        status.phase == VersionPhase::Failed && status.detail.contains(told),
        "{status:?}"
    );
}

/// Every replica has executed all that is certified, and none was outvoted.
async fn assert_all_agree(pods: &Pods) {
    let end = pods.status(0).await.unwrap().settled_sequence;
    for replica in ALL {
        let is_done = |it: &Status| it.ready && it.app.healthy && it.executed_sequence >= end;
        let status = async || pods.status(replica).await.unwrap();
        let status = until("a replica has caught up", status, is_done).await;
        assert_eq!(status.divergences, [], "replica {replica}");
        assert_eq!(status.app.replay_differences, None, "replica {replica}");
    }
}

fn versions_on_disk(pods: &Pods, replica: u8) -> Vec<String> {
    let entries = fs::read_dir(pods.path(replica).join("data/versions")).unwrap();
    let names = entries.map(|it| it.unwrap().file_name().into_string().unwrap());
    names.collect::<BTreeSet<_>>().into_iter().collect()
}
