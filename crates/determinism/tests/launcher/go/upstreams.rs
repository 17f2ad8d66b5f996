//! The ports at which a Go program makes outcalls, and its clock while it waits for one.

use std::net::TcpListener;

use byzantine_determinism::{Behavior, Connections, Outbound, OutboundPolicy, UpstreamFile};

use super::APPS;
use crate::replica::{Process, Replica, in_parallel, numbers};
use crate::support::launched;

#[test]
#[ignore = "needs Go; `cargo xtask ci` runs it"]
fn only_the_app_reaches_the_real_port_and_also_in_a_replay() {
    for program in APPS.iter() {
        let listeners = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        let [seen, real] = listeners.each_ref().map(|it| it.local_addr().unwrap());
        let [taken, sidecar] = listeners;
        let (mut replica, mut policy) = (Replica::new(Behavior::LATEST), OutboundPolicy::default());
        policy.blocks_replays = true;
        let page = replica.path("page");
        let mut table = Outbound::open(&page, &policy).unwrap();
        UpstreamFile::create(&page, &[(seen.port(), real.port())]).unwrap();
        let mut command = launched(&replica, program);
        let mut app = Process::start(command.env("PROVIDER", seen.to_string()));
        let dialed = replica.call(&mut table, true, &mut app, "dial");
        assert_eq!(dialed, "connected");
        assert_eq!(app.ask("peer"), seen.to_string());
        taken.set_nonblocking(true).unwrap();
        assert!(taken.accept().is_err());
        sidecar.accept().unwrap();
        assert_eq!(Connections::read(&page), Connections::default());
        (policy.is_uncounted, policy.owns_loopback) = (true, true);
        table.set_policy(&policy).unwrap();
        assert_eq!(app.ask("dial"), "blocked: true");
    }
}

#[test]
#[ignore = "needs Go; `cargo xtask ci` runs it"]
fn the_clock_stands_only_while_the_app_waits() {
    for program in APPS.iter() {
        in_parallel(&["retry with sleeps", "retry with a ticker"], |command| {
            let mut replica = Replica::new(Behavior::LATEST);
            let upstreams = UpstreamFile::create(&replica.path("page"), &[]).unwrap();
            let mut app = Process::start(&mut launched(&replica, program));
            upstreams.set_waiting(true);
            assert_eq!(numbers(&replica.request(&mut app, command)), [0]);
            assert_eq!(replica.drift(), "");
            upstreams.set_waiting(false);
            assert!(numbers(&replica.request(&mut app, command))[0] >= 2000);
        });
    }
}
