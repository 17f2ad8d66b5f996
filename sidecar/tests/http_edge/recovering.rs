//! Apps that crash, and what is known of their state afterwards.

use byzantine_base::config::StateKind;
use byzantine_consensus::Sequence;

use crate::app::{Bench, Shared, until_stalled};

#[tokio::test]
async fn a_new_instance_in_memory_is_rebuilt_by_replay() {
    let (mut bench, first) = (Bench::new(StateKind::Memory), Shared::default());
    let app = bench.start_app(&first).await;
    assert_eq!(
        bench.run(&["POST /a", "GET /b", "POST /c"]).await,
        ["200 1", "200 1", "200 2"]
    );
    app.kill().await;
    let second = Shared::default();
    let _app = bench.start_app(&second).await;
    assert_eq!(bench.run(&["POST /d"]).await, ["200 3"]);
    assert_eq!(second.lock().unwrap().ordinals, [1, 2, 3, 4]);
}

#[tokio::test]
async fn an_idle_new_instance_is_rebuilt_before_it_is_needed() {
    let (mut bench, first) = (Bench::new(StateKind::Memory), Shared::default());
    let app = bench.start_app(&first).await;
    bench.run(&["POST /a"]).await;
    app.kill().await;
    bench.until(|health| !health.healthy).await;
    let second = Shared::default();
    let _app = bench.start_app(&second).await;
    bench.until(|health| health.healthy).await;
    assert_eq!(second.lock().unwrap().ordinals, [1]);
}

#[tokio::test]
async fn a_call_lost_in_a_crash_runs_on_the_next_instance() {
    let (mut bench, first) = (Bench::new(StateKind::Memory), Shared::default());
    let app = bench.start_app(&first).await;
    bench.run(&["POST /a"]).await;
    first.lock().unwrap().stall_at = Some(2);
    let execution = bench.batch(&["POST /b", "POST /c"]);
    bench.send(execution).await;
    until_stalled(&first).await;
    app.kill().await;
    let second = Shared::default();
    let _app = bench.start_app(&second).await;
    assert_eq!(bench.outcomes().await, ["200 2", "200 3"]);
    assert_eq!(second.lock().unwrap().ordinals, [1, 2, 3]);
}

/// Before adoption: in version 1, a dropped connection counts as a crash.
#[tokio::test]
async fn a_response_lost_without_a_new_instance_invalidates_the_app() {
    let (bench, first) = (Bench::new(StateKind::Memory), Shared::default());
    let mut bench = bench.of_version(byzantine_base::config::Behavior::V1);
    first.lock().unwrap().break_after = Some(2);
    let app = bench.start_app(&first).await;
    assert_eq!(
        bench.run(&["POST /a", "POST /b", "POST /c"]).await,
        ["200 1", "lost", "lost"]
    );
    bench
        .until(|health| health.diverged.is_some() && health.detail.contains("Restart the app"))
        .await;
    assert_eq!(bench.run(&["GET /d"]).await, ["lost"]);
    app.kill().await;
    let second = Shared::default();
    let _app = bench.start_app(&second).await;
    bench.until(|health| health.healthy).await;
    assert_eq!(bench.run(&["POST /e"]).await, ["200 4"]);
    assert_eq!(second.lock().unwrap().ordinals, [1, 2, 3, 4, 5]);
}

#[tokio::test]
async fn a_dropped_connection_gets_a_502_and_the_app_goes_on() {
    let (mut bench, state) = (Bench::new(StateKind::Memory), Shared::default());
    state.lock().unwrap().break_after = Some(2);
    let _app = bench.start_app(&state).await;
    let outcomes = bench.run(&["POST /a", "POST /b", "POST /c"]).await;
    let statuses: Vec<_> = outcomes.iter().map(|it| &it[..3]).collect();
    assert_eq!(statuses, ["200", "502", "200"]);
    assert_eq!(state.lock().unwrap().ordinals, [1, 2, 3]);
    assert_eq!(bench.health.borrow().diverged, None);
}

#[tokio::test]
async fn an_idle_instance_is_used_again_after_the_sidecar_restarted() {
    let (mut bench, state) = (Bench::new(StateKind::Memory), Shared::default());
    let _app = bench.start_app(&state).await;
    for count in 1..=3 {
        assert_eq!(bench.run(&["POST /a"]).await, [format!("200 {count}")]);
        bench.restart_executor();
        bench.until(|health| health.healthy).await;
    }
    assert_eq!(state.lock().unwrap().ordinals, [1, 2, 3]);
}

