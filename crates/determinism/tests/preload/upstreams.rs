//! The ports at which an app makes outcalls, and its clock while it waits for one.

use std::net::TcpListener;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use byzantine_determinism::{Behavior, Connections, Outbound, OutboundPolicy, UpstreamFile};

use crate::libc::Libc;
use crate::outbound::server;
use crate::replica::{Replica, in_parallel, numbers};

crate::on_each_libc!(
    the_shared_port_leads_to_the_real_one_also_in_a_replay,
    a_program_in_place_of_the_app_is_refused,
    the_clock_stands_only_while_the_app_waits
);

fn has_connection(listener: &TcpListener) -> bool {
    listener.set_nonblocking(true).expect("an open socket");
    listener.accept().is_ok()
}

fn waiting_file(replica: &Replica) -> UpstreamFile {
    UpstreamFile::create(&replica.path("page"), &[]).expect("a file")
}

fn the_shared_port_leads_to_the_real_one_also_in_a_replay(libc: Libc) {
    let [(taken, seen), (sidecar, real), (_other, other)] = [(); 3].map(|()| server());
    let (mut replica, mut policy) = (Replica::new(Behavior::LATEST), OutboundPolicy::default());
    policy.blocks_replays = true;
    let page = replica.path("page");
    let mut table = Outbound::open(&page, &policy).expect("a table");
    UpstreamFile::create(&page, &[(other, other), (seen, real)]).expect("a file");
    let mut app = replica.start(libc.app());
    let mut replay = |command: &str| replica.call(&mut table, true, &mut app, command);
    for host in ["127.0.0.1", "::ffff:127.0.0.1"] {
        assert_eq!(replay(&format!("dial {host} {seen}")), "connected");
        let _open = sidecar.accept().expect("the app's connection");
        assert_eq!(numbers(&replay("peer")), [u64::from(seen)]);
        assert_eq!(replay("again"), "sent");
    }
    assert_eq!(replay(&format!("dial 127.0.0.1 {other}")), "connected");
    assert_eq!(Connections::read(&page), Connections::default());
    assert_eq!(replay(&format!("dial 127.0.0.3 {seen}")), "blocked");
    UpstreamFile::clear(&page).expect("a writable file");
    assert_eq!(replay(&format!("dial 127.0.0.1 {seen}")), "blocked");
    assert!(!has_connection(&taken));
}

fn a_program_in_place_of_the_app_is_refused(libc: Libc) {
    let [(taken, seen), (sidecar, real)] = [(); 2].map(|()| server());
    let (replica, mut policy) = (Replica::new(Behavior::LATEST), OutboundPolicy::default());
    (policy.is_uncounted, policy.owns_loopback) = (true, true);
    Outbound::open(&replica.path("page"), &policy).expect("a table");
    UpstreamFile::create(&replica.path("page"), &[(seen, real)]).expect("a file");
    let mut app = replica.start(libc.app());
    for port in [seen, real] {
        assert_eq!(app.ask(&format!("dial 127.0.0.1 {port}")), "blocked");
    }
    assert!(!has_connection(&taken) && !has_connection(&sidecar));
}

fn the_clock_stands_only_while_the_app_waits(libc: Libc) {
    let cases = [("work retry 2500", 2000), ("work often 0", 20)];
    in_parallel(&cases, |&(command, otherwise)| {
        let mut replica = Replica::new(Behavior::LATEST);
        let upstreams = waiting_file(&replica);
        let mut app = replica.start(libc.app());
        upstreams.set_waiting(true);
        assert_eq!(numbers(&replica.request(&mut app, command)), [0]);
        assert_eq!(replica.drift(), "");
        upstreams.set_waiting(false);
        assert_eq!(numbers(&replica.request(&mut app, command)), [otherwise]);
    });
}

/// As in a replay, where an outcall is over at once.
#[test]
fn a_sleep_that_contains_a_whole_outcall_does_not_count() {
    let mut replica = Replica::new(Behavior::LATEST);
    let upstreams = waiting_file(&replica);
    let mut app = replica.start(Libc::Host.app());
    let (running, ended) = mpsc::channel::<()>();
    let outcalls = std::thread::spawn(move || {
        while ended.recv_timeout(Duration::from_millis(10)) == Err(RecvTimeoutError::Timeout) {
            upstreams.set_waiting(true);
            upstreams.set_waiting(false);
        }
    });
    assert_eq!(numbers(&replica.request(&mut app, "work retry 2500")), [0]);
    drop(running);
    outcalls.join().unwrap();
}
