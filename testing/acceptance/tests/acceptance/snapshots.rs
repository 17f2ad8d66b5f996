//! Once bodies are pruned, snapshots are the only copy of the state. No fault of the apps deletes
//! them, and no single peer falsifies or blocks a rebuild.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use byzantine_base::telemetry::status::Status;
use byzantine_harness::eventually::{eventually, until, within};
use byzantine_harness::machine::Machine;
use byzantine_harness::programs::repository;
use byzantine_harness::service::Part;
use byzantine_harness::{Call, Launch, Service};
use serde_json::json;
use tempfile::TempDir;

/// The sequences between two snapshots.
const INTERVAL: u64 = 128;

/// Longer than bodies are kept, in seconds.
const EXPIRY: i64 = 61;

/// Between two requests that wait for pruning, so that they rarely reach another snapshot.
const PAUSE: Duration = Duration::from_millis(200);

const FAULTY: u8 = 0;
const LAGGING: u8 = 3;

#[tokio::test(flavor = "multi_thread")]
async fn snapshots_outlast_a_refusal_by_every_app() {
    let mut counter = Counter::start("Memory", &[]).await;
    counter.prune_without_the_lagging_replica().await;
    counter.set_fault("refuse", true);
    for replica in 0..LAGGING {
        counter.service.kill(replica, Part::App);
    }
    for replica in 0..LAGGING {
        counter
            .until(replica, |it| {
                it.app.detail.contains("Waiting for a snapshot")
            })
            .await;
        assert_eq!(counter.files(replica, "snapshot").len(), 2);
    }
    counter.until(1, |it| it.app.detail.contains("503")).await;
    counter.set_fault("refuse", false);
    counter.service.kill(LAGGING, Part::Sidecar);
    counter.is_whole().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_peer_that_offers_a_snapshot_and_sends_nothing_blocks_no_transfer() {
    let mut counter = Counter::start("Memory", &[]).await;
    counter.prune_without_the_lagging_replica().await;
    for file in counter.files(FAULTY, "snapshot") {
        fs::write(file, "").unwrap();
    }
    counter.service.kill(LAGGING, Part::Sidecar);
    counter.until(LAGGING, is_restored).await;
    counter.is_whole().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_certified_snapshot_outlasts_a_divergence_of_every_app() {
    let mut counter = Counter::start("Memory", &[]).await;
    counter.add(INTERVAL + 1).await;
    for replica in counter.service.replicas() {
        let certified = async || counter.files(replica, "certified").pop();
        eventually("the snapshot is certified", certified).await;
    }
    for replica in counter.service.replicas() {
        let odd = Call::get(format!("/odd/{replica}"), format!("odd-{replica}"));
        counter.service.client().call(&odd, 0).await;
        // Nothing is pruned, so this rebuild takes no snapshot, and the next fetches none.
        counter
            .until(replica, |it| it.ready && it.past.replayed_calls > INTERVAL)
            .await;
    }
    for replica in counter.service.replicas() {
        counter.service.kill(replica, Part::App);
        counter.until(replica, is_restored).await;
    }
    counter.is_whole().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_false_snapshot_in_an_app_is_replaced_although_its_sidecar_restarts() {
    let mut counter = Counter::start("Durable", &["unequal", &format!("forge-{FAULTY}")]).await;
    counter.prune_without_the_lagging_replica().await;
    assert!(counter.files(FAULTY, "certified").is_empty());
    // For now, only the faulty replica can deliver a snapshot.
    let hidden = [1, 2].map(|it| counter.files(it, "snapshot")).concat();
    for file in &hidden {
        fs::rename(file, file.with_extension("hidden")).unwrap();
    }
    counter.service.kill(LAGGING, Part::Sidecar);
    let data = counter
        .service
        .replica_directory(LAGGING)
        .join("app/counter.json");
    let stored = async || fs::read_to_string(&data).unwrap_or_default();
    until("the app loads it", stored, |it| it.contains(": -1,")).await;
    counter.service.kill(LAGGING, Part::Sidecar);
    for file in &hidden {
        fs::rename(file.with_extension("hidden"), file).unwrap();
    }
    counter
        .until(LAGGING, |status| {
            assert!(
                status.past.restored_sequence.is_some() || status.past.replayed_calls == 0,
                "the false data got calls"
            );
            is_restored(status)
        })
        .await;
    counter.is_whole().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_later_snapshot_stands_in_for_a_body_that_no_replica_can_read() {
    let mut counter = Counter::start("Memory", &[]).await;
    let upload = Call::post("/add", &json!("x".repeat(20_000)), "upload");
    assert_eq!(
        counter.service.client().call(&upload, 1).await.status(),
        200
    );
    counter.acknowledged += 1;
    counter.add(INTERVAL + 1).await;
    for replica in counter.service.replicas() {
        let certified = async || counter.files(replica, "certified").pop();
        eventually("the snapshot is certified", certified).await;
    }
    counter.service.stop().await;
    corrupt_all_bodies(&counter.service);
    fs::remove_dir_all(
        counter
            .service
            .replica_directory(LAGGING)
            .join("ledger/snapshots"),
    )
    .unwrap();
    counter.service.start().await;
    counter.until(LAGGING, is_restored).await;
    counter.is_whole().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_peers_snapshot_is_verified_far_beyond_the_first_bodies() {
    let mut counter = Counter::start("Durable", &["unequal", &format!("forge-{FAULTY}")]).await;
    counter.service.pause(LAGGING);
    counter.add(16).await;
    // Only these expire, so the lagging replica's ledger stops long before the first snapshot.
    counter.machine.advance(EXPIRY);
    counter.add(2 * INTERVAL).await;
    counter.until_pruned(1).await;
    counter.service.kill(LAGGING, Part::Sidecar);
    counter.until(LAGGING, is_restored).await;
    counter.is_whole().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unverifiable_snapshots_allow_no_pruning_and_no_transfer_and_the_status_says_so() {
    let mut counter = Counter::start("Memory", &["opaque"]).await;
    counter.service.pause(LAGGING);
    counter.add(2 * INTERVAL + 1).await;
    counter.machine.advance(EXPIRY);
    counter.add(24).await;
    for replica in 0..LAGGING {
        counter.until(replica, |it| it.past.trouble.is_some()).await;
        let past = counter.service.status(replica).await.unwrap().past;
        assert!(past.first_bodies <= 1, "{past:?}");
        assert!(past.trouble.unwrap().contains("equal bytes"));
    }
    counter.set_fault("opaque", false);
    counter.add(INTERVAL).await;
    counter.until_pruned(INTERVAL).await;
    counter.until(0, |it| it.past.trouble.is_none()).await;

    counter.set_fault("opaque", true);
    counter.add(2 * INTERVAL).await;
    // All but replica 0 lose the last snapshot on which they agreed.
    for replica in 1..LAGGING {
        let oldest = counter.files(replica, "manifest").into_iter().min();
        fs::remove_file(oldest.unwrap()).unwrap();
        counter.service.kill(replica, Part::Sidecar);
    }
    counter.service.kill(LAGGING, Part::Sidecar);
    counter
        .until(LAGGING, |it| it.app.detail.contains("Copy the .snapshot"))
        .await;
    let own = counter
        .service
        .replica_directory(LAGGING)
        .join("ledger/snapshots");
    for file in ["snapshot", "manifest"]
        .map(|it| counter.files(1, it))
        .concat()
    {
        fs::copy(&file, own.join(file.file_name().unwrap())).unwrap();
    }
    counter.service.kill(LAGGING, Part::Sidecar);
    counter.until(LAGGING, is_restored).await;
    counter.is_whole().await;
}

fn corrupt_all_bodies(service: &Service) {
    for replica in service.replicas() {
        let blobs = service.replica_directory(replica).join("ledger/blobs");
        let entries = [fs::read_dir(&blobs), fs::read_dir(blobs.join("packs"))];
        let files = entries
            .into_iter()
            .flatten()
            .flatten()
            .map(|it| it.unwrap().path());
        for file in files.filter(|it| it.is_file()) {
            let mut bytes = fs::read(&file).unwrap();
            // The table of a pack stays intact.
            let start = if file.parent() == Some(&blobs) {
                0
            } else {
                16 << 10
            };
            bytes[start..].iter_mut().for_each(|it| *it ^= 1);
            fs::write(file, bytes).unwrap();
        }
    }
}

fn is_restored(status: &Status) -> bool {
    status.ready && status.past.restored_sequence.is_some()
}

/// A service of `apps/fallible.py`.
struct Counter {
    service: Service,
    machine: Machine,
    /// Also holds the machine's files.
    faults: TempDir,
    acknowledged: u64,
}

impl Counter {
    async fn start(kind: &str, initial_faults: &[&str]) -> Self {
        let faults = tempfile::tempdir().unwrap();
        for name in initial_faults {
            fs::write(faults.path().join(name), "").unwrap();
        }
        let mut state = json!({"type": kind, "snapshotPath": "/snapshot"});
        if kind == "Durable" {
            state["appliedPath"] = json!("/applied");
            state["mountPath"] = json!("/data");
        }
        let manifest = json!({
            "apiVersion": "byzantine.dev/v1alpha1",
            "kind": "ByzantineService",
            "metadata": {"name": "counter"},
            "spec": {
                "app": {"image": "counter", "determinism": "Own", "state": state},
                "consensus": {"checkpointInterval": 8},
                "http": {"keyRetention": "1m"},
                "storage": {"ledger": {"keepBodies": "1m"}},
            },
        });
        let file = faults.path().join("service.yaml");
        fs::write(&file, manifest.to_string()).unwrap();
        let app = repository().join("testing/acceptance/apps/fallible.py");
        let [app, file, directory] = [&*app, &*file, faults.path()].map(|it| it.to_str().unwrap());
        let launch = Launch::command(&["python3", app, kind, "{data}", directory]);
        let launch = launch.with_options(&["--no-project", "-f", file]);
        let machine = Machine::preloaded(faults.path());
        Self {
            service: launch.on(&machine).start().await,
            machine,
            faults,
            acknowledged: 0,
        }
    }

    fn set_fault(&self, name: &str, on: bool) {
        let file = self.faults.path().join(name);
        if on {
            fs::write(file, "")
        } else {
            fs::remove_file(file)
        }
        .unwrap();
    }

    async fn add(&mut self, count: u64) {
        let client = self.service.client();
        for _ in 0..count {
            self.acknowledged += 1;
            let call = Call::post("/add", &json!(1), format!("add-{}", self.acknowledged));
            let response = client.call(&call, 1).await;
            assert_eq!(
                response.verified.body,
                self.acknowledged.to_string().as_bytes()
            );
        }
    }

    /// Leaves that replica's sidecar paused.
    async fn prune_without_the_lagging_replica(&mut self) {
        self.service.pause(LAGGING);
        self.add(2 * INTERVAL + 1).await;
        self.machine.advance(EXPIRY);
        self.until_pruned(INTERVAL / 2).await;
    }

    /// Waits until all but the lagging replica have pruned this sequence, which has expired.
    async fn until_pruned(&mut self, sequence: u64) {
        within(Duration::from_mins(4), "bodies are pruned", async || {
            // Agreed time advances only with requests.
            tokio::time::sleep(PAUSE).await;
            self.add(1).await;
            for replica in 0..LAGGING {
                let past = self.service.status(replica).await?.past;
                (past.first_bodies > sequence).then_some(())?;
            }
            Some(())
        })
        .await;
    }

    async fn until(&self, replica: u8, holds: impl Fn(&Status) -> bool) {
        let status = async || self.service.status(replica).await;
        let what = format!("replica {replica} has the expected status");
        until(&what, status, |it| it.as_ref().is_some_and(&holds)).await;
    }

    fn files(&self, replica: u8, extension: &str) -> Vec<PathBuf> {
        let directory = self.service.replica_directory(replica);
        let entries = fs::read_dir(directory.join("ledger/snapshots")).unwrap();
        let paths = entries.map(|entry| entry.unwrap().path());
        paths
            .filter(|it| it.extension() == Some(extension.as_ref()))
            .collect()
    }

    /// With one replica paused, the next count is certified only if all other apps have it.
    async fn is_whole(&mut self) {
        for replica in self.service.replicas() {
            self.service.ready(replica).await;
        }
        self.service.pause(2);
        self.add(1).await;
    }
}
