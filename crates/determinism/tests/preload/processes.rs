//! A second process in the app's container leaves the app alone, and a restart begins anew.

use byzantine_determinism::Behavior;

use crate::libc::{Libc, launcher};
use crate::replica::{Process, Replica, START, time_of};

crate::on_each_libc!(
    a_second_process_changes_nothing,
    a_restart_begins_anew_beside_leftover_processes,
    an_announced_start_begins_anew_beside_the_previous_app,
    the_children_of_a_static_entrypoint_are_the_app,
);

/// Whether a line of the command `moment` has the real time, which is years after any agreed one.
fn is_real(moment: &str) -> bool {
    moment[..13].parse::<u64>().expect("a time") > time_of(1_000_000)
}

/// What the app sees in its first request, with `disturb` called between its commands.
fn transcript(libc: Libc, behavior: Behavior, disturb: impl Fn(&Replica)) -> Vec<String> {
    let mut replica = Replica::new(behavior);
    let mut app = replica.start(libc.app());
    disturb(&replica);
    let mut seen = vec![app.ask("exec"), replica.request(&mut app, "moment")];
    for command in ["moment", "child", "exec", "moment"] {
        disturb(&replica);
        seen.push(app.ask(command));
    }
    seen
}

/// Old data: a replay needs what the earlier library did.
fn a_second_process_changes_nothing(libc: Libc) {
    for behavior in [Behavior::V1, Behavior::LATEST] {
        let disturbed = transcript(libc, behavior, |replica| {
            let mut second = replica.start(libc.app());
            assert!(is_real(&second.greeting), "{}", second.greeting);
            assert!(is_real(&second.ask("\r\nbyzantine-time: 1\r\nchild")));
        });
        assert_eq!(disturbed, transcript(libc, behavior, |_| {}));
        assert!(!disturbed.iter().any(|moment| is_real(moment)));
    }
}

fn a_restart_begins_anew_beside_leftover_processes(libc: Libc) {
    let mut replica = Replica::new(Behavior::LATEST);
    let mut app = replica.start(libc.app());
    replica.request(&mut app, "orphan");
    let mut shell = replica.start(libc.app());
    app.kill();
    assert!(is_real(&shell.ask("child")));
    let mut restarted = replica.start(libc.app());
    assert_eq!(restarted.greeting, app.greeting);
    assert!(is_real(&shell.ask("child")));
    assert!(is_real(&replica.start(libc.app()).greeting));
    assert!(restarted.ask("moment").starts_with(&START.to_string()));
}

fn an_announced_start_begins_anew_beside_the_previous_app(libc: Libc) {
    let mut replica = Replica::new(Behavior::LATEST);
    let mut previous = replica.start(libc.app());
    replica.request(&mut previous, "moment");
    byzantine_determinism::expect_start(&replica.path("page")).expect("a writable directory");
    assert_eq!(replica.start(libc.app()).greeting, previous.greeting);
}

/// A static entrypoint passes `BYZANTINE_START=1` to each of its children.
fn the_children_of_a_static_entrypoint_are_the_app(libc: Libc) {
    let replica = Replica::new(Behavior::LATEST);
    let app = Process::start(replica.command(launcher()).arg("two").arg(libc.app()));
    assert!(
        app.greeting.starts_with(&START.to_string()),
        "{}",
        app.greeting
    );
    assert!(is_real(&replica.start(libc.app()).greeting));
}

/// A `postStart` hook runs at the same time as the entrypoint.
#[test]
#[ignore = "needs user namespaces; `cargo xtask ci` runs it"]
fn in_a_container_a_hook_that_starts_first_is_not_the_app() {
    let replica = Replica::new(Behavior::LATEST);
    let mut runtime = replica.command(launcher());
    let mut container = Process::start(runtime.arg("container").arg(Libc::Host.app()));
    assert!(is_real(&container.greeting), "{}", container.greeting);
    assert!(container.line().starts_with(&START.to_string()));
}
