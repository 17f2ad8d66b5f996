//! Receive calls stay inside their buffers, and find the start of a request.

use byzantine_determinism::Behavior;

use crate::libc::Libc;
use crate::replica::{Replica, START};

crate::on_each_libc!(
    truncation_and_null_buffers_are_safe,
    a_request_is_found_however_it_is_split,
    v1_finds_requests_where_it_did,
);

const CALLS: [&str; 10] = [
    "read",
    "readv",
    "recv",
    "recvfrom",
    "recvmsg",
    "read_chk",
    "recv_chk",
    "peek",
    "recvmmsg",
    "recvfrom_chk",
];

/// `ip addr` asks for the size of a datagram with a null buffer.
/// Old data: a replay needs what the earlier library did.
fn truncation_and_null_buffers_are_safe(libc: Libc) {
    for behavior in [Behavior::V1, Behavior::LATEST] {
        let replica = Replica::new(behavior);
        assert_eq!(replica.start(libc.app()).ask("oddly"), START.to_string());
    }
}

fn a_request_is_found_however_it_is_split(libc: Libc) {
    let mut replica = Replica::new(Behavior::LATEST);
    let mut app = replica.start(libc.app());
    for seed in 0..50 {
        for call in CALLS {
            let (before, time) = (replica.time(), replica.announce());
            let mut shown = |kind| app.ask(&format!("receive {call} {seed} {kind}"));
            assert_eq!(shown("unmarked"), before.to_string(), "{call} {seed}");
            assert_eq!(shown("marked"), time.to_string(), "{call} {seed}");
        }
    }
}

/// An app whose requests went unnoticed must replay as it ran.
/// Old data: a replay needs what the earlier library did.
fn v1_finds_requests_where_it_did(libc: Libc) {
    for call in CALLS {
        let mut replica = Replica::new(Behavior::V1);
        let mut app = replica.start(libc.app());
        let time = replica.announce();
        for seed in 1..20 {
            let shown = app.ask(&format!("receive {call} {seed} unmarked"));
            assert_eq!(shown, START.to_string(), "{call} {seed}");
        }
        let is_noticed = !["recvmmsg", "recvfrom_chk"].contains(&call);
        let expected = if is_noticed { time } else { START };
        let shown = app.ask(&format!("receive {call} 0 marked"));
        assert_eq!(shown, expected.to_string(), "{call}");
    }
}
