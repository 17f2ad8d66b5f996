//! What the main thread draws does not depend on other threads.

use byzantine_determinism::Behavior;

use crate::libc::Libc;
use crate::replica::Replica;

crate::on_each_libc!(
    a_starting_app_has_a_stream_for_its_main_thread,
    any_thread_may_handle_a_request,
);

fn a_starting_app_has_a_stream_for_its_main_thread(libc: Libc) {
    for (behavior, agree) in [(Behavior::V1, false), (Behavior::V2, true)] {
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
        let mut replica = Replica::new(Behavior::V2);
        let mut app = replica.start(libc.app());
        replica.request(&mut app, command)
    });
    assert_eq!(main, side);
}
