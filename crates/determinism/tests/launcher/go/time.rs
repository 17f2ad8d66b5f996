//! How Go programs compare times and wait, from behavior version 6 on.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::time::{Duration, Instant};

use byzantine_determinism::Behavior;
use byzantine_test_support::PATIENCE;

use super::APPS;
use crate::replica::{Process, Replica, in_parallel, numbers};
use crate::support::{IS_ARM64, launched, served};

fn start(program: &Path, behavior: Behavior) -> (Replica, Process) {
    let replica = Replica::new(served(behavior));
    let app = Process::start(&mut launched(&replica, program));
    (replica, app)
}

/// For the builds of other tests.
pub(super) fn check_all(program: &Path) {
    let checks = [
        check_comparisons,
        check_timeouts,
        check_server,
        check_handler,
        check_loops,
        check_callbacks,
    ];
    in_parallel(&checks, |check| check(program));
}

/// A login lasts a minute, and requests are 100.001 s apart.
fn compare_after_login(program: &Path, behavior: Behavior) -> String {
    let (mut replica, mut app) = start(program, behavior);
    replica.request(&mut app, "log in");
    replica.request(&mut app, "compare")
}

fn check_comparisons(program: &Path) {
    let compared = compare_after_login(program, Behavior::LATEST);
    assert_eq!(compared, "true 1m40.001s -40.001s 1m40.001s");
}

/// Old data: a replay needs what the earlier library did.
#[test]
#[ignore = "needs Go; `cargo xtask ci` runs it"]
fn a_login_expires_by_the_agreed_clock_from_behavior_6_on() {
    for program in APPS.iter() {
        check_comparisons(program);
        if !IS_ARM64 {
            let earlier = compare_after_login(program, Behavior::V3);
            assert!(earlier.starts_with("false "), "{earlier}");
        }
    }
}

/// The agreed time is years ago, as in a replay.
fn check_timeouts(program: &Path) {
    let (mut replica, mut app) = start(program, Behavior::LATEST);
    let began = Instant::now();
    let error = replica.request(&mut app, "expire");
    assert_eq!(error, "context deadline exceeded");
    assert!(began.elapsed() >= Duration::from_millis(5 * 20));
    let slept = numbers(&replica.request(&mut app, "sleep"));
    assert_eq!(slept, [0, replica.time()]);
    assert_eq!(replica.page().drift().unwrap(), None);
}

#[test]
#[ignore = "needs Go; `cargo xtask ci` runs it"]
fn timers_deadlines_and_contexts_expire_while_the_clock_stands() {
    for program in APPS.iter() {
        check_timeouts(program);
        let (mut replica, mut app) = start(program, Behavior::LATEST);
        assert_eq!(replica.request(&mut app, "stress"), "done");
    }
}

/// The server computes its read deadline before the head, at which the clock jumps past it.
fn check_server(program: &Path) {
    let (mut replica, mut app) = start(program, Behavior::LATEST);
    let mut client = TcpStream::connect(app.ask("serve")).unwrap();
    client.set_read_timeout(Some(PATIENCE)).unwrap();
    assert_eq!(app.line(), "reading");
    let time = replica.announce();
    let head = "POST / HTTP/1.1\r\nhost: a\r\nbyzantine-time: 1\r\ncontent-length: 4\r\n\r\n";
    client.write_all(head.as_bytes()).unwrap();
    assert_eq!(app.line(), "handling");
    client.write_all(b"body").unwrap();
    // The idle timeout closes the connection.
    let mut response = String::new();
    client.read_to_string(&mut response).unwrap();
    let expected = format!("body <nil> {time}");
    assert!(response.ends_with(&expected), "{response}");
}

#[test]
#[ignore = "needs Go; `cargo xtask ci` runs it"]
fn a_server_keeps_its_timeouts_when_the_clock_jumps() {
    for program in APPS.iter() {
        check_server(program);
    }
}

fn draws_as_the_reader(program: &Path, behavior: Behavior) -> bool {
    let [reader, parser] = ["token", "token in a connection"].map(|command| {
        let (mut replica, mut app) = start(program, behavior);
        replica.request(&mut app, command)
    });
    reader == parser
}

fn check_handler(program: &Path) {
    assert!(draws_as_the_reader(program, Behavior::LATEST));
}

