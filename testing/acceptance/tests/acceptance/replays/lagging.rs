//! A replica that catches up while a slow or void request blocks its app.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use byzantine_base::telemetry::status::{ObservationKind, Status};
use byzantine_consensus::limits::WINDOW;
use byzantine_harness::eventually::until;
use byzantine_harness::service::Part;

use super::Counter;

const LAGGARD: u8 = 3;

/// More batches than a ledger gets ahead of its executor.
const FAR: u64 = 3 * WINDOW;

/// What a replica has fetched when it is killed.
const WRITES: u64 = 8;

#[tokio::test(flavor = "multi_thread")]
async fn it_gets_to_the_deciding_vote_and_is_not_outvoted_on_the_way() {
    let check = async |kind, distance, hangs| {
        let mut counter = Counter::start(kind).await;
        assert_eq!(counter.write("/heavy").await, 200);
        counter.add_in_separate_batches(distance).await;
        // An orderly stop of a `Directory` service takes a snapshot, and leaves nothing to replay.
        counter.service.kill_everything();
        fs::write(counter.faults.path().join("scarce"), "").unwrap();
        counter.service.spawn();
        let request = counter.blocker().await;
        assert_eq!(counter.void(&[&request, "--yes"]).await.code, Some(0));
        counter.all_ready().await;
        counter.service.kill_everything();
        if hangs {
            counter.hang_on_heavy_requests();
        }
        counter.start_without_the_data_of(LAGGARD).await;
        counter.has(distance).await;
        let seen = counter.service.status(LAGGARD).await.unwrap().observations;
        let is_outvoted = seen
            .iter()
            .any(|it| it.kind == ObservationKind::WrongAnswer);
        assert!(!is_outvoted, "{seen:#?}");
    };
    tokio::join!(check("Memory", FAR, true), check("Directory", FAR, true));
    tokio::join!(check("Memory", 8, false), check("Memory", FAR, false));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_that_is_only_slow_keeps_it_unready_and_restarts_nothing() {
    let check = async |kind| {
        let mut counter = Counter::start(kind).await;
        assert_eq!(counter.write("/stall").await, 200);
        // Another write becomes void while the slow one blocks the app.
        fs::write(counter.faults.path().join("scarce"), "").unwrap();
        assert_eq!(counter.write("/heavy").await, 502);
        counter.add_in_separate_batches(FAR).await;
        let void = async || counter.service.voids(0).await.map(|it| it.void.len());
        until("it is void", void, |it| *it == Some(1)).await;
        let lock = counter.leave_an_app_behind(FAR + 3).await;
        let app = counter.service.pid(LAGGARD, Part::App);
        tokio::time::sleep(Duration::from_secs(3)).await;
        fs::remove_file(lock).unwrap();
        counter.has(FAR + 1).await;
        assert_eq!(counter.service.pid(LAGGARD, Part::App), app);
    };
    tokio::join!(check("Memory"), check("Durable"));
}

#[tokio::test(flavor = "multi_thread")]
async fn killing_all_replicas_while_an_app_is_behind_loses_no_write() {
    let check = async |kind| {
        let (mut counter, lock) = Counter::with_an_app_behind(kind).await;
        assert_eq!(counter.write("/add").await, 200);
        counter.service.kill_everything();
        fs::remove_file(lock).unwrap();
        counter.service.start().await;
        counter.has(WRITES + 1).await;
    };
    tokio::join!(check("Memory"), check("Durable"), check("Directory"));
}

impl Counter {
    /// `WRITES` are acknowledged, but the laggard's app still works on the first.
    async fn with_an_app_behind(kind: &str) -> (Self, PathBuf) {
        let mut counter = Self::start(kind).await;
        assert_eq!(counter.write("/stall").await, 200);
        counter.add_in_separate_batches(WRITES - 1).await;
        let lock = counter.leave_an_app_behind(WRITES).await;
        (counter, lock)
    }

    /// Restarts the laggard without its data, and waits until its ledger has `calls` while `/stall`
    /// blocks its app. Returns the file whose removal releases the app.
    async fn leave_an_app_behind(&mut self, calls: u64) -> PathBuf {
        self.service.stop().await;
        let lock = self.faults.path().join(format!("locked-{LAGGARD}"));
        fs::write(&lock, "").unwrap();
        self.remove_the_data_of(LAGGARD);
        self.service.spawn();
        let status = async || self.service.status(LAGGARD).await;
        let has_log = |it: &Status| it.ordinal >= calls && it.app.detail.contains("is waiting");
        let status = until("it has the log", status, |it| {
            it.as_ref().is_some_and(has_log)
        })
        .await;
        assert!(!status.unwrap().ready);
        lock
    }

    async fn add_in_separate_batches(&self, writes: u64) {
        for _ in 0..writes {
            assert_eq!(self.write("/add").await, 200);
        }
    }

    /// `/heavy` blocks the app of one replica, and ends the others.
    fn hang_on_heavy_requests(&self) {
        let stuck = self.faults.path().join(format!("stuck-{LAGGARD}"));
        for file in [&stuck, &self.faults.path().join("scarce")] {
            fs::write(file, "").unwrap();
        }
    }
}
