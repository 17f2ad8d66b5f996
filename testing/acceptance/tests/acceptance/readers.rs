//! Readers under `byz run`: what they serve, and that restarts, kills and changes keep them right.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod audit;
mod changes;
mod django;
mod exits;
mod locks;
mod sockets;
mod starts;
mod transactions;

use std::ops::Range;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};

use byzantine_harness::comeback::caught_up;
use byzantine_harness::eventually::{eventually, until};
use byzantine_harness::group::is_alive;
use byzantine_harness::programs::repository;
use byzantine_harness::service::Part;
use byzantine_harness::{Acknowledged, Call, Client, Launch, Load, Service};
use nix::unistd::Pid;
use serde_json::{Value, json};
use tempfile::TempDir;

const VICTIM: u8 = 1;

const READERS: [&str; 3] = ["--crash-safe", "--readers", "2"];

/// The app `lookup`, and the directory through which it is steered.
struct Lookup(TempDir);

impl Lookup {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    /// Without readers, unless the options or the service's record have them.
    fn command(&self) -> Launch {
        let project = repository().join("testing/acceptance/apps/projects/lookup");
        let command = ["python3", "-S", "app.py", self.0.path().to_str().unwrap()];
        Launch::command(&command)
            .in_project(&project)
            .sharing(self.0.path())
    }

    fn launch(&self, options: &[&str]) -> Launch {
        self.command()
            .with_options(&["--state", "directory"])
            .with_options(options)
    }

    async fn start(&self, options: &[&str]) -> Service {
        self.launch(&READERS).with_options(options).start().await
    }
}

/// Writes a manifest into `directory`, and returns its path.
fn manifest(directory: &Path, spec: &Value) -> String {
    let manifest = json!({
        "apiVersion": "byzantine.dev/v1alpha1", "kind": "ByzantineService",
        "metadata": {"name": "lookup"}, "spec": spec,
    });
    let file = directory.join("service.json");
    std::fs::write(&file, manifest.to_string()).unwrap();
    file.to_str().unwrap().to_owned()
}

async fn warnings(service: &Service, replica: u8) -> String {
    let all = async || Some(service.status(replica).await?.directory?.warnings.concat());
    eventually("the status", all).await
}

fn new_key() -> String {
    static NEXT: AtomicUsize = AtomicUsize::new(0);
    format!("key-{}", NEXT.fetch_add(1, Ordering::Relaxed))
}

fn read(path: &str) -> Call {
    Call::get(path, new_key())
}

fn write() -> Call {
    Call::post("/", &json!(0), new_key())
}

async fn page(client: &Client, call: Call) -> Value {
    let response = client.call(&call, 0).await;
    assert_eq!(response.status(), 200, "{call:?}: {response:?}");
    response.json()
}

/// Writes these rows, and reads each back on a reader.
async fn write_and_read(client: &Client, rows: Range<usize>) {
    for row in rows {
        let (written, found) = (page(client, write()).await, page(client, read("/")).await);
        assert_eq!(written["rows"].as_array().unwrap().len(), row + 1);
        assert_eq!(found["rows"], written["rows"]);
        assert_eq!(
            json!([written["reader"], found["reader"]]),
            json!([false, true])
        );
    }
}

/// The same while another replica is paused, so that the victim is part of the quorum.
async fn write_and_read_with_victim(service: &Service, rows: Range<usize>) {
    service.pause(VICTIM + 1);
    write_and_read(&service.following(Some(VICTIM + 1)), rows).await;
    service.resume(VICTIM + 1);
}

async fn metric(service: &Service, replica: u8, name: &str) -> f64 {
    let value = async || service.metrics(replica).await?.value(name);
    eventually(name, value).await
}

/// Waits until both readers of a replica serve, and returns their processes.
async fn readers(service: &Service, replica: u8) -> [Pid; 2] {
    let running = async || {
        let is_ready = metric(service, replica, "byzantine_readers_ready").await > 1.0;
        let [one, other] = [0, 1].map(|it| service.pid(replica, Part::Reader(it)));
        is_ready.then_some([one?, other?])
    };
    eventually("two readers", running).await
}

