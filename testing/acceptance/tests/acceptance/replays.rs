//! Requests that break the app on every replica at once. None of them blocks replays for ever, and
//! no replay goes on without an acknowledged write.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod lagging;
mod recovered;
mod voiding;

use std::fs;
use std::time::Duration;

use byzantine_base::telemetry::status::Status;
use byzantine_harness::eventually::{until, within};
use byzantine_harness::programs::{Ran, byz, repository};
use byzantine_harness::{Call, Launch, Service, stored_bodies};
use serde_json::{Value, json};
use tempfile::TempDir;

#[tokio::test(flavor = "multi_thread")]
async fn a_read_that_ends_the_app_after_its_response_is_found_and_skipped() {
    let check = async |kind| {
        let mut counter = Counter::start(kind).await;
        counter.write("/add").await;
        counter.send(&Call::get("/explode", "explode")).await;
        for replica in counter.service.replicas() {
            let file = counter.service.replica_directory(replica);
            let skipped = async || fs::read_to_string(file.join("ledger/left-out")).ok();
            let is_void = |it: &Option<String>| it.as_deref() == Some("2\nvoid 2\n");
            until("it is skipped", skipped, is_void).await;
        }
        counter.has(1).await;
    };
    tokio::join!(check("Memory"), check("Directory"));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_service_outlasts_three_reads_that_crash_every_app() {
    let mut counter = Counter::start("Memory").await;
    counter.write("/add").await;
    fs::write(counter.faults.path().join("scarce"), "").unwrap();
    for number in 0..3 {
        let crashing = Call::get("/heavy", format!("heavy-{number}"));
        assert_eq!(counter.send(&crashing).await.0, 502);
    }
    counter.has(1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_that_ends_the_app_after_its_response_is_named_and_never_skipped() {
    let counter = Counter::start("Memory").await;
    // While the primary stands still, two writes arrive for one batch. The second makes the replay
    // begin before the first is certified.
    counter.service.pause(0);
    let follow = async {
        tokio::time::sleep(Duration::from_millis(200)).await;
        let resume = async {
            tokio::time::sleep(Duration::from_millis(200)).await;
            counter.service.resume(0);
        };
        tokio::join!(counter.write("/add"), resume);
    };
    assert_eq!(tokio::join!(counter.write("/explode"), follow).0, 200);
    for replica in counter.service.replicas() {
        let status = async || counter.service.status(replica).await;
        let is_named = |it: &Status| {
            !it.ready && it.app.replay_mismatch && it.app.detail.contains("POST /explode (request")
        };
        until("it stops", status, |it| it.as_ref().is_some_and(is_named)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn replays_that_keep_failing_at_other_writes_stop_with_advice_that_loses_nothing() {
    let mut counter = Counter::start("Directory").await;
    for _ in 0..2 {
        assert_eq!(counter.write("/fickle").await, 200);
    }
    counter.service.kill_everything();
    let faults = counter.faults.path();
    let files = [0, 1, 2, 3].map(|it| faults.join(format!("fickle-{it}")));
    for file in &files {
        fs::write(file, "0").unwrap();
    }
    counter.service.spawn();
    for replica in counter.service.replicas() {
        let stopped = async || {
            let app = counter.service.status(replica).await?.app;
            app.replay_mismatch.then_some(app.detail)
        };
        let detail = within(Duration::from_mins(10), "the replay stops", stopped).await;
        assert!(detail.contains("Next: read the app's log"), "{detail}");
        let voids = counter.service.voids(replica).await.unwrap();
        assert!(voids.blocked_by.is_none() && voids.void.is_empty());
    }
    counter.service.stop().await;
    for file in files {
        fs::remove_file(file).unwrap();
    }
    counter.service.start().await;
    counter.has(2).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hung_app_of_any_state_type_is_restarted() {
    let check = async |kind, count| {
        let mut counter = Counter::start(kind).await;
        counter.write("/add").await;
        assert_eq!(counter.send(&Call::get("/hang", "hang")).await.0, 502);
        counter.has(count).await;
    };
    tokio::join!(check("Memory", 1), check("Durable", 1));
    tokio::join!(check("Directory", 1), check("None", 0));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_status_says_that_apps_fail_while_a_call_blocks_them() {
    let check = async |kind, has_follower| {
        let mut counter = Counter::start(kind).await;
        let (data, lock) = (counter.service.data(), counter.faults.path().join("locked"));
        let status = async || byz(["status", "--data", data.to_str().unwrap()]);
        fs::write(&lock, "").unwrap();
        assert_eq!(counter.write("/stall").await, 502);
        let observe = async {
            let fails = |it: &Ran| it.code == Some(1) && it.output.contains("NO QUORUM of apps");
            let told = until("the apps fail", status, fails).await;
            assert!(told.output.contains("blocked by a call"), "{told:#?}");
            assert!(counter.service.status(0).await.unwrap().ready);
            fs::remove_file(&lock).unwrap();
        };
        let follow = async {
            if has_follower {
                assert_eq!(counter.write("/add").await, 200);
            }
        };
        tokio::join!(follow, observe);
        let serves = |it: &Ran| it.code == Some(0) && !it.output.contains("blocked");
        until("it serves", status, serves).await;
        counter.has(1 + u64::from(has_follower)).await;
    };
    tokio::join!(check("Memory", false), check("Directory", true));
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_writes_that_would_succeed_in_a_replay_take_no_effect() {
    let check = async |kind| {
        let mut counter = Counter::start(kind).await;
        counter.fail_to_store(3).await;
        assert_eq!(counter.write("/store").await, 200);
        counter.service.stop().await;
        counter.service.start().await;
        counter.has(1).await;
    };
    tokio::join!(check("Memory"), check("Directory"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_durable_app_that_did_not_store_its_last_failed_writes_keeps_its_data() {
    let mut counter = Counter::start("Durable").await;
    counter.write("/add").await;
    for _ in 0..2 {
        counter.fail_to_store(2).await;
        counter.service.stop().await;
        counter.service.start().await;
    }
    counter.has(1).await;
    assert!(!counter.service.console().contains("its data was moved"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_durable_app_that_missed_a_failed_write_gets_it() {
    let mut counter = Counter::start("Durable").await;
    counter.write("/add").await;
    let ordinal = async || counter.service.status(3).await.map(|it| it.ordinal);
    until("replica 3 has it", ordinal, |it| *it == Some(1)).await;
    counter.service.pause(3);
    assert_eq!(counter.write("/regret").await, 500);
    counter.service.kill_everything();
    counter.service.start().await;
    counter.has(2).await;
    assert!(!counter.service.console().contains("its data was moved"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_durable_app_is_rebuilt_without_failed_writes_that_would_succeed() {
    let mut counter = Counter::start("Durable").await;
    assert_eq!(counter.write("/regret").await, 500);
    counter.write("/add").await;
    counter.fail_to_store(2).await;
    counter.write("/add").await;
    // The second time, the sidecar remembers which writes to omit.
    for _ in 0..2 {
        counter.service.stop().await;
        fs::remove_dir_all(counter.service.replica_directory(3).join("app")).unwrap();
        counter.service.start().await;
        counter.service.ready(3).await;
    }
    counter.has(3).await;
    let directory = fs::read_dir(counter.service.replica_directory(3)).unwrap();
    let names = directory.map(|it| it.unwrap().file_name().into_string().unwrap());
    assert_eq!(names.filter(|it| it.contains("differs")).count(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_read_that_ends_the_app_just_before_a_restart_point_is_skipped() {
    let state = json!({"type": "Directory", "path": "/data", "restartEvery": 10});
    let mut counter = Counter::with_state(state).await;
    for _ in 0..9 {
        counter.write("/add").await;
    }
    counter.send(&Call::get("/explode", "explode")).await;
    for replica in counter.service.replicas() {
        let file = counter.service.replica_directory(replica);
        let skipped = async || file.join("ledger/left-out").exists();
        until("it is skipped", skipped, |it| *it).await;
    }
    counter.has(9).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rebuilt_replica_omits_a_write_that_the_others_have_skipped() {
    let mut counter = Counter::start("Memory").await;
    let scarce = counter.faults.path().join("scarce");
    fs::write(&scarce, "").unwrap();
    assert_eq!(counter.write("/heavy").await, 502);
    // The response comes before the last attempt.
    for replica in counter.service.replicas() {
        let file = counter.service.replica_directory(replica);
        let skipped = async || file.join("ledger/left-out").exists();
        until("it is skipped", skipped, |it| *it).await;
    }
    fs::remove_file(scarce).unwrap();
    assert_eq!(counter.write("/add").await, 200);
    counter.service.stop().await;
    fs::remove_file(counter.service.replica_directory(3).join("ledger/left-out")).unwrap();
    counter.service.start().await;
    counter.has(1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replay_waits_for_a_corrupt_body_instead_of_skipping_its_write() {
    let mut counter = Counter::start("Memory").await;
    let upload = Call::post("/quiet", &json!("x".repeat(20_000)), "upload");
    assert_eq!(counter.send(&upload).await.0, 200);
    let status = async || counter.service.status(3).await.map(|it| it.ordinal);
    until("replica 3 has it", status, |it| *it == Some(1)).await;
    counter.service.stop().await;
    let blobs = counter.service.replica_directory(3).join("ledger/blobs");
    stored_bodies::corrupt(&blobs, &upload.body, 1).unwrap();
    counter.service.start().await;
    counter.has(1).await;
    assert!(
        counter
            .service
            .status(0)
            .await
            .unwrap()
            .divergences
            .is_empty()
    );
}

/// A service of `apps/brittle.py`.
struct Counter {
    service: Service,
    faults: TempDir,
}

impl Counter {
    async fn start(kind: &str) -> Self {
        Self::of_version(kind, None).await
    }

    async fn of_version(kind: &str, behavior: Option<u32>) -> Self {
        let state = match kind {
            "Durable" => json!({"type": kind, "mountPath": "/data", "appliedPath": "/applied"}),
            "Directory" => json!({"type": kind, "path": "/data"}),
            _ => json!({"type": kind}),
        };
        Self::with(state, behavior).await
    }

    async fn with_state(state: Value) -> Self {
        Self::with(state, None).await
    }

    async fn with(state: Value, behavior: Option<u32>) -> Self {
        let (faults, kind) = (
            tempfile::tempdir().unwrap(),
            state["type"].as_str().unwrap(),
        );
        let manifest = json!({
            "apiVersion": "byzantine.dev/v1alpha1",
            "kind": "ByzantineService",
            "metadata": {"name": "counter"},
            "spec": {"app": {
                "image": "counter", "command": ["python3"], "timeout": "3s", "state": state,
            }},
        });
        let file = faults.path().join("service.yaml");
        fs::write(&file, manifest.to_string()).unwrap();
        let app = repository().join("testing/acceptance/apps/brittle.py");
        let [app, file, directory] = [&*app, &*file, faults.path()].map(|it| it.to_str().unwrap());
        let launch = Launch::command(&["python3", "-S", app, kind, "{data}", directory]);
        let launch = launch.with_options(&["--no-project", "-f", file]);
        let launch = launch.of_version(behavior.unwrap_or(byzantine_behavior::LATEST));
        let service = launch.sharing(faults.path()).start().await;
        Self { service, faults }
    }

    async fn send(&self, call: &Call) -> (u16, String) {
        let client = self.service.following(None);
        let response = client.call(call, 1).await.verified;
        let body = String::from_utf8_lossy(&response.body).into_owned();
        (response.leaf.status, body)
    }

    async fn write(&self, path: &str) -> u16 {
        let key = format!("write-{}", fastrand::u64(..));
        self.send(&Call::post(path, &json!(1), key)).await.0
    }

    /// Sends writes that fail, and would succeed later.
    async fn fail_to_store(&self, writes: usize) {
        let full = self.faults.path().join("full");
        fs::write(&full, "").unwrap();
        for _ in 0..writes {
            assert_eq!(self.write("/store").await, 500);
        }
        fs::remove_file(full).unwrap();
    }

    /// A member votes only if it knows the releases of all others.
    async fn all_connected(&self) {
        for replica in self.service.replicas() {
            let linked = async || {
                let peers = self.service.status(replica).await?.peers;
                Some(peers.iter().filter(|it| it.connected).count())
            };
            until("all are connected", linked, |it| *it == Some(3)).await;
        }
    }

    fn remove_the_data_of(&self, replica: u8) {
        for name in ["ledger", "app"] {
            fs::remove_dir_all(self.service.replica_directory(replica).join(name)).unwrap();
        }
    }

    async fn start_without_the_data_of(&mut self, replica: u8) {
        self.remove_the_data_of(replica);
        self.service.start().await;
    }

    /// With one replica paused, the count is certified only if all other apps have it.
    async fn has(&mut self, count: u64) {
        for replica in self.service.replicas() {
            self.service.ready(replica).await;
        }
        self.service.pause(2);
        let response = self.send(&Call::get("/", "count")).await;
        assert_eq!(response, (200, count.to_string()));
    }
}
