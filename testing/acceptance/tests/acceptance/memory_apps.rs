//! A replay is the only copy of a `Memory` app's state, so nothing that it needs is given up, and
//! what is left when it differs is kept and named.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::fs;

use byzantine_base::telemetry::status::{PastStatus, Status};
use byzantine_harness::eventually::{eventually, until};
use byzantine_harness::machine::Machine;
use byzantine_harness::programs::{byz, repository};
use byzantine_harness::service::Part;
use byzantine_harness::{Call, Launch, Service};
use serde_json::{Value, json};
use tempfile::TempDir;

/// The sequences between two snapshots.
const INTERVAL: u64 = 128;

/// Longer than bodies are kept, in seconds.
const EXPIRY: i64 = 61;

/// Old data: a snapshot of version 4 lacks the state of the app's generators.
#[tokio::test(flavor = "multi_thread")]
async fn an_earlier_service_replays_its_whole_log_if_the_replay_from_a_snapshot_differs() {
    let mut draws = Draws::of_version(4).await;
    draws.draw().await;
    draws.read(INTERVAL).await;
    draws.draw().await;
    draws.restart().await;
    assert_eq!(draws.past(0).await.restored_sequence, Some(INTERVAL));
    draws.draw().await;
    assert!(!draws.service.console().contains("stays unready"));
}