async fn assert_no_difference(service: &mut Service) {
    for replica in service.replicas() {
        caught_up(service, replica).await;
        let status = service.status(replica).await.unwrap();
        assert!(status.divergences.is_empty(), "{status:#?}");
        assert!(status.app.replay_differences.is_none(), "{status:#?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn reads_stay_right_across_restart_points_and_kills_and_no_reader_outlives_the_run() {
    let app = Lookup::new();
    let mut service = app.start(&["--restart-every", "10"]).await;
    let first = readers(&service, VICTIM).await;
    write_and_read_with_victim(&service, 0..7).await;
    assert!(
        !first.into_iter().any(is_alive),
        "a restart point ends them"
    );

    for (row, part) in (7..).zip([Part::Reader(0), Part::App, Part::Sidecar]) {
        readers(&service, VICTIM).await;
        service.kill(VICTIM, part);
        write_and_read_with_victim(&service, row..row + 1).await;
    }
    write_and_read(&service.client(), 10..13).await;
    assert_no_difference(&mut service).await;

    let mut running = Vec::new();
    for replica in service.replicas() {
        running.extend(readers(&service, replica).await);
    }
    service.kill_run();
    let have_ended = async || (!running.iter().copied().any(is_alive)).then_some(());
    eventually("the readers end", have_ended).await;
    service.kill_everything();

    service.reconfigure(app.launch(&[]));
    service.start().await;
    write_and_read_with_victim(&service, 13..14).await;
    assert_no_difference(&mut service).await;
    service.stop().await;
}

/// The app's writes show how many calls its process has had, so a replayed read would change them.
#[tokio::test(flavor = "multi_thread")]
async fn a_strict_replay_skips_the_reads() {
    let app = Lookup::new();
    let mut service = app.start(&["--replay", "strict"]).await;
    write_and_read(&service.client(), 0..5).await;
    assert_no_difference(&mut service).await;
    service.kill_everything();
    service.start().await;
    for replica in service.replicas() {
        let status = service.status(replica).await.unwrap();
        assert_eq!(status.past.replayed_calls, 5);
        assert!(metric(&service, replica, "byzantine_reader_calls_total").await < 1.0);
    }
    write_and_read(&service.client(), 5..6).await;
    assert_no_difference(&mut service).await;
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn two_reads_are_in_the_app_at_once() {
    let app = Lookup::new();
    let mut service = app.start(&[]).await;
    let client = service.client();
    let have_met = async || {
        let calls = (0..8).map(|_| read("/meet")).collect();
        let all = Load::start(&client, calls, 8).finish().await;
        assert!(all.iter().all(|it| it.1.status() == 200), "{all:?}");
        let marks = service.replicas().map(|it| format!("met-{it}"));
        marks.filter(|it| app.0.path().join(it).exists()).count()
    };
    until("a quorum's reads meet", have_met, |it| *it >= 3).await;
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_excluded_path_and_a_scheduled_job_run_on_the_main_process() {
    let app = Lookup::new();
    let job = ["--schedule", "job=* * * * * /job 10m"];
    let options = [&job[..], &["--read-only-path", "!/logout"]].concat();
    let mut service = app.start(&options).await;
    let client = service.client();
    assert_eq!(page(&client, read("/logout")).await["reader"], false);
    let rows = async || page(&client, read("/")).await.to_string();
    let rows = until("the job's row", rows, |it| it.contains("/job ")).await;
    assert!(rows.contains("/logout "), "{rows}");
    assert!(rows.contains(r#""reader":true"#), "{rows}");
    service.stop().await;
}

/// A read that differs on the victim. No quorum can agree before the victim has run it.
async fn outvote(service: &Service) -> Acknowledged {
    let calls = async || metric(service, VICTIM, "byzantine_reader_calls_total").await;
    let (before, call) = (calls().await, read(&format!("/differ/{VICTIM}")));
    service.pause(VICTIM + 1);
    let resume = async {
        until("the victim's read", calls, |it| *it > before).await;
        service.resume(VICTIM + 1);
    };
    let client = service.client_without(VICTIM + 1);
    tokio::join!(client.call(&call, 0), resume).0
}

/// Before adoption: an outvoted app stops voting.
#[tokio::test(flavor = "multi_thread")]
async fn an_outvoted_reader_is_replaced_and_only_a_second_difference_rebuilds_an_app_of_version_7()
{
    let app = Lookup::new();
    let state = json!({"type": "Directory", "crashSafe": true});
    let container = json!({"image": "unused", "state": state, "readers": 2});
    let spec = json!({"app": container});
    let launch = app
        .command()
        .with_options(&["-f", &manifest(app.0.path(), &spec)]);
    let mut service = launch.of_version(7).start().await;
    write_and_read_with_victim(&service, 0..1).await;
    let (main, first) = (
        service.pid(VICTIM, Part::App),
        readers(&service, VICTIM).await,
    );
    assert_eq!(outvote(&service).await.json()["differs"], Value::Null);
    let are_new = |now: &[Pid; 2]| now.iter().all(|it| !first.contains(it));
    until(
        "new readers",
        async || readers(&service, VICTIM).await,
        are_new,
    )
    .await;
    write_and_read_with_victim(&service, 1..2).await;
    assert_eq!(service.pid(VICTIM, Part::App), main);

    outvote(&service).await;
    let rebuilt = async || {
        service
            .pid(VICTIM, Part::App)
            .filter(|it| Some(*it) != main)
    };
    eventually("a new main process", rebuilt).await;
    service.ready(VICTIM).await;
    write_and_read_with_victim(&service, 2..3).await;
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cache_in_a_reader_is_reported_in_service() {
    let app = Lookup::new();
    // With more replicas, one of them may be outvoted first.
    let launch = app.launch(&READERS).with_options(&["--faults", "0"]);
    let mut service = launch.prepare().await;
    service.expect_replicas(1);
    service.start().await;
    let (client, first) = (service.client(), readers(&service, 0).await);
    let calls = (0..50).map(|_| read("/cached")).collect();
    Load::start(&client, calls, 4).finish().await;
    page(&client, write()).await;
    let is_new = |now: &[Pid; 2]| *now != first;
    until("a new reader", async || readers(&service, 0).await, is_new).await;
    page(&client, read("/cached")).await;
    let is_reported = |it: &String| it.contains("GET /cached") && it.contains("stale");
    until(
        "the warning",
        async || warnings(&service, 0).await,
        is_reported,
    )
    .await;
    service.printed("a stale response").await;
    service.stop().await;
}
