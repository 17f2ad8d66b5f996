//! A replica that gets to a request after the others have voided it.

use std::fs;
use std::path::PathBuf;

use byzantine_harness::eventually::until;

use super::Counter;

const LAGGARD: u8 = 3;

#[tokio::test(flavor = "multi_thread")]
async fn an_app_that_hangs_on_a_write_is_restarted_once_the_others_have_voided_it() {
    let check = async |kind, later_writes| {
        let mut counter = Counter::start(kind).await;
        counter.all_connected().await;
        let stuck = counter.hang_on_heavy_writes();
        assert_eq!(counter.write("/heavy").await, 502);
        for _ in 0..later_writes {
            assert_eq!(counter.write("/add").await, 200);
        }
        // No request is sent meanwhile, so an idle replica must notice it too.
        let log = counter.service.replica_directory(LAGGARD);
        let log = async || fs::read_to_string(log.join("sidecar.log")).unwrap();
        until("it is restarted", log, |it| it.contains(RESTARTED)).await;
        counter.has(later_writes).await;
        assert_eq!(fs::read_to_string(stuck).unwrap(), "blocked\n");
    };
    tokio::join!(check("Memory", 0), check("Durable", 0));
    tokio::join!(check("Memory", 2), check("Directory", 2));
}

const RESTARTED: &str = "a void request may be what blocks the app";

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_without_a_ledger_does_not_wait_for_each_void_write() {
    let check = async |kind| {
        let mut counter = Counter::start(kind).await;
        fs::write(counter.faults.path().join("scarce"), "").unwrap();
        for voided in 1..=2 {
            assert_eq!(counter.write("/heavy").await, 502);
            assert_eq!(counter.write("/add").await, 200);
            let void = async || counter.service.voids(0).await.map(|it| it.void.len());
            until("it is void", void, |it| *it == Some(voided)).await;
        }
        counter.service.stop().await;
        let stuck = counter.hang_on_heavy_writes();
        counter.start_without_the_data_of(LAGGARD).await;
        counter.has(2).await;
        // The app may get the first one before the replica has fetched the votes.
        assert!(fs::read_to_string(stuck).unwrap().lines().count() <= 1);
    };
    tokio::join!(check("Memory"), check("Durable"), check("Directory"));
}

impl Counter {
    /// `/heavy` blocks the app of one replica, and ends the others. Returns the file that counts
    /// how often it has blocked.
    fn hang_on_heavy_writes(&self) -> PathBuf {
        let stuck = self.faults.path().join(format!("stuck-{LAGGARD}"));
        for file in [&stuck, &self.faults.path().join("scarce")] {
            fs::write(file, "").unwrap();
        }
        stuck
    }
}