/// A replay from the first snapshot would pass here, and no later one would repeat the next draw.
#[tokio::test(flavor = "multi_thread")]
async fn a_new_service_restarts_with_its_generator_even_if_no_replayed_request_shows_it() {
    let mut draws = Draws::start().await;
    draws.service.printed("--exact-snapshots").await;
    draws.draw().await;
    draws.read(INTERVAL + 1).await;
    draws.restart().await;
    draws.draw().await;
    draws.read(INTERVAL).await;
    draws.draw().await;
    draws.restart().await;
    draws.draw().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn bodies_are_pruned_only_once_the_snapshots_are_declared_exact() {
    let mut draws = Draws::start().await;
    draws.read(2 * INTERVAL + 1).await;
    draws.machine.advance(EXPIRY);
    draws.read(INTERVAL / 2).await;
    assert!(draws.past(0).await.first_bodies <= 1);
    let told = draws.status(&["--verbose"]);
    assert!(told.contains("set spec.app.state.exactSnapshots"), "{told}");

    draws.relaunch(&["--exact-snapshots"]).await;
    draws.service.start().await;
    assert_eq!(draws.past(0).await.restored_sequence, Some(2 * INTERVAL));
    draws.until_pruned().await;
    assert!(!draws.status(&["--verbose"]).contains("exactSnapshots"));
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_switch_bodies_are_pruned_and_a_replica_without_snapshots_fetches_the_floor() {
    let mut draws = Draws::start().await;
    draws.read(INTERVAL).await;
    draws
        .relaunch(&["--secret-generation", "1", "--switch"])
        .await;
    draws.service.spawn();
    draws.service.printed("switched: version v2").await;
    draws.draw().await;
    draws.read(2 * INTERVAL).await;
    draws.draw().await;
    draws.machine.advance(EXPIRY);
    draws.until_pruned().await;
    draws.read(INTERVAL / 4).await;

    draws.relaunch(&["--secret-generation", "1"]).await;
    let label = draws.service.replica_directory(3).join("ledger/versions");
    let version = fs::read_dir(label).unwrap().next().unwrap().unwrap();
    fs::remove_dir_all(version.path().join("snapshots")).unwrap();
    draws.service.start().await;
    draws.service.pause(2);
    draws.draw().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replay_that_differs_displaces_no_served_files_and_the_others_are_named() {
    let mut draws = Draws::start().await;
    draws.draw().await;
    draws.restart().await;
    draws.draw().await;
    fs::write(draws.outside.path().join("skew"), "").unwrap();
    let directory = draws.service.replica_directory(1);
    let file = |name: &str| fs::read_to_string(directory.join(name).join("numbers.txt")).ok();
    let has_halted = |it: &Option<Status>| it.as_ref().is_some_and(|it| it.app.replay_mismatch);
    let served = async || file("app").filter(|it| *it == draws.numbers.join(" "));
    let served = eventually("the app has both numbers", served).await;
    draws.service.kill(1, Part::App);
    until(
        "it halts",
        async || draws.service.status(1).await,
        has_halted,
    )
    .await;

    let told = draws.status(&[]);
    assert!(told.contains("do not restart replicas 0, 2, 3,"), "{told}");
    let told: Value = serde_json::from_str(&draws.status(&["--output=json"])).unwrap();
    assert_eq!(told["doNotRestart"], json!([0, 2, 3]));
    draws.service.printed("do not restart replicas").await;

    draws.service.kill(1, Part::App);
    eventually("it is reset again", async || file("app.unserved")).await;
    assert_eq!(file("app.latest"), Some(served));
    let console = draws.service.console();
    let mentions = console.matches("has written files, such as numbers.txt");
    assert_eq!(mentions.count(), 1, "{console}");
}

/// A service of `apps/draws.py`.
struct Draws {
    service: Service,
    launch: Launch,
    machine: Machine,
    outside: TempDir,
    numbers: Vec<String>,
    calls: u64,
}

impl Draws {
    async fn start() -> Self {
        Self::of_version(byzantine_behavior::LATEST).await
    }

    /// Old data: an earlier version decides what a snapshot holds.
    async fn of_version(version: u32) -> Self {
        let outside = tempfile::tempdir().unwrap();
        let manifest = json!({
            "apiVersion": "byzantine.dev/v1alpha1",
            "kind": "ByzantineService",
            "metadata": {"name": "draws"},
            "spec": {
                "app": {"image": "draws", "state": {"snapshotPath": "/snapshot"}},
                "consensus": {"checkpointInterval": 8},
                "http": {"keyRetention": "1m"},
                "storage": {"ledger": {"keepBodies": "1m"}},
            },
        });
        let [file, skew] = ["service.yaml", "skew"].map(|it| outside.path().join(it));
        fs::write(&file, manifest.to_string()).unwrap();
        let app = repository().join("testing/acceptance/apps/draws.py");
        let [app, file, skew] = [&app, &file, &skew].map(|it| it.to_str().unwrap());
        let machine = Machine::preloaded(outside.path());
        let launch = Launch::command(&["python3", app, skew]).on(&machine);
        let launch = launch
            .with_options(&["--no-project", "-f", file])
            .of_version(version);
        Self {
            service: launch.clone().start().await,
            launch,
            machine,
            outside,
            numbers: Vec::new(),
            calls: 0,
        }
    }

    async fn call(&mut self, call: impl Fn(String) -> Call) -> Vec<String> {
        self.calls += 1;
        let call = call(format!("call-{}", self.calls));
        let answer = self.service.client().call(&call, 0).await;
        assert_eq!(answer.status(), 200);
        let text = String::from_utf8(answer.verified.body).unwrap();
        text.split_whitespace().map(str::to_owned).collect()
    }

    /// Adds a number, and checks that it is new and that the acknowledged ones are still there.
    async fn draw(&mut self) {
        let all = self.call(|key| Call::post("/", &Value::Null, key)).await;
        let (new, earlier) = all.split_last().unwrap();
        assert_eq!(earlier, self.numbers);
        assert!(!earlier.contains(new), "{all:?}");
        self.numbers = all;
    }

    async fn read(&mut self, count: u64) {
        for _ in 0..count {
            assert_eq!(self.call(|key| Call::get("/", key)).await, self.numbers);
        }
    }

    async fn restart(&mut self) {
        self.service.stop().await;
        self.service.start().await;
    }

    /// Stops the service, whose next start has these options too.
    async fn relaunch(&mut self, options: &[&str]) {
        self.service.stop().await;
        let launch = self.launch.clone().with_options(options);
        self.service.reconfigure(launch);
    }

    async fn past(&self, replica: u8) -> PastStatus {
        let status = eventually("it reports", async || self.service.status(replica).await);
        status.await.past
    }

    /// Agreed time advances only with requests.
    async fn until_pruned(&mut self) {
        eventually("bodies are pruned", async || {
            self.read(1).await;
            (self.past(0).await.first_bodies > 1).then_some(())
        })
        .await;
    }

    fn status(&self, options: &[&str]) -> String {
        let data = self.service.data();
        byz([&["status", "--data", data.to_str().unwrap()], options].concat()).output
    }
}
