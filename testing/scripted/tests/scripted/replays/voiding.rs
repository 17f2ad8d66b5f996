//! Requests that the replicas agree to leave out.

use std::fs;
use std::time::Duration;

use byzantine_base::telemetry::status::Status;
use byzantine_harness::Call;
use byzantine_harness::eventually::{eventually, until};
use byzantine_scripted::{Part, run};
use tokio::time::sleep;

use crate::counter::Counter;

/// Several periods of a voter.
const TIME_TO_VOTE: Duration = Duration::from_secs(5);

/// The last behavior version in which two of four apps can acknowledge a write.
const TWO_ACKNOWLEDGE: u32 = 7;

#[test]
fn a_replica_of_a_directory_app_never_advises_giving_up_writes() {
    run(async {
        let mut counter = Counter::start("Directory").await;
        assert_eq!(counter.write("/skewed").await, 200);
        crate::damage::caught_up(&counter.service, 0).await;
        counter.service.kill_everything().await;
        counter.service.faults.add("skewed");
        counter.service.spawn();
        let stopped = async || {
            let app = counter.service.status(0).await?.app;
            app.replay_mismatch.then_some(app.detail)
        };
        let detail = eventually("the replay differs", stopped).await;
        assert!(detail.contains("`byz status`"), "{detail}");
        for advice in ["byz void", "--replay", "--fresh"] {
            assert!(!detail.contains(advice), "{detail}");
        }
    });
}

#[test]
fn a_failed_write_is_voided_without_an_administrator() {
    run(async {
        let check = async |kind| {
            let mut counter = Counter::start(kind).await;
            counter.service.faults.add("scarce");
            assert_eq!(counter.write("/heavy").await, 502);
            for replica in counter.service.replicas() {
                let void = async || {
                    counter
                        .service
                        .voids(replica)
                        .await
                        .map(|voids| voids.void.len())
                };
                until("it is void", void, |count| *count == Some(1)).await;
            }
            // The write would now succeed, and no later response would tell a rebuilt replica.
            counter.service.faults.clear("scarce");
            counter.service.stop().await;
            let directory = counter.service.replica_directory(3);
            fs::remove_file(directory.join("ledger/left-out")).unwrap();
            fs::remove_dir_all(directory.join("app")).unwrap();
            counter.service.start().await;
            counter.has(0).await;
            let status = counter.service.status(0).await.unwrap();
            assert!(status.divergences.is_empty(), "{status:#?}");
        };
        tokio::join!(check("Memory"), check("Durable"));
    });
}

/// An earlier release lists a write that a `Durable` app has stored without responding.
#[test]
fn a_listed_write_that_the_apps_have_stored_is_not_voided() {
    run(async {
        let mut counter = Counter::start("Durable").await;
        assert_eq!(counter.write("/regret").await, 500);
        assert_eq!(counter.write("/add").await, 200);
        counter.service.stop().await;
        for replica in counter.service.replicas() {
            let directory = counter.service.replica_directory(replica);
            fs::write(directory.join("ledger/left-out"), "1\n").unwrap();
        }
        counter.service.start().await;
        sleep(TIME_TO_VOTE).await;
        assert_eq!(counter.service.voids(0).await.unwrap().void, [""; 0]);
        counter.has(2).await;
    });
}

#[test]
fn the_only_app_that_executed_a_void_write_is_rebuilt_before_it_responds() {
    run(async {
        let check = async |kind| {
            let counter = Counter::start(kind).await;
            for name in ["scarce", "spared-3"] {
                counter.service.faults.add(name);
            }
            assert_eq!(counter.write("/heavy").await, 502);
            let file = counter.service.replica_directory(3).join("ledger/left-out");
            let marks = async || fs::read_to_string(&file).unwrap_or_default();
            until("it is given up", marks, |text| text.contains("void 1\n")).await;
            counter.all_ready().await;
            // A response of replica 3 with the write would be outvoted.
            let known = counter.service.status(0).await.unwrap().divergences.len();
            let response = counter.send(&Call::get("/", "first")).await;
            assert_eq!(response, (200, "0".to_owned()));
            counter.has(0).await;
            let divergences = counter.service.status(0).await.unwrap().divergences;
            assert_eq!(divergences.len(), known, "{divergences:#?}");
        };
        tokio::join!(check("Memory"), check("Durable"));
    });
}

/// Before adoption: two of four apps can acknowledge a write.
#[test]
fn an_app_that_executed_a_write_which_two_others_skipped_is_rebuilt_without_it() {
    run(async {
        let check = async |kind| {
            let counter = Counter::of(Counter::launch(kind).of_version(TWO_ACKNOWLEDGE)).await;
            counter.split_by_a_write().await;
            // They are the likelier cause of a difference, and fail in every replay too.
            counter.service.faults.add("full");
            for _ in 0..4 {
                assert_eq!(counter.write("/store").await, 500);
            }
            assert_eq!(counter.write("/add").await, 200);
            let void = async || counter.service.voids(2).await.map(|voids| voids.void.len());
            until("its vote completes the quorum", void, |count| {
                *count == Some(1)
            })
            .await;
            counter.service.resume(3);
            counter.has(1).await;
        };
        tokio::join!(check("Memory"), check("Durable"), check("Directory"));
    });
}

#[test]
fn a_durable_app_whose_last_stored_call_is_that_write_is_rebuilt_without_it() {
    run(async {
        let counter = stopped_after_the_write().await;
        let app = counter.service.replica_directory(2).join("app");
        fs::remove_file(app.join("count.json")).unwrap();
        counter.service.kill(2, Part::App);
        let void = async || counter.service.voids(2).await.map(|voids| voids.void.len());
        until("its vote completes the quorum", void, |count| {
            *count == Some(1)
        })
        .await;
        counter.service.resume(3);
        counter.has(1).await;
    });
}

