//! The library loads, and finds the right functions.

use byzantine_determinism::Behavior;

use crate::libc::Libc;
use crate::replica::{Replica, time_of};

crate::on_each_libc!(
    needs_no_other_library,
    a_signal_ends_a_timed_wait,
    the_page_survives_an_upgrade_and_a_rollback,
);

/// Minimal images have no `libdl.so.2`, which is where glibc before 2.34 has `dlsym`.
fn needs_no_other_library(libc: Libc) {
    let mut replica = Replica::new(Behavior::LATEST);
    let mut app = replica.start(libc.app());
    let loaded = replica.request(&mut app, "libraries");
    assert!(loaded.contains("library.so"), "{loaded}");
    assert!(!loaded.contains("libdl"), "{loaded}");
    match libc {
        Libc::Host => {}
        Libc::OldGlibc => assert!(loaded.starts_with("glibc-2.28 "), "{loaded}"),
        Libc::Musl => assert!(!loaded.contains("glibc"), "{loaded}"),
    }
}

/// glibc has two versions of `pthread_cond_timedwait`, and the older one misses the signal.
/// Old data: a replay needs what the earlier library did.
fn a_signal_ends_a_timed_wait(libc: Libc) {
    for behavior in [Behavior::V1, Behavior::LATEST] {
        let mut replica = Replica::new(behavior);
        let mut app = replica.start(libc.app());
        assert_eq!(replica.request(&mut app, "wake"), "woken");
    }
}

/// A running app has the file mapped, and a sidecar without versions replaces any other length.
/// Old data: a replay needs what the earlier library did.
fn the_page_survives_an_upgrade_and_a_rollback(libc: Libc) {
    let mut replica = Replica::new(Behavior::V1);
    let mut app = replica.start(libc.app());
    let length = |replica: &Replica| replica.path("page").metadata().expect("a page").len();
    assert_eq!(length(&replica), 320);
    // The first block of ChaCha20, as `tests/programs` has it from another implementation.
    let first = format!("{} 3913e53c398fb696", time_of(1));
    assert_eq!(replica.request(&mut app, "moment"), first);
    for behavior in [Behavior::V1, Behavior::V2, Behavior::V2, Behavior::V1] {
        replica.reopen(behavior);
        let moment = replica.request(&mut app, "moment");
        assert!(moment.starts_with(&replica.time().to_string()), "{moment}");
    }
    assert_eq!(length(&replica), 320);
}
