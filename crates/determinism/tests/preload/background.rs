//! A file that a timer writes is marked on disk, so that a snapshot does not keep its time.

use std::os::unix::fs::MetadataExt as _;

use byzantine_determinism::Behavior;

use crate::libc::Libc;
use crate::replica::{Process, Replica};

crate::on_each_libc!(
    during_a_request_only_another_threads_timer_is_marked,
    a_timer_of_an_event_loop_ends_a_request_that_has_its_response,
);

fn is_marked(replica: &Replica, seen: &str) -> bool {
    assert_eq!(seen, "0", "the app sees no mark");
    let about = replica.path("file").metadata().expect("a file");
    let ms = about.mtime() * 1000 + about.mtime_nsec() / 1_000_000;
    assert_eq!(u64::try_from(ms), Ok(replica.time()));
    about.mtime_nsec() % 1_000_000 != 0
}

fn saves_marked(replica: &mut Replica, app: &mut Process, who: &str) -> bool {
    let seen = replica.request(app, &format!("save {who} file"));
    is_marked(replica, &seen)
}

fn during_a_request_only_another_threads_timer_is_marked(libc: Libc) {
    for (behavior, marks) in [(Behavior::V7, false), (Behavior::V8, true)] {
        let mut replica = Replica::new(behavior);
        let mut app = replica.start(libc.app());
        assert_eq!(saves_marked(&mut replica, &mut app, "timer"), marks);
        for who in ["handler", "retry", "worker", "loop"] {
            assert!(!saves_marked(&mut replica, &mut app, who), "{who}");
        }
    }
}

fn a_timer_of_an_event_loop_ends_a_request_that_has_its_response(libc: Libc) {
    let mut replica = Replica::new(Behavior::V8);
    let mut app = replica.start(libc.app());
    replica.request(&mut app, "moment");
    replica.page().finish().expect("a writable page");
    for (who, marks) in [("worker", false), ("handler", false), ("loop", true)] {
        let seen = app.ask(&format!("save {who} file"));
        assert_eq!(is_marked(&replica, &seen), marks, "{who}");
    }
    assert!(!saves_marked(&mut replica, &mut app, "worker"));
}
