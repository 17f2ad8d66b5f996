//! Requests that break the app on every replica at once. None of them blocks replays for ever, and
//! no replay goes on without an acknowledged write.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod lagging;
mod recovered;
mod voiding;

use std::fs;

use byzantine_harness::eventually::until;
use byzantine_harness::programs::{Ran, byz, repository};
use byzantine_harness::{Call, Launch, Service};
use serde_json::json;
use tempfile::TempDir;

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

/// A service of `apps/brittle.py`.
struct Counter {
    service: Service,
    faults: TempDir,
}

impl Counter {
    async fn start(kind: &str) -> Self {
        let state = match kind {
            "Durable" => json!({"type": kind, "mountPath": "/data", "appliedPath": "/applied"}),
            "Directory" => json!({"type": kind, "path": "/data"}),
            _ => json!({"type": kind}),
        };
        let faults = tempfile::tempdir().unwrap();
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