#[tokio::test]
async fn an_outvoted_instance_is_not_used_again_after_the_sidecar_restarted() {
    let (mut bench, state) = (Bench::new(StateKind::Memory), Shared::default());
    let _app = bench.start_app(&state).await;
    bench.run(&["POST /a"]).await;
    bench.diverged.send(Some(Sequence(1))).unwrap();
    bench.until(|health| health.diverged.is_some()).await;
    bench.restart_executor();
    bench.until(|health| health.diverged.is_some()).await;
    assert_eq!(bench.run(&["POST /b"]).await, ["lost"]);
}

#[tokio::test]
async fn an_instance_that_was_busy_when_the_sidecar_restarted_is_not_used_again() {
    let (mut bench, first) = (Bench::new(StateKind::Memory), Shared::default());
    let app = bench.start_app(&first).await;
    bench.run(&["GET /"]).await;
    first.lock().unwrap().stall_at = Some(2);
    let stalling = bench.batch(&["POST /a"]);
    bench.send(stalling).await;
    until_stalled(&first).await;
    bench.restart_executor();
    bench.until(|health| health.diverged.is_some()).await;
    assert_eq!(bench.run(&["POST /b"]).await, ["lost"]);
    app.kill().await;
    let second = Shared::default();
    let _app = bench.start_app(&second).await;
    bench.until(|health| health.healthy).await;
    assert_eq!(bench.run(&["POST /c"]).await, ["200 3"]);
}

#[tokio::test]
async fn divergence_invalidates_an_instance() {
    let (mut bench, first) = (Bench::new(StateKind::Memory), Shared::default());
    let app = bench.start_app(&first).await;
    bench.run(&["POST /a"]).await;
    bench.diverged.send(Some(Sequence(1))).unwrap();
    bench.until(|health| health.diverged.is_some()).await;
    assert_eq!(bench.run(&["POST /b"]).await, ["lost"]);
    app.kill().await;
    let _app = bench.start_app(&Shared::default()).await;
    bench.until(|health| health.healthy).await;
    assert_eq!(bench.run(&["POST /c"]).await, ["200 3"]);
}

#[tokio::test]
async fn a_durable_app_is_resumed_exactly_where_it_is() {
    let (mut bench, disk) = (Bench::new(StateKind::Durable), Shared::default());
    disk.lock().unwrap().break_after = Some(2);
    let app = bench.start_app(&disk).await;
    // The second was executed, but its response lost: sent again, it is answered from the disk.
    assert_eq!(bench.run(&["POST /a", "POST /b"]).await, ["200 1", "200 2"]);
    disk.lock().unwrap().break_before = Some(3);
    assert_eq!(bench.run(&["POST /c"]).await, ["200 3"]);
    app.kill().await;
    let app = bench.start_app(&disk).await;
    assert_eq!(bench.run(&["POST /d"]).await, ["200 4"]);
    assert_eq!(disk.lock().unwrap().ordinals, [1, 2, 3, 4]);
    // With an empty disk everything is replayed.
    app.kill().await;
    let empty = Shared::default();
    let _app = bench.start_app(&empty).await;
    assert_eq!(bench.run(&["POST /e"]).await, ["200 5"]);
    assert_eq!(empty.lock().unwrap().ordinals, [1, 2, 3, 4, 5]);
}

#[tokio::test]
async fn diverged_durable_data_is_not_used_again_after_the_sidecar_restarted() {
    let mut bench = Bench::new(StateKind::Durable);
    let app = bench.start_app(&Shared::default()).await;
    bench.run(&["POST /a"]).await;
    bench.diverged.send(Some(Sequence(1))).unwrap();
    bench.until(|health| health.diverged.is_some()).await;
    bench.restart_executor();
    assert_eq!(bench.run(&["POST /b"]).await, ["lost"]);
    app.kill().await;
    let _app = bench.start_app(&Shared::default()).await;
    bench.until(|health| health.healthy).await;
    bench.restart_executor();
    assert_eq!(bench.run(&["POST /c"]).await, ["200 3"]);
}

#[tokio::test]
async fn durable_data_that_is_outvoted_during_a_call_is_not_used_after_a_kill() {
    let (mut bench, disk) = (Bench::new(StateKind::Durable), Shared::default());
    let app = bench.start_app(&disk).await;
    bench.run(&["POST /a"]).await;
    disk.lock().unwrap().stall_at = Some(2);
    let stalling = bench.batch(&["POST /b"]);
    bench.send(stalling).await;
    until_stalled(&disk).await;
    bench.diverged.send(Some(Sequence(1))).unwrap();
    tokio::task::yield_now().await;
    bench.restart_executor();
    disk.lock().unwrap().stall_at = None;
    disk.lock().unwrap().stalled = false;
    assert_eq!(bench.run(&["POST /c"]).await, ["lost"]);
    assert_eq!(disk.lock().unwrap().ordinals, [1]);
    app.kill().await;
    let _app = bench.start_app(&Shared::default()).await;
    bench.until(|health| health.healthy).await;
    assert_eq!(bench.run(&["POST /d"]).await, ["200 4"]);
}

