//! Several workers are reported, and a single one is not, whatever other processes it has.

use byzantine_determinism::{Behavior, expect_start, workers};

use crate::libc::Libc;
use crate::replica::Replica;

crate::on_each_libc!(
    two_processes_that_accept_on_one_socket_are_reported,
    processes_that_take_turns_with_requests_are_reported,
);

fn are_several(replica: &Replica) -> bool {
    workers::are_several(&replica.path("page"))
}

/// Old data: a replay needs what the earlier library did.
fn two_processes_that_accept_on_one_socket_are_reported(libc: Libc) {
    for (behavior, has_causes) in [(Behavior::V1, false), (Behavior::LATEST, true)] {
        let mut replica = Replica::new(behavior);
        let mut app = replica.start(libc.app());
        // A worker and its replacement, a subprocess, and a server with a socket of its own.
        for command in [
            "accept child new",
            "accept child same",
            "accept self same",
            "accept self same",
            "child",
            "accept child new",
            "accept self same",
        ] {
            replica.request(&mut app, command);
            assert!(!are_several(&replica), "{command}");
            assert_eq!(replica.drift(), "");
        }
        for command in ["accept child same", "moment"] {
            assert!(!replica.request(&mut app, command).contains("failed"));
            assert!(are_several(&replica));
            assert_eq!(replica.drift().contains("worker processes"), has_causes);
        }
        expect_start(&replica.path("page")).expect("a writable directory");
        replica.request(&mut app, "accept child same");
        assert!(!are_several(&replica));
    }
}

fn processes_that_take_turns_with_requests_are_reported(libc: Libc) {
    let mut replica = Replica::new(Behavior::LATEST);
    let mut app = replica.start(libc.app());
    // A new process for each request.
    for _ in 0..3 {
        app.ask("lend");
        replica.request(&mut app, "");
    }
    // A request that no process reads.
    replica.request(&mut app, "moment");
    replica.announce();
    replica.request(&mut app, "lend");
    replica.request(&mut app, "");
    assert!(!are_several(&replica));
    replica.request(&mut app, "moment");
    assert!(are_several(&replica));
    assert!(replica.drift().contains("worker processes"));
}
