//! A wait on the wall clock ends, and other handlers see one time.

use byzantine_determinism::Behavior;

use crate::libc::Libc;
use crate::replica::{Replica, in_parallel, numbers};

crate::on_each_libc!(only_a_wait_moves_the_clock);

/// A command, and by how many milliseconds it moves the clock.
/// Old data: a replay needs what the earlier library did.
const CASES: &[(Behavior, &str, u64)] = &[
    (Behavior::LATEST, "wait usleep 200", 2000),
    (Behavior::LATEST, "wait usleep 2500", 3000),
    (Behavior::LATEST, "wait nanosleep 200", 2000),
    (Behavior::LATEST, "wait until 200", 2000),
    (Behavior::LATEST, "wait select 200", 2000),
    (Behavior::LATEST, "wait poll 200", 2000),
    (Behavior::LATEST, "wait epoll 200", 2000),
    (Behavior::LATEST, "wait epoll 2500", 3000),
    (Behavior::LATEST, "wait condition 200", 2000),
    (Behavior::LATEST, "wait semaphore 200", 2000),
    (Behavior::LATEST, "wait spin 200", 200),
    (Behavior::LATEST, "wait yield 20", 20),
    (Behavior::LATEST, "work compute 5000", 0),
    (Behavior::LATEST, "work processor 0", 0),
    (Behavior::V2, "work count 0", 0),
    (Behavior::LATEST, "work nanosleep 3000", 0),
    (Behavior::LATEST, "work idle 5000", 0),
    (Behavior::LATEST, "work retry 2000", 0),
    (Behavior::LATEST, "work retry 3500", 3000),
    (Behavior::LATEST, "wait condition 2500", 3000),
    (Behavior::LATEST, "work worker 9000", 0),
    // The same readings give the same clock, however much is computed between them.
    (Behavior::LATEST, "work often 0", 20),
    (Behavior::LATEST, "work often 1000", 20),
    (Behavior::V2, "wait usleep 200", 2000),
    (Behavior::V2, "wait spin 200", 200),
    (Behavior::V2, "work compute 5000", 0),
    (Behavior::V2, "work retry 2000", 0),
    (Behavior::V2, "work retry 3500", 3000),
    (Behavior::V1, "work retry 3500", 0),
    (Behavior::V1, "wait spin 200", 200),
];

#[test]
fn the_clock_of_an_idle_event_loop_runs() {
    let mut replica = Replica::new(Behavior::LATEST);
    let mut app = replica.start(Libc::Host.app());
    replica.request(&mut app, "moment");
    replica.page().finish().unwrap();
    let took = numbers(&app.ask("work heartbeat 5000"));
    assert!(took[0] >= 10_000, "{took:?}");
}

/// Old data: a replay needs what the earlier library did.
fn only_a_wait_moves_the_clock(libc: Libc) {
    in_parallel(CASES, |&(behavior, command, expected)| {
        let mut replica = Replica::new(behavior);
        let mut app = replica.start(libc.app());
        let took = numbers(&replica.request(&mut app, command));
        assert_eq!(took[0], expected, "{behavior:?} {command}");
        if let (Behavior::V2 | Behavior::LATEST, Some(&really)) = (behavior, took.get(1)) {
            assert!(really >= expected, "{command} ran ahead: {really} ms");
        }
        let next = replica.request(&mut app, "moment");
        assert!(next.starts_with(&replica.time().to_string()), "{command}");
    });
}
