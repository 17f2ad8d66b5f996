//! From behavior version 6 on, agreed timing hides the machine from every clock.

use std::process::Command;
use std::time::Duration;

use byzantine_determinism::{AGREED_TIMING, Behavior};
use byzantine_test_support::eventually;

use crate::libc::{Libc, source};
use crate::replica::{Process, Replica, in_parallel, numbers};

crate::on_each_libc!(
    every_clock_has_an_agreed_value,
    a_wait_takes_exactly_its_timeout,
);

fn timed(mut command: Command) -> Process {
    Process::start(command.env(AGREED_TIMING, "1"))
}

fn start(behavior: Behavior, libc: Libc) -> (Replica, Process) {
    let replica = Replica::new(behavior);
    let app = timed(replica.command(libc.app()));
    (replica, app)
}

/// Old data: a replay needs what the earlier library did.
fn every_clock_has_an_agreed_value(libc: Libc) {
    for (behavior, agree) in [(Behavior::V3, false), (Behavior::LATEST, true)] {
        let [fast, slow] = ["clocks 0", "clocks 100"].map(|command| {
            let (mut replica, mut app) = start(behavior, libc);
            let at_start = app.ask(command);
            let [first, second] = [(); 2].map(|()| replica.request(&mut app, command));
            assert_eq!(replica.drift(), "");
            [at_start, first, second].map(|it| numbers(&it))
        });
        assert_eq!(fast == slow, agree, "{behavior:?}: {fast:?} {slow:?}");
        // An expiry by the monotonic clock follows the times of the requests.
        let between = [fast[1][0] - fast[0][0], fast[2][0] - fast[1][0]];
        assert_eq!(between == [100_001; 2], agree, "{between:?}");
    }
}

fn a_wait_takes_exactly_its_timeout(libc: Libc) {
    let ways = [
        "usleep",
        "poll",
        "until",
        "condition",
        "futex",
        "alarm",
        "timerfd",
        "spin",
        "events",
    ];
    in_parallel(&ways, |how| {
        let (mut replica, mut app) = start(Behavior::LATEST, libc);
        let took = numbers(&replica.request(&mut app, &format!("measure {how} 200")));
        assert_eq!(took[0], 200, "{how}");
        assert!(took[1] >= 100, "{how} ended after {} ms", took[1]);
    });
    let (mut replica, mut app) = start(Behavior::LATEST, libc);
    let took = numbers(&replica.request(&mut app, "measure lock 200"));
    assert!(took[1] >= 199, "{took:?}");
}

#[test]
fn a_wait_that_the_library_does_not_see_ends_and_is_named() {
    let mut replica = Replica::new(Behavior::LATEST);
    replica.set_timeout(Behavior::LATEST, Duration::from_secs(1));
    let mut app = timed(replica.command(Libc::Host.app()));
    let took = numbers(&replica.request(&mut app, "measure unseen 200"));
    assert!(took[0] >= 200, "{took:?}");
    assert!(replica.drift().contains("half of its timeout"));
    replica.announce();
    assert_eq!(replica.drift(), "");
}

#[test]
fn the_clock_runs_after_a_response_and_is_set_for_the_next_request() {
    let (mut replica, mut app) = start(Behavior::LATEST, Libc::Host);
    let first = numbers(&replica.request(&mut app, "clocks 0"))[0];
    replica.page().finish().unwrap();
    eventually("a running clock", || {
        numbers(&app.ask("clocks 0"))[0] > first + 1000
    });
    assert_eq!(replica.drift(), "");
    let second = numbers(&replica.request(&mut app, "clocks 0"))[0];
    assert_eq!(second - first, 100_001);
}

#[test]
fn a_supervisor_sleeps_through_the_step_to_a_request() {
    let (mut replica, mut app) = start(Behavior::LATEST, Libc::Host);
    assert_eq!(app.ask("doze 1000"), "asleep");
    replica.announce();
    assert_eq!(app.line(), "1000");
}

/// `cargo xtask ci` selects these by the name of this module.
mod runtimes {
    use super::*;

    /// Old data: a replay needs what the earlier library did.
    #[test]
    #[ignore = "needs Python; `cargo xtask ci` runs it"]
    fn python_does_not_count_waits_for_its_lock() {
        for (behavior, agree) in [(Behavior::V3, false), (Behavior::LATEST, true)] {
            let [one, other] = [(); 2].map(|()| {
                let mut replica = Replica::new(behavior);
                let mut python = replica.command("python3");
                python.arg(source("app.py"));
                numbers(&replica.request(&mut timed(python), "durations"))
            });
            assert_eq!(one == other, agree, "{one:?} {other:?}");
            // Python rounds the timeout of its event loop up to a millisecond.
            assert!(
                !agree || (70..72).contains(&(one[0] / 1_000_000)),
                "{one:?}"
            );
        }
    }

    #[test]
    #[ignore = "needs Python; `cargo xtask ci` runs it"]
    fn a_divided_wait_takes_as_long_as_a_whole_one() {
        let mut replica = Replica::new(Behavior::LATEST);
        let mut python = replica.command("python3");
        python.arg(source("app.py"));
        let took = numbers(&replica.request(&mut timed(python), "sleeps"));
        assert_eq!(took, [500_000_000; 2]);
    }

    /// Node.js checks its clock against the value with which a thread began.
    #[test]
    #[ignore = "needs Node.js; `cargo xtask ci` runs it"]
    fn node_survives_a_request_that_is_older_than_a_worker() {
        let mut replica = Replica::new(Behavior::LATEST);
        let mut node = replica.command("node");
        node.arg(source("worker.mjs"));
        let mut app = timed(node);
        assert_eq!(replica.request(&mut app, "wait"), "waiting");
        replica.page().finish().unwrap();
        assert_eq!(app.ask("start"), "started");
        replica.announce_same_time();
        assert_eq!(app.ask("ask"), "answered");
    }

    #[test]
    #[ignore = "needs Valgrind; `cargo xtask ci` runs it"]
    fn a_program_sees_the_same_clocks_under_valgrind() {
        let commands = [
            "work often 100",
            "wait usleep 200",
            "clocks 50",
            "measure spin 10",
            "measure condition 50",
        ];
        let [native, slowed] = [false, true].map(|is_slowed| {
            let mut replica = Replica::new(Behavior::LATEST);
            let mut command = replica.command(if is_slowed { "valgrind" } else { "env" });
            command
                .args(is_slowed.then_some("-q"))
                .arg(Libc::Host.app());
            let mut app = timed(command);
            commands.map(|command| {
                let began = std::time::Instant::now();
                let mut seen = numbers(&replica.request(&mut app, command));
                println!("{command}: {seen:?} after {:?}", began.elapsed());
                // The others are real durations, or count the rounds of a loop.
                seen.truncate(if command.starts_with("clocks") { 10 } else { 1 });
                seen
            })
        });
        assert_eq!(native, slowed);
    }
}
