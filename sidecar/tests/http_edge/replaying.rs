//! Replayed responses are compared with the certified ones.

use byzantine_base::config::{ReplayCheck, StateKind};
use byzantine_base::telemetry::status::ReplayProgress;

use crate::app::{Bench, Shared};

/// An app that starts with something left over from an earlier run.
fn with_old_data() -> Shared {
    let state = Shared::default();
    state.lock().unwrap().count = 7;
    state
}

async fn after(calls: &[&str], kind: StateKind, replay: ReplayCheck) -> Bench {
    let mut bench = Bench::checking(kind, replay);
    let app = bench.start_app(&Shared::default()).await;
    bench.run(calls).await;
    app.kill().await;
    bench.until(|health| !health.healthy).await;
    bench
}

#[tokio::test]
async fn a_write_with_another_response_stops_the_replay_until_the_app_is_corrected() {
    let calls = ["GET /a", "POST /b?token=secret", "POST /c"];
    let mut bench = after(&calls, StateKind::Memory, ReplayCheck::Strict).await;
    let wrong = with_old_data();
    let app = bench.start_app(&wrong).await;
    bench.until(|health| health.replay_mismatch).await;
    let health = bench.health.borrow().clone();
    assert!(
        health.detail.contains("POST /b (request 1.1) differs"),
        "{health:?}"
    );
    assert!(health.detail.contains("--replay report") && !health.detail.contains("secret"));
    assert_eq!((health.healthy, health.diverged), (false, None));
    assert_eq!(bench.run(&["POST /d"]).await, ["lost"]);
    assert_eq!(wrong.lock().unwrap().ordinals, [1, 2]);

    app.kill().await;
    let _app = bench.start_app(&Shared::default()).await;
    bench.until(|health| health.healthy).await;
    assert_eq!(bench.health.borrow().replay_differences, None);
    assert_eq!(bench.run(&["POST /e"]).await, ["200 4"]);
}

#[tokio::test]
async fn reads_are_only_reported_and_so_are_writes_where_that_was_chosen() {
    for (calls, replay) in [
        (["GET /a", "PROPFIND /b"], ReplayCheck::Strict),
        (["POST /a", "POST /b"], ReplayCheck::Report),
    ] {
        let mut bench = after(&calls, StateKind::Memory, replay).await;
        let _app = bench.start_app(&with_old_data()).await;
        bench.until(|health| health.healthy).await;
        let reported = bench.health.borrow().replay_differences.clone().unwrap();
        assert_eq!(reported.count, 2);
        assert!(reported.first.contains(calls[0]), "{}", reported.first);
    }
}

#[tokio::test]
async fn the_advised_read_path_gets_a_replay_past_its_difference() {
    for kind in [StateKind::Memory, StateKind::Durable] {
        let mut bench = after(&["POST /search?q=a"], kind, ReplayCheck::Strict).await;
        let wrong = with_old_data();
        let app = bench.start_app(&wrong).await;
        bench.until(|health| health.replay_mismatch).await;
        let detail = bench.health.borrow().detail.clone();
        assert!(detail.contains("`--read-path '/search'`"), "{detail}");
        app.kill().await;

        bench.declare_read("/search");
        let is_durable = kind == StateKind::Durable;
        let state = if is_durable { wrong } else { with_old_data() };
        let _app = bench.start_app(&state).await;
        bench.until(|health| health.healthy).await;
        assert_eq!(state.lock().unwrap().ordinals, [1]);
    }
}

#[tokio::test]
async fn a_write_that_is_declared_to_read_is_still_replayed_and_its_difference_reported() {
    let calls = ["POST /add", "POST /add"];
    let mut bench = after(&calls, StateKind::Memory, ReplayCheck::Strict).await;
    bench.declare_read("/add");
    let _app = bench.start_app(&with_old_data()).await;
    bench.until(|health| health.healthy).await;
    let reported = bench.health.borrow().replay_differences.clone().unwrap();
    assert_eq!(reported.count, 2);
    assert!(
        reported.first.contains("this is a read path"),
        "{reported:?}"
    );
    assert_eq!(bench.run(&["POST /add"]).await, ["200 10"]);
}

#[tokio::test]
async fn a_read_path_excuses_no_new_error_and_no_other_method() {
    for call in ["POST /first", "PUT /add", "POST /a/b"] {
        let mut bench = after(&[call], StateKind::Memory, ReplayCheck::Strict).await;
        bench.declare_read("/*");
        let _app = bench.start_app(&with_old_data()).await;
        bench.until(|health| health.replay_mismatch).await;
    }
}

#[tokio::test]
async fn a_durable_app_does_not_get_past_a_mismatch_by_restarting() {
    let mut bench = after(&["POST /a"], StateKind::Durable, ReplayCheck::Strict).await;
    let wrong = with_old_data();
    let app = bench.start_app(&wrong).await;
    bench.until(|health| health.replay_mismatch).await;
    app.kill().await;
    bench.restart_executor();
    let app = bench.start_app(&wrong).await;
    bench.until(|health| health.replay_mismatch).await;
    app.kill().await;
    let _app = bench.start_app(&Shared::default()).await;
    bench.until(|health| health.healthy).await;
}

#[tokio::test]
async fn a_certified_write_that_the_app_no_longer_survives_is_a_mismatch() {
    let mut bench = after(&["POST /a"], StateKind::Memory, ReplayCheck::Strict).await;
    for _ in 0..3 {
        let fragile = Shared::default();
        fragile.lock().unwrap().break_before = Some(1);
        let app = bench.start_app(&fragile).await;
        bench
            .until(|_| fragile.lock().unwrap().break_before.is_none())
            .await;
        app.kill().await;
    }
    let _app = bench.start_app(&Shared::default()).await;
    bench.until(|health| health.replay_mismatch).await;
    assert!(bench.health.borrow().detail.contains("got no response"));
}

#[tokio::test]
async fn the_app_is_not_healthy_before_the_replay_has_finished() {
    let calls = ["POST /a", "POST /b", "POST /c"];
    let bench = after(&calls, StateKind::Memory, ReplayCheck::Strict).await;
    let mut bench = bench.impatient();
    let slow = Shared::default();
    slow.lock().unwrap().stall_at = Some(3);
    let _app = bench.start_app(&slow).await;
    let stalled = Some(ReplayProgress { done: 2, total: 3 });
    let unready_up_to_there = |health: &byzantine_submission::AppHealth| {
        assert!(!health.healthy);
        health.replay == stalled
    };
    bench.until(unready_up_to_there).await;
}

#[tokio::test]
async fn batches_from_the_journal_are_replayed_without_waiting_for_a_request() {
    let mut bench = Bench::new(StateKind::Memory);
    let (mut recorded, state) = (bench.batch(&["POST /a"]), Shared::default());
    recorded.recorded = Some(Vec::new());
    bench.send(recorded).await;
    let _app = bench.start_app(&state).await;
    bench.until(|health| health.healthy).await;
    assert_eq!(state.lock().unwrap().ordinals, [1]);
}
