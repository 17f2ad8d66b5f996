//! With agreed timing, durations are equal, and a watcher tells when the app is idle.

use std::io::{ErrorKind, Read as _};
use std::os::unix::net::UnixStream;
use std::time::Duration;

use byzantine_determinism::{AGREED_TIMING, Behavior, idle_socket};
use byzantine_test_support::{PATIENCE, eventually};

use crate::libc::Libc;
use crate::replica::{Process, Replica, numbers};

crate::on_each_libc!(
    only_expired_waits_take_time,
    loops_on_the_clock_end,
    the_watcher_waits_for_threads_and_processes,
);

fn start(replica: &Replica, libc: Libc) -> Process {
    Process::start(replica.command(libc.app()).env(AGREED_TIMING, "1"))
}

/// Asks the watcher as a sidecar does.
fn idle_within(replica: &Replica, limit: Duration) -> std::io::Result<()> {
    let mut stream = UnixStream::connect(idle_socket(&replica.path("page")))?;
    stream.set_read_timeout(Some(limit))?;
    stream.read_exact(&mut [0])
}

fn only_expired_waits_take_time(libc: Libc) {
    let mut replica = Replica::new(Behavior::LATEST);
    let mut app = start(&replica, libc);
    for how in ["compute", "usleep", "poll", "until", "condition", "futex"] {
        let took = numbers(&replica.request(&mut app, &format!("measure {how} 30")));
        assert_eq!(took[0], if how == "compute" { 0 } else { 30 }, "{how}");
        assert!(took[1] >= 29, "{how} ended after {} ms", took[1]);
    }
    let mut plain = Replica::new(Behavior::LATEST);
    let mut app = plain.start(libc.app());
    assert!(numbers(&plain.request(&mut app, "measure compute 30"))[0] >= 88);
    assert!(!idle_socket(&plain.path("page")).exists());
}

/// Old data: version 3 also ends a wait that it does not see at once. `monotonic.rs` has the current rule.
fn loops_on_the_clock_end(libc: Libc) {
    for (behavior, loops) in [
        (Behavior::LATEST, &["spin", "timerfd"][..]),
        (Behavior::V3, &["spin", "unseen", "timerfd"]),
    ] {
        let mut replica = Replica::new(behavior);
        let mut app = start(&replica, libc);
        for how in loops {
            let took = numbers(&replica.request(&mut app, &format!("measure {how} 200")));
            assert!(
                took[0] >= 200 && took[2] <= 21,
                "{behavior:?} {how}: {took:?}"
            );
        }
    }
}

fn the_watcher_waits_for_threads_and_processes(libc: Libc) {
    for place in ["thread", "process", "alone"] {
        let mut replica = Replica::new(Behavior::LATEST);
        let mut app = start(&replica, libc);
        // A second program of the app starts no watcher, which would end with it.
        app.ask("child");
        let children = replica.request(&mut app, &format!("later {place}"));
        assert_eq!(children, "0", "the app sees its watcher");
        idle_within(&replica, PATIENCE).expect("the app becomes idle");
        assert!(replica.path("done").exists(), "{place}");
    }
}

#[test]
fn the_watcher_outlasts_a_sidecar_that_gives_up_and_ends_with_the_app() {
    let mut replica = Replica::new(Behavior::LATEST);
    let mut app = start(&replica, Libc::Host);
    replica.request(&mut app, "later never");
    let ask = || idle_within(&replica, Duration::from_millis(200)).map_err(|it| it.kind());
    assert_eq!([ask(), ask()], [Err(ErrorKind::WouldBlock); 2]);
    drop(app);
    eventually("the end of the watcher", || {
        ask() == Err(ErrorKind::ConnectionRefused)
    });
}

#[test]
fn an_unknown_value_is_refused() {
    let replica = Replica::new(Behavior::LATEST);
    let mut command = replica.command(Libc::Host.app());
    let output = command.env(AGREED_TIMING, "true").output().unwrap();
    assert_eq!(output.status.code(), Some(78));
    assert!(String::from_utf8_lossy(&output.stderr).contains("Set it to 1"));
}