#[tokio::test]
async fn a_durable_app_survives_a_restart_of_the_sidecar() {
    let (mut bench, disk) = (Bench::new(StateKind::Durable), Shared::default());
    let _app = bench.start_app(&disk).await;
    bench.run(&["POST /a", "POST /b"]).await;
    bench.restart_executor();
    assert_eq!(bench.run(&["POST /c"]).await, ["200 3"]);
    assert_eq!(disk.lock().unwrap().ordinals, [1, 2, 3]);
}

#[tokio::test]
async fn calls_that_a_durable_app_is_ahead_of_are_lost_and_a_foreign_app_refused() {
    let (mut bench, disk) = (Bench::new(StateKind::Durable), Shared::default());
    let _app = bench.start_app(&disk).await;
    let again = bench.batch(&["POST /a", "POST /b"]);
    bench.send(again.clone()).await;
    bench.outcomes().await;
    // A killed sidecar finds the outcomes it had noted.
    bench.restart_executor();
    bench.send(again.clone()).await;
    assert_eq!(bench.outcomes().await, ["200 1", "200 2"]);
    // Without them only the last can be asked for again.
    bench.forget_outcomes();
    bench.restart_executor();
    bench.send(again).await;
    assert_eq!(bench.outcomes().await, ["lost", "200 2"]);
    let (mut other, foreign) = (Bench::new(StateKind::Durable), Shared::default());
    let mut far = other.batch(&["POST /a"]);
    let byzantine_consensus::Judgement::Call(ordinal) = &mut far.items[0].judgement else {
        panic!("the batch has a call");
    };
    *ordinal = 1_000_000;
    let _app = other.start_app(&foreign).await;
    other.send(far).await;
    other.outcomes().await;
    assert_eq!(other.run(&["POST /b"]).await, ["lost"]);
    other
        .until(|health| health.detail.contains("another service"))
        .await;
}

#[tokio::test]
async fn recorded_batches_are_not_reported_again() {
    let (mut bench, state) = (Bench::new(StateKind::Memory), Shared::default());
    let _app = bench.start_app(&state).await;
    let mut recorded = bench.batch(&["POST /a"]);
    recorded.recorded = Some(Vec::new());
    bench.send(recorded).await;
    assert_eq!(bench.run(&["POST /b"]).await, ["200 2"]);
    assert_eq!(state.lock().unwrap().ordinals, [1, 2]);
}

#[tokio::test]
async fn a_slow_call_costs_its_own_answer_only() {
    for kind in [StateKind::Memory, StateKind::Durable, StateKind::None] {
        let (mut bench, state) = (Bench::new(kind).impatient(), Shared::default());
        let _app = bench.start_app(&state).await;
        let outcomes = bench.run(&["POST /a", "POST /slow", "POST /b"]).await;
        assert_eq!(
            (&*outcomes[0], &*outcomes[1]),
            ("200 1", "lost"),
            "{kind:?}"
        );
        // Without state nobody needs to wait for it, nor is it waited for.
        let after = if kind == StateKind::None {
            "200 2"
        } else {
            "200 3"
        };
        assert_eq!(outcomes[2], after, "{kind:?}");
        assert_eq!(bench.health.borrow().diverged, None);
    }
}

#[tokio::test]
async fn a_slow_call_is_waited_for_in_a_replay() {
    let (mut bench, first) = (Bench::new(StateKind::Memory).impatient(), Shared::default());
    let app = bench.start_app(&first).await;
    assert_eq!(bench.run(&["POST /slow"]).await, ["lost"]);
    app.kill().await;
    let second = Shared::default();
    let _app = bench.start_app(&second).await;
    assert_eq!(bench.run(&["POST /a"]).await, ["200 2"]);
    assert_eq!(second.lock().unwrap().ordinals, [1, 2]);
}