/// Old data: a replay needs what the earlier library did.
#[test]
#[ignore = "needs Go; `cargo xtask ci` runs it"]
fn the_goroutine_that_parses_the_head_is_the_handler_from_behavior_6_on() {
    for program in APPS.iter() {
        check_handler(program);
        if !IS_ARM64 {
            assert!(!draws_as_the_reader(program, Behavior::V3));
        }
    }
}

fn check_loops(program: &Path) {
    let loops = [
        ("with sleeps", 2000),
        ("with no sleeps", 2000),
        ("with timers", 2000),
        ("with one timer", 2000),
        ("with contexts", 2000),
        ("with deadlines", 2000),
        ("with a ticker", 2000),
        ("with nothing", 50),
    ];
    in_parallel(&loops, |(how, passed)| {
        let (mut replica, mut app) = start(program, Behavior::LATEST);
        let said = replica.request(&mut app, &format!("poll {how}"));
        assert_eq!(numbers(&said), [*passed], "{how}");
        assert!(replica.page().drift().unwrap().is_some(), "{how}");
        let next = numbers(&replica.request(&mut app, "time"));
        assert_eq!(next, [replica.time()], "{how}");
    });
}

#[test]
#[ignore = "needs Go; `cargo xtask ci` runs it"]
fn a_loop_that_waits_for_the_clock_ends_at_an_agreed_time() {
    in_parallel(&APPS, |program| check_loops(program));
}

#[test]
#[ignore = "needs Go; `cargo xtask ci` runs it"]
fn the_waits_of_a_rate_limiter_stop_growing() {
    for program in APPS.iter() {
        let (mut replica, mut app) = start(program, Behavior::LATEST);
        let waited = numbers(&replica.request(&mut app, "pace"));
        assert!((99..300).contains(&waited[0]), "{waited:?}");
        assert!(replica.page().drift().unwrap().is_some());
    }
}

fn check_callbacks(program: &Path) {
    in_parallel(&["new timers", "one timer"], |how| {
        let (mut replica, mut app) = start(program, Behavior::LATEST);
        let passed = replica.request(&mut app, &format!("rearm with {how}"));
        assert_eq!(passed, "2000 0", "{how}");
    });
}

#[test]
#[ignore = "needs Go; `cargo xtask ci` runs it"]
fn a_callback_that_sets_its_timer_again_reaches_its_deadline() {
    in_parallel(&APPS, |program| check_callbacks(program));
}

#[test]
#[ignore = "needs Go; `cargo xtask ci` runs it"]
fn ticks_carry_the_time_of_their_receiver() {
    in_parallel(&APPS, |program| {
        let (mut replica, mut app) = start(program, Behavior::LATEST);
        assert_eq!(replica.request(&mut app, "poll the ticks"), "2000");
    });
}

#[test]
#[ignore = "needs Go; `cargo xtask ci` runs it"]
fn a_background_loop_does_not_move_the_clock_of_the_handler() {
    in_parallel(&APPS, |program| {
        let (mut replica, mut app) = start(program, Behavior::LATEST);
        let passed = replica.request(&mut app, "poll in the background");
        assert_eq!(passed, "2000 0");
        assert_eq!(replica.page().drift().unwrap(), None);
    });
}

#[test]
#[ignore = "needs Go; `cargo xtask ci` runs it"]
fn a_loop_that_computes_until_a_time_ends_and_is_named() {
    for program in APPS.iter() {
        let mut replica = Replica::new(Behavior::LATEST);
        replica.set_timeout(Behavior::LATEST, Duration::from_secs(4));
        let mut app = Process::start(&mut launched(&replica, program));
        let passed = numbers(&replica.request(&mut app, "poll with work"));
        assert!(passed[0] >= 1000, "{passed:?}");
        let cause = replica.page().drift().unwrap().unwrap().to_string();
        assert!(cause.contains("reading the clock"), "{cause}");
    }
}

#[test]
#[ignore = "needs Go; `cargo xtask ci` runs it"]
fn the_clock_of_background_work_runs_while_the_app_is_idle() {
    in_parallel(&APPS, |program| {
        let (mut replica, mut app) = start(program, Behavior::LATEST);
        assert_eq!(replica.request(&mut app, "watch"), "watching");
        replica.page().finish().unwrap();
        assert!(numbers(&app.line())[0] >= 2);
        let next = numbers(&replica.request(&mut app, "time"));
        assert_eq!(next, [replica.time()]);
    });
}
