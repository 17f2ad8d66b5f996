//! Requests that break the app on every replica at once. None of them blocks replays for ever, and
//! no replay goes on without an acknowledged write.

mod lagging;
mod voiding;

use std::fs;
use std::time::Duration;

use byzantine_base::telemetry::status::Status;
use byzantine_harness::eventually::{until, within};
use byzantine_harness::{Call, stored_bodies};
use byzantine_scripted::run;
use serde_json::json;

use crate::counter::Counter;

#[test]
fn a_read_that_ends_the_app_after_its_response_is_found_and_skipped() {
    run(async {
        let check = async |kind| {
            let counter = Counter::start(kind).await;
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
    });
}

#[test]
fn the_service_outlasts_three_reads_that_crash_every_app() {
    run(async {
        let counter = Counter::start("Memory").await;
        counter.write("/add").await;
        counter.service.faults.add("scarce");
        for number in 0..3 {
            let crashing = Call::get("/heavy", format!("heavy-{number}"));
            assert_eq!(counter.send(&crashing).await.0, 502);
        }
        counter.has(1).await;
    });
}

#[test]
fn a_write_that_ends_the_app_after_its_response_is_named_and_never_skipped() {
    run(async {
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
                !it.ready
                    && it.app.replay_mismatch
                    && it.app.detail.contains("POST /explode (request")
            };
            until("it stops", status, |it| it.as_ref().is_some_and(is_named)).await;
        }
    });
}

#[test]
fn replays_that_keep_failing_at_other_writes_stop_with_advice_that_loses_nothing() {
    run(async {
        let mut counter = Counter::start("Directory").await;
        for _ in 0..2 {
            assert_eq!(counter.write("/fickle").await, 200);
        }
        counter.service.kill_everything().await;
        counter.service.faults.add("fickle");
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
        counter.service.faults.clear("fickle");
        counter.service.start().await;
        counter.has(2).await;
    });
}

#[test]
fn a_hung_app_of_any_state_type_is_restarted() {
    run(async {
        let check = async |kind, count| {
            let counter = Counter::start(kind).await;
            counter.write("/add").await;
            assert_eq!(counter.send(&Call::get("/hang", "hang")).await.0, 502);
            counter.has(count).await;
        };
        tokio::join!(check("Memory", 1), check("Durable", 1));
        tokio::join!(check("Directory", 1), check("None", 0));
    });
}

#[test]
fn failed_writes_that_would_succeed_in_a_replay_take_no_effect() {
    run(async {
        let check = async |kind| {
            let mut counter = Counter::start(kind).await;
            counter.fail_to_store(3).await;
            assert_eq!(counter.write("/store").await, 200);
            counter.service.stop().await;
            counter.service.start().await;
            counter.has(1).await;
        };
        tokio::join!(check("Memory"), check("Directory"));
    });
}

#[test]
fn a_durable_app_that_did_not_store_its_last_failed_writes_keeps_its_data() {
    run(async {
        let mut counter = Counter::start("Durable").await;
        counter.write("/add").await;
        for _ in 0..2 {
            counter.fail_to_store(2).await;
            counter.service.stop().await;
            counter.service.start().await;
        }
        counter.has(1).await;
        assert!(!counter.service.console().contains("its data was moved"));
    });
}

#[test]
fn a_durable_app_that_missed_a_failed_write_gets_it() {
    run(async {
        let mut counter = Counter::start("Durable").await;
        counter.write("/add").await;
        let ordinal = async || counter.service.status(3).await.map(|it| it.ordinal);
        until("replica 3 has it", ordinal, |it| *it == Some(1)).await;
        counter.service.pause(3);
        assert_eq!(counter.write("/regret").await, 500);
        counter.service.kill_everything().await;
        counter.service.start().await;
        counter.has(2).await;
        assert!(!counter.service.console().contains("its data was moved"));
    });
}

#[test]
fn a_durable_app_is_rebuilt_without_failed_writes_that_would_succeed() {
    run(async {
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
    });
}

#[test]
fn a_read_that_ends_the_app_just_before_a_restart_point_is_skipped() {
    run(async {
        let settings = json!({"directory": {"restartEvery": 10}});
        let counter = Counter::of(Counter::launch("Directory").with(settings)).await;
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
    });
}

#[test]
fn a_rebuilt_replica_omits_a_write_that_the_others_have_skipped() {
    run(async {
        let mut counter = Counter::start("Memory").await;
        counter.service.faults.add("scarce");
        assert_eq!(counter.write("/heavy").await, 502);
        // The response comes before the last attempt.
        for replica in counter.service.replicas() {
            let file = counter.service.replica_directory(replica);
            let skipped = async || file.join("ledger/left-out").exists();
            until("it is skipped", skipped, |it| *it).await;
        }
        counter.service.faults.clear("scarce");
        assert_eq!(counter.write("/add").await, 200);
        counter.service.stop().await;
        fs::remove_file(counter.service.replica_directory(3).join("ledger/left-out")).unwrap();
        counter.service.start().await;
        counter.has(1).await;
    });
}

#[test]
fn a_replay_waits_for_a_corrupt_body_instead_of_skipping_its_write() {
    run(async {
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
    });
}