#[tokio::test]
async fn a_call_without_an_answer_is_left_out_for_good() {
    let (mut bench, first) = (Bench::new(StateKind::Memory).impatient(), Shared::default());
    let app = bench.start_app(&first).await;
    assert_eq!(bench.run(&["POST /hang"]).await, ["lost"]);
    bench.until(|health| health.diverged.is_some()).await;
    app.kill().await;
    let app = bench.start_app(&Shared::default()).await;
    assert_eq!(bench.run(&["POST /a"]).await, ["200 1"]);
    // The next process of the sidecar knows it too, and does not wait for it again.
    app.kill().await;
    bench.restart_executor();
    let last = Shared::default();
    let _app = bench.start_app(&last).await;
    assert_eq!(bench.run(&["POST /b"]).await, ["200 2"]);
    assert_eq!(last.lock().unwrap().hangs, 0);
}

#[tokio::test]
async fn a_stream_without_an_end_is_left_behind() {
    let (mut bench, state) = (Bench::new(StateKind::Memory).impatient(), Shared::default());
    let app = bench.start_app(&state).await;
    assert_eq!(bench.run(&["GET /hang"]).await, ["lost"]);
    tokio::time::sleep(crate::app::LATE_TIMEOUT).await;
    assert_eq!(bench.run(&["POST /a"]).await, ["200 1"]);
    app.kill().await;
    let _app = bench.start_app(&Shared::default()).await;
    assert_eq!(bench.run(&["POST /b"]).await, ["200 2"]);
}

/// Before adoption: in version 1, a dropped connection counts as a crash.
#[tokio::test]
async fn a_call_that_breaks_the_app_costs_two_starts_of_it() {
    let (bench, first) = (Bench::new(StateKind::Memory), Shared::default());
    let mut bench = bench.of_version(byzantine_base::config::Behavior::V1);
    let app = bench.start_app(&first).await;
    assert_eq!(bench.run(&["POST /break"]).await, ["lost"]);
    app.kill().await;
    // The replay meets it once more, and leaves it out from then on.
    let app = bench.start_app(&Shared::default()).await;
    assert_eq!(bench.run(&["POST /a"]).await, ["lost"]);
    app.kill().await;
    let _app = bench.start_app(&Shared::default()).await;
    assert_eq!(bench.run(&["POST /b"]).await, ["200 2"]);
}

#[tokio::test]
async fn responses_before_a_crash_in_the_same_pass_are_kept() {
    let (mut bench, first) = (Bench::new(StateKind::Memory), Shared::default());
    first.lock().unwrap().stall_at = Some(3);
    let app = bench.start_app(&first).await;
    let execution = bench.batch(&["POST /a", "POST /b", "POST /c", "POST /d"]);
    bench.send(execution).await;
    until_stalled(&first).await;
    app.kill().await;
    let second = Shared::default();
    let _app = bench.start_app(&second).await;
    assert_eq!(bench.outcomes().await, ["200 1", "200 2", "200 3", "200 4"]);
    assert_eq!(second.lock().unwrap().ordinals, [1, 2, 3, 4]);
}

/// An app that is rebuilt responds again. The others must not get a call twice, so their responses
/// must have been noted.
#[tokio::test]
async fn a_sidecar_that_dies_within_a_batch_loses_no_response() {
    for kind in [StateKind::Memory, StateKind::Durable, StateKind::None] {
        let (mut bench, mut state) = (Bench::new(kind), Shared::default());
        state.lock().unwrap().stall_at = Some(3);
        let app = bench.start_app(&state).await;
        let execution = bench.batch(&["POST /a", "POST /b", "POST /c", "POST /d"]);
        bench.send(execution.clone()).await;
        until_stalled(&state).await;
        bench.stop_executor().await;
        app.kill().await;
        if kind == StateKind::Memory {
            state = Shared::default();
        }
        state.lock().unwrap().stall_at = None;
        state.lock().unwrap().stalled = false;
        let _app = bench.start_app(&state).await;
        bench.resume_with(execution).await;
        let outcomes = bench.outcomes().await;
        assert_eq!(outcomes, ["200 1", "200 2", "200 3", "200 4"], "{kind:?}");
        assert_eq!(state.lock().unwrap().ordinals, [1, 2, 3, 4], "{kind:?}");
    }
}

#[tokio::test]
async fn a_full_disk_gets_no_snapshot_of_an_app_that_was_left_behind() {
    for kind in [StateKind::Memory, StateKind::Durable] {
        let (mut bench, state) = (Bench::catching_up(kind).impatient(), Shared::default());
        let _app = bench.start_app(&state).await;
        assert_eq!(bench.run(&["POST /slow"]).await, ["lost"]);
        // If the slow write has already ended, the app gets these at once.
        bench.run(&["POST /a", "POST /b"]).await;
        bench.measure_full_disk();
        assert_eq!(bench.first_snapshot().await, (2, 3));
        assert_eq!(state.lock().unwrap().ordinals, [1, 2, 3]);
    }
}
