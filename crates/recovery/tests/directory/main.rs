//! Every order of the steps of three correct members of a `Directory` service, beside a faulty one.
//!
//! Any member may crash after any step, any number of times. The faulty member may tell each step of
//! each member something else. Reports arrive at once, and all ledgers are equal; the simulator varies those.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod cases;
mod replica;
mod search;

use replica::{Replay, Scenario};

const CRASH_SAFE: Scenario = Scenario {
    is_crash_safe: true,
    replay: Replay::Differs,
    is_disk_full: false,
    writes: 1,
    has_pause: false,
    is_unaided: false,
};

fn explore(scenario: Scenario) -> search::Found {
    let found = search::explore(scenario);
    println!("{scenario:?}: {found:?}");
    found
}

#[test]
fn a_crash_safe_app_whose_replays_differ_loses_nothing() {
    let found = explore(CRASH_SAFE);
    assert!(found.adoptions > 0 && found.stopped_apps > 0, "{found:?}");
}

#[test]
fn an_app_that_saves_at_sigterm_loses_only_what_a_crash_takes() {
    let found = explore(Scenario {
        is_crash_safe: false,
        ..CRASH_SAFE
    });
    assert!(found.adoptions > 0 && found.stopped_apps > 0, "{found:?}");
}

#[test]
fn a_replay_that_drops_a_write_without_a_trace_never_serves() {
    let found = explore(Scenario {
        replay: Replay::Drops,
        writes: 2,
        ..CRASH_SAFE
    });
    assert!(found.adoptions > 0, "{found:?}");
}

#[test]
fn files_that_cannot_be_copied_survive_on_some_member() {
    let found = explore(Scenario {
        is_disk_full: true,
        ..CRASH_SAFE
    });
    assert!(found.adoptions > 0, "{found:?}");
}

#[test]
fn an_app_whose_replays_are_faithful_needs_no_administrator() {
    let found = explore(Scenario {
        replay: Replay::Faithful,
        writes: 2,
        ..CRASH_SAFE
    });
    assert_eq!((found.adoptions, found.stopped_apps), (0, 0));
}

#[test]
fn a_pause_that_ends_at_any_step_loses_nothing() {
    let found = explore(Scenario {
        has_pause: true,
        ..CRASH_SAFE
    });
    assert!(found.choices > 0, "{found:?}");
}

#[test]
fn members_that_adopt_their_files_by_themselves_lose_nothing() {
    for is_crash_safe in [true, false] {
        let found = explore(Scenario {
            is_crash_safe,
            is_unaided: true,
            ..CRASH_SAFE
        });
        assert!(found.unaided > 0 || !is_crash_safe, "{found:?}");
    }
}
