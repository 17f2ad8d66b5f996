//! A replica that catches up while a slow or void request blocks its app.

use std::fs;

use byzantine_base::telemetry::status::Status;
use byzantine_harness::Call;
use byzantine_harness::eventually::until;
use byzantine_scripted::run;
use serde_json::json;

use crate::counter::Counter;

const LAGGARD: u8 = 3;

/// The fault during which `/stall` blocks the laggard's app.
const LOCK: &str = "locked-3";

/// What a replica has fetched when it is killed.
const WRITES: u64 = 3;

const RESTARTED: &str = "a void request blocks the app";

#[test]
fn an_app_that_hangs_on_a_write_is_restarted_once_the_others_have_voided_it() {
    run(async {
        let check = async |kind, later_writes| {
            let counter = Counter::impatient(kind).await;
            counter.all_connected().await;
            counter.hang_on_heavy_requests();
            assert_eq!(counter.write("/heavy").await, 502);
            for _ in 0..later_writes {
                assert_eq!(counter.write("/add").await, 200);
            }
            // No request is sent meanwhile, so an idle replica must notice it too.
            let log = async || counter.service.log_of(LAGGARD);
            until("it is restarted", log, |text| text.contains(RESTARTED)).await;
            counter.has(later_writes).await;
            assert_eq!(counter.service.faults.count("blocked-3"), 1);
        };
        tokio::join!(check("Memory", 0), check("Durable", 0));
        tokio::join!(check("Memory", 2), check("Directory", 2));
    });
}

#[test]
fn a_replica_without_a_ledger_gets_past_void_writes_that_hang_its_app() {
    run(async {
        let check = async |kind| {
            let mut counter = Counter::impatient(kind).await;
            counter.service.faults.add("scarce");
            for voided in 1..=2 {
                assert_eq!(counter.write("/heavy").await, 502);
                assert_eq!(counter.write("/add").await, 200);
                let void = async || counter.service.voids(0).await.map(|voids| voids.void.len());
                until("it is void", void, |count| *count == Some(voided)).await;
            }
            counter.service.stop().await;
            counter.hang_on_heavy_requests();
            counter.start_without_the_data_of(LAGGARD).await;
            counter.has(2).await;
        };
        tokio::join!(check("Memory"), check("Durable"), check("Directory"));
    });
}

#[test]
fn it_gets_past_a_void_read_that_keeps_the_lock_of_the_next_write() {
    run(async {
        let check = async |kind, awaits_votes: bool| {
            let mut counter = Counter::impatient(kind).await;
            counter.all_connected().await;
            // Replica 2 casts the deciding vote, once its app is free.
            for name in ["locked-2", "scarce", "spared-3"] {
                counter.service.faults.add(name);
            }
            assert_eq!(counter.write("/stall").await, 200);
            assert_eq!(counter.send(&Call::get("/heavy", "heavy")).await.0, 502);
            // A vote makes the replica read ahead, and then a replay sends the write.
            let calls = async || counter.service.status(0).await.map(|status| status.ordinal);
            until("one has voted", calls, |calls| {
                !awaits_votes || *calls > Some(2)
            })
            .await;
            assert_eq!(counter.write("/add").await, 200);
            counter.service.faults.clear("locked-2");
            let void = async || counter.service.voids(0).await.map(|voids| voids.void.len());
            until("it is void", void, |count| *count == Some(1)).await;
            counter.service.stop().await;
            counter.hang_on_heavy_requests();
            counter.service.faults.add("threaded");
            counter.start_without_the_data_of(LAGGARD).await;
            counter.has(2).await;
        };
        tokio::join!(
            check("Memory", false),
            check("Memory", true),
            check("Directory", true)
        );
    });
}

#[test]
fn a_sidecar_that_is_killed_while_its_app_is_behind_loses_no_write() {
    run(async {
        let check = async |kind| {
            let mut counter = Counter::impatient(kind).await;
            assert_eq!(counter.write("/stall").await, 200);
            counter.add_in_separate_batches(WRITES - 1).await;
            counter.leave_an_app_behind(WRITES).await;
            counter.service.replace_sidecar(LAGGARD).await;
            assert_eq!(counter.write("/add").await, 200);
            counter.service.faults.clear(LOCK);
            counter.has(WRITES + 1).await;
        };
        tokio::join!(check("Memory"), check("Durable"), check("Directory"));
    });
}

impl Counter {
    async fn impatient(kind: &str) -> Self {
        let settings = json!({"app": {"timeout": "1s"}, "consensus": {"requestTimeout": "500ms"}});
        Self::of(Self::launch(kind).with(settings)).await
    }

    /// Restarts the laggard without its data, and waits until its ledger has `calls` while `/stall`
    /// blocks its app.
    async fn leave_an_app_behind(&mut self, calls: u64) {
        self.service.stop().await;
        self.service.faults.add(LOCK);
        self.remove_the_data_of(LAGGARD);
        self.service.spawn();
        let status = async || self.service.status(LAGGARD).await;
        let has_log =
            |status: &Status| status.ordinal >= calls && status.app.detail.contains("is waiting");
        let status = until("it has the log", status, |status| {
            status.as_ref().is_some_and(has_log)
        })
        .await;
        assert!(!status.unwrap().ready);
    }

    async fn add_in_separate_batches(&self, writes: u64) {
        for _ in 0..writes {
            assert_eq!(self.write("/add").await, 200);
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

    /// `/heavy` blocks the laggard's app, and ends the others.
    fn hang_on_heavy_requests(&self) {
        self.service.faults.add(format!("stuck-{LAGGARD}"));
        self.service.faults.add("scarce");
    }
}