#[test]
fn a_replica_that_a_write_has_stopped_is_rebuilt_once_that_write_is_void() {
    run(async {
        let counter = stopped_after_the_write().await;
        counter.service.faults.clear("spared-3");
        counter.service.resume(3);
        counter.has(1).await;
    });
}

/// With the write that the others skipped, the app of replica 2 refuses the next and stores nothing.
/// Before adoption: two of four apps can acknowledge a write.
async fn stopped_after_the_write() -> Counter {
    let counter = Counter::of(Counter::launch("Durable").of_version(TWO_ACKNOWLEDGE)).await;
    counter.split_by_a_write().await;
    assert_eq!(counter.write("/first").await, 200);
    let status = async || counter.service.status(2).await;
    let has_votes = |status: &Status| status.app.replay_mismatch && status.ordinal >= 4;
    until("it stops, and two have voted", status, |status| {
        status.as_ref().is_some_and(has_votes)
    })
    .await;
    // No replay has written that data, so the replica keeps it.
    assert!(!counter.service.console().contains("its data was moved"));
    counter
}

#[test]
fn a_write_whose_omission_does_not_cure_a_replay_is_sent_again_next_time() {
    run(async {
        fail_with_and_without_the_write(&["skewed-2"]).await;
    });
}

#[test]
fn a_write_that_crashes_the_app_only_after_an_omission_is_not_offered_for_voiding() {
    run(async {
        fail_with_and_without_the_write(&["skewed-2", "fragile-2"]).await;
    });
}

/// Before adoption: two of four apps can acknowledge a write.
async fn fail_with_and_without_the_write(faults: &[&str]) {
    let mut counter = Counter::of(Counter::launch("Durable").of_version(TWO_ACKNOWLEDGE)).await;
    counter.split_by_a_write().await;
    for fault in faults {
        counter.service.faults.add(*fault);
    }
    // The app stores this call, so a later replay into the same data would begin after the write.
    assert_eq!(counter.send(&Call::get("/quiet", "stored")).await.0, 200);
    assert_eq!(counter.write("/skewed").await, 200);
    let directory = counter.service.replica_directory(2);
    let rebuilds = || {
        let names = fs::read_dir(&directory).unwrap();
        let names = names.map(|entry| entry.unwrap().file_name().into_string().unwrap());
        names.filter(|text| text.contains("differs")).count()
    };
    let progress = async || {
        let status = counter.service.status(2).await;
        (
            rebuilds(),
            status.is_some_and(|status| status.app.replay_mismatch),
        )
    };
    until("both replays fail", progress, |seen| *seen == (2, true)).await;
    sleep(TIME_TO_VOTE).await;
    assert_eq!(progress().await, (2, true));
    let voids = counter.service.voids(2).await.unwrap();
    assert!(
        voids.void.is_empty() && voids.blocked_by.is_none(),
        "{voids:#?}"
    );
    let left_out = fs::read_to_string(directory.join("ledger/left-out"));
    assert_eq!(left_out.unwrap(), "");

    // The data still lacks the write when the fault is gone.
    for fault in faults {
        counter.service.faults.clear(fault);
    }
    counter.refuses_its_data_until_that_is_removed().await;
}

/// Before adoption: two of four apps can acknowledge a write.
#[test]
fn data_that_a_replay_spoiled_stays_refused_if_its_next_mark_cannot_be_written() {
    run(async {
        let mut counter = Counter::of(Counter::launch("Durable").of_version(TWO_ACKNOWLEDGE)).await;
        counter.split_by_a_write().await;
        let directory = counter.service.replica_directory(2);
        let mark = directory.join("ledger/app-diverged");
        fs::create_dir_all(mark.join("obstacle")).unwrap();
        assert_eq!(counter.write("/add").await, 200);
        let console = async || counter.service.console();
        let begins_trial = |console: &String| console.contains("the next rebuild omits it");
        until("the trial begins", console, begins_trial).await;
        assert!(counter.ends_in_a_mismatch().await);
        fs::remove_dir_all(mark).unwrap();
        counter.refuses_its_data_until_that_is_removed().await;
    });
}

impl Counter {
    /// Pauses replica 3, and sends a write that only the app of replica 2 survives.
    async fn split_by_a_write(&self) {
        for name in ["scarce", "spared-2", "spared-3"] {
            self.service.faults.add(name);
        }
        self.all_connected().await;
        self.service.pause(3);
        assert_eq!(self.write("/heavy").await, 502);
        for replica in [0, 1] {
            let file = self.service.replica_directory(replica);
            let skipped = async || file.join("ledger/left-out").exists();
            until("it is skipped", skipped, |holds| *holds).await;
        }
    }

    async fn refuses_its_data_until_that_is_removed(&mut self) {
        self.service.replace_sidecar(2).await;
        assert!(self.ends_in_a_mismatch().await);

        self.service.resume(3);
        self.service.stop().await;
        fs::remove_dir_all(self.service.replica_directory(2).join("app")).unwrap();
        self.service.start().await;
        self.has(1).await;
    }

    /// Whether replica 2 stops at a mismatch rather than becoming ready.
    async fn ends_in_a_mismatch(&self) -> bool {
        let verdict = async || {
            let status = self.service.status(2).await?;
            (status.ready || status.app.replay_mismatch).then_some(!status.ready)
        };
        eventually("its data is judged", verdict).await
    }
}
