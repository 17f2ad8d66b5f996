//! Each call of a batch has its own time, so an app that names files by the time keeps every write.
//! A replay and an audit give each call that time again, also around a restart point within a batch.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::path::Path;
use std::process::Command;

use byzantine_consensus::limits::BATCH_REQUESTS;
use byzantine_harness::comeback::caught_up;
use byzantine_harness::eventually::until;
use byzantine_harness::installed::run;
use byzantine_harness::programs::{byz, repository};
use byzantine_harness::{Call, Client, Launch, Service};
use futures_util::future::join_all;
use serde_json::Value;

const NS_PER_MS: u64 = 1_000_000;

/// Two full batches follow each other within the primary's lead nearly always.
const MAX_ROUNDS: usize = 5;

/// This puts a restart point into the second full batch.
const RESTART_EVERY: &str = "--restart-every=301";

/// An acknowledged write.
struct Note {
    sequence: u64,
    position: u64,
    /// What the app's clock showed, in nanoseconds.
    time: u64,
    /// The same when the app started.
    started: u64,
}

#[tokio::test(flavor = "multi_thread")]
async fn a_python_app_keeps_every_note_that_it_names_by_the_time() {
    let project = repository().join("testing/acceptance/apps/projects/timed-notes");
    keeps_every_note(&project, &["python3", "-S", "app.py"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_go_app_keeps_every_note_that_it_names_by_the_time() {
    let project = repository().join("testing/acceptance/apps/projects/timed-notes-go");
    let directory = tempfile::tempdir().unwrap();
    let program = directory.path().join("notes");
    let mut go = Command::new("go");
    go.args(["build", "-o"]).arg(&program);
    run(go.arg(project.join("main.go")).env("CGO_ENABLED", "0")).unwrap();
    keeps_every_note(&project, &[program.to_str().unwrap()]).await;
}

async fn keeps_every_note(project: &Path, command: &[&str]) {
    let launch = Launch::command(command).in_project(project);
    let options = ["--state=directory", RESTART_EVERY];
    let mut service = launch.with_options(&options).start().await;
    let mut notes = Vec::new();
    for round in 0.. {
        assert!(round < MAX_ROUNDS, "no round had all that is to be tested");
        notes.extend(write_at_once(&service, round).await);
        notes.sort_by_key(|it| it.position);
        let times = notes.iter().map(|it| it.time);
        assert!(
            times.is_sorted_by(|one, next| one < next),
            "two calls share a time"
        );
        if covers_all(&notes) {
            break;
        }
    }
    for [last, next] in notes.array_windows() {
        let is_restart = next.started != last.started;
        assert!(!is_restart || next.started == next.time / NS_PER_MS * NS_PER_MS);
    }

    let times: Vec<u64> = notes.iter().map(|it| it.time).collect();
    assert_eq!(listed(&service, "live").await, times);
    service.kill_everything();
    service.start().await;
    assert_eq!(listed(&service, "replayed").await, times);
    for replica in service.replicas() {
        caught_up(&mut service, replica).await;
    }
    service.stop().await;

    let data = service.data();
    let [data, project] = [&data, project].map(|it| it.to_str().unwrap());
    let audit = ["audit", "--replay", "--data", data, "--project", project];
    let audited = byz([&audit[..], &["--output=json", "--"], command].concat());
    assert_eq!(audited.code, Some(0), "{audited:#?}");
    let report: Value = serde_json::from_str(&audited.output).unwrap();
    assert_eq!(report["equalResponses"], notes.len() + 2);
}

/// Whether there are a full batch, calls less than a millisecond apart, and a restart within a batch.
fn covers_all(notes: &[Note]) -> bool {
    let batches = || notes.chunk_by(|one, next| one.sequence == next.sequence);
    batches().any(|it| it.len() == BATCH_REQUESTS)
        && batches().any(|it| it.iter().any(|note| note.started != it[0].started))
        && notes.iter().any(|it| it.time % NS_PER_MS != 0)
}

/// Two gateways each take as many writes as they may, while the primary and the next one stand still.
/// The next one then opens its view with all of them.
async fn write_at_once(service: &Service, round: usize) -> Vec<Note> {
    let primary = service.status(0).await.unwrap().primary;
    let [next, first, second] = [1, 2, 3].map(|it| (primary + it) % 4);
    let client = service.client();
    service.pause(primary);
    service.pause(next);
    let writes = (0..2 * BATCH_REQUESTS)
        .map(|it| write(&client, format!("{round}-{it}"), [first, second][it % 2]));
    let release = async {
        for gateway in [first, second] {
            let series = "byzantine_queue_depth{queue=\"in_flight\"}";
            let held = async || service.metrics(gateway).await?.value(series);
            until("the gateway is full", held, |it| *it >= Some(256.0)).await;
        }
        service.resume(next);
    };
    let (notes, ()) = tokio::join!(join_all(writes), release);
    service.resume(primary);
    notes
}

async fn write(client: &Client, key: String, gateway: u8) -> Note {
    let call = Call {
        method: "POST",
        ..Call::get("/", key)
    };
    let response = client.call(&call, gateway.into()).await;
    assert_eq!(response.status(), 200);
    let numbers: Vec<u64> = serde_json::from_value(response.json()).unwrap();
    let (&[time, header, started], file_times) = numbers.split_first_chunk().unwrap();
    let leaf = &response.verified.leaf;
    assert!(time <= leaf.time_ms * NS_PER_MS, "{time} is after {leaf:?}");
    assert_eq!(header, time / NS_PER_MS);
    assert!(file_times.iter().all(|it| *it == header * NS_PER_MS));
    Note {
        sequence: leaf.sequence,
        position: response.verified.position,
        time,
        started,
    }
}

async fn listed(service: &Service, key: &str) -> Vec<u64> {
    let response = service.client().call(&Call::get("/", key), 0).await;
    serde_json::from_value(response.json()).unwrap()
}
