//! A write that crashes one replica's app twice, while the other apps execute it.

use byzantine_base::config::{ReplayCheck, StateKind};
use byzantine_consensus::Sequence;
use byzantine_submission::Diverged;

use crate::app::{Bench, Process, Shared, until_stalled};

/// A replica whose app has executed the write.
async fn peer() -> Bench {
    let mut bench = Bench::checking(StateKind::Memory, ReplayCheck::Strict);
    let _app = bench.start_app(&Shared::default()).await;
    assert_eq!(bench.run(&["POST /a"]).await, ["200 1"]);
    bench
}

/// A replica that has given the write up before it was certified.
async fn after_two_crashes(replay: ReplayCheck) -> Bench {
    let mut bench = Bench::checking(StateKind::Memory, replay);
    let mut write = Some(bench.batch(&["POST /a"]));
    for _ in 0..2 {
        let state = Shared::default();
        state.lock().unwrap().stall_at = Some(1);
        let app = bench.start_app(&state).await;
        if let Some(write) = write.take() {
            bench.send(write).await;
        }
        until_stalled(&state).await;
        app.kill().await;
    }
    let app = bench.start_app(&Shared::default()).await;
    assert_eq!(bench.uncertified_outcomes().await, ["lost"]);
    assert_eq!(bench.run_uncertified(&["GET /b"]).await, ["200 0"]);
    app.kill().await;
    bench
}

async fn start_without_the_write(bench: &mut Bench) -> Process {
    let app = bench.start_app(&Shared::default()).await;
    assert_eq!(bench.run_uncertified(&["GET /c"]).await, ["200 0"]);
    app
}

#[tokio::test]
async fn an_app_without_a_write_that_is_then_certified_is_rebuilt() {
    for (replay, restarts) in [(ReplayCheck::Strict, false), (ReplayCheck::Report, true)] {
        let mut bench = after_two_crashes(replay).await;
        let app = start_without_the_write(&mut bench).await;
        if restarts {
            tokio::time::sleep(crate::app::TIMEOUT).await;
            bench.restart_executor();
        }
        bench.certify_first_like(&peer().await);
        assert_eq!(bench.run(&["POST /d"]).await, ["lost"]);
        assert_eq!(bench.health.borrow().diverged, Some(Diverged::Memory));
        app.kill().await;
        let _app = bench.start_app(&Shared::default()).await;
        assert_eq!(bench.run(&["POST /e"]).await, ["200 3"]);
    }
}

#[tokio::test]
async fn a_divergence_of_an_earlier_instance_does_not_excuse_the_missing_write() {
    let mut bench = after_two_crashes(ReplayCheck::Strict).await;
    let _app = start_without_the_write(&mut bench).await;
    bench.diverged.send_replace(Some(Sequence(1)));
    assert_eq!(bench.run_uncertified(&["GET /d"]).await, ["200 0"]);
    bench.certify_first_like(&peer().await);
    assert_eq!(bench.run(&["POST /e"]).await, ["lost"]);
}

/// Before adoption: in version 1, a dropped connection counts as a crash.
#[tokio::test]
async fn durable_data_without_a_write_that_is_then_certified_is_not_used() {
    let bench = Bench::checking(StateKind::Durable, ReplayCheck::Strict);
    let mut bench = bench.of_version(byzantine_base::config::Behavior::V1);
    let state = Shared::default();
    let _app = bench.start_app(&state).await;
    let outcomes = bench.run_uncertified(&["POST /break", "POST /b"]).await;
    assert_eq!(outcomes, ["lost", "200 1"]);
    bench.certify_first_like(&peer().await);
    assert_eq!(bench.run(&["POST /c"]).await, ["lost"]);
    assert_eq!(bench.health.borrow().diverged, Some(Diverged::Data));
    assert_eq!(state.lock().unwrap().ordinals, [2]);
}

#[tokio::test]
async fn an_acknowledged_write_that_is_given_up_is_reported() {
    let mut bench = after_two_crashes(ReplayCheck::Report).await;
    bench.certify_first_like(&peer().await);
    // Now that it is acknowledged, the write is tried again, and keeps crashing the app.
    let _app = loop {
        let state = Shared::default();
        state.lock().unwrap().stall_at = Some(1);
        let app = bench.start_app(&state).await;
        tokio::select! {
            () = until_stalled(&state) => app.kill().await,
            () = bench.until(|it| it.replay_differences.is_some()) => break app,
        }
    };
    assert_eq!(bench.run_uncertified(&["GET /c"]).await, ["200 0"]);
    let reported = bench.health.borrow().replay_differences.clone().unwrap();
    assert!(reported.first.contains("POST /a (request 1.0) was skipped"));
}
