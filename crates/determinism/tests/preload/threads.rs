//! What the main thread draws does not depend on other threads.

use byzantine_determinism::Behavior;

use crate::libc::Libc;
use crate::replica::Replica;

crate::on_each_libc!(
    a_starting_app_has_a_stream_for_its_main_thread,
    any_thread_may_handle_a_request,
    timers_and_seeds_do_not_shift_a_request,
    a_worker_that_sleeps_is_no_timer,
);

/// Old data: a replay needs what the earlier library did.
fn a_starting_app_has_a_stream_for_its_main_thread(libc: Libc) {
    for (behavior, agree) in [(Behavior::V1, false), (Behavior::LATEST, true)] {
        let [[main, side], [earlier_side, later_main]] =
            [["moment", "thread"], ["thread", "moment"]].map(|order| {
                let replica = Replica::new(behavior);
                let mut app = replica.start(libc.app());
                order.map(|command| app.ask(command))
            });
        assert_ne!(main, side);
        assert_eq!(main == later_main, agree, "{behavior:?}");
        assert_eq!(side == earlier_side, agree, "{behavior:?}");
    }
}

fn any_thread_may_handle_a_request(libc: Libc) {
    let [main, side] = ["moment", "thread"].map(|command| {
        let mut replica = Replica::new(Behavior::LATEST);
        let mut app = replica.start(libc.app());
        replica.request(&mut app, command)
    });
    assert_eq!(main, side);
}

/// What the second and later requests draw, each after `what` has happened in it.
fn drawn_beside(libc: Libc, behavior: Behavior, what: &str) -> [String; 3] {
    let mut replica = Replica::new(behavior);
    let mut app = replica.start(libc.app());
    let mut draw = || replica.request(&mut app, &format!("beside {what}"));
    draw();
    [(); 3].map(|()| draw())
}

/// Old data: a replay needs what the earlier library did.
fn timers_and_seeds_do_not_shift_a_request(libc: Libc) {
    for (behavior, agree) in [(Behavior::V2, false), (Behavior::LATEST, true)] {
        let alone = drawn_beside(libc, behavior, "nothing");
        for what in ["timer", "seeder", "identifier"] {
            let drawn = drawn_beside(libc, behavior, what);
            assert_eq!(drawn == alone, agree, "{behavior:?}: {what}");
        }
    }
}

fn a_worker_that_sleeps_is_no_timer(libc: Libc) {
    let [main, worker] = ["nothing", "worker"].map(|it| drawn_beside(libc, Behavior::LATEST, it));
    assert_eq!(main, worker);
}
