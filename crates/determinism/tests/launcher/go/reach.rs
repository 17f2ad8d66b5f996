//! What a Go program can reach, and who can reach it.

use std::net::{TcpListener, TcpStream};
use std::os::unix::net::UnixListener;

use byzantine_determinism::{Behavior, Connections, Outbound, OutboundPolicy};
use byzantine_test_support::free_address;

use super::APPS;
use crate::replica::{Process, Replica};
use crate::support::launched;

#[test]
#[ignore = "needs Go; `cargo xtask ci` runs it"]
fn a_direct_call_is_refused_and_a_database_is_recognized() {
    let database = TcpListener::bind("127.0.0.1:0").unwrap();
    database.set_nonblocking(true).unwrap();
    let address = database.local_addr().unwrap().to_string();
    // It is another container of the pod.
    let policy = OutboundPolicy {
        refuses_direct: true,
        owns_loopback: true,
        ..OutboundPolicy::default()
    };
    for program in APPS.iter() {
        let mut replica = Replica::new(Behavior::LATEST);
        let mut table = Outbound::open(&replica.path("page"), &policy).unwrap();
        let mut command = launched(&replica, program);
        command.env("STORE", format!("mysql://{address}/shop"));
        let mut app = Process::start(command.env("PROVIDER", &address).env("PORT", "0"));
        assert!(
            app.ask("machine").starts_with("localhost "),
            "it reaches itself"
        );
        for is_replay in [false, true] {
            let said = replica.call(&mut table, is_replay, &mut app, "dial");
            assert!(said.starts_with("blocked"), "{said}");
        }
        assert!(database.accept().is_err());
        let seen = Connections::read(&replica.path("page")).destinations;
        let seen: Vec<_> = seen
            .iter()
            .map(|it| (&it.address, it.is_database, it.blocked))
            .collect();
        assert_eq!(seen, [(&address, true, 2)]);
    }
}

#[test]
#[ignore = "needs Go; `cargo xtask ci` runs it"]
fn a_port_on_all_interfaces_is_bound_to_loopback() {
    // As in a pod, and as under `byz run`.
    for (program, is_translated) in APPS.iter().flat_map(|it| [(it, false), (it, true)]) {
        let (replica, real) = (Replica::new(Behavior::LATEST), free_address().port());
        let policy = OutboundPolicy {
            refuses_direct: true,
            loopback_port: Some(real),
            ..OutboundPolicy::default()
        };
        Outbound::open(&replica.path("page"), &policy).unwrap();
        let seen = if is_translated { 9475 } else { real };
        let mut command = launched(&replica, program);
        command.envs(is_translated.then(|| ("BYZANTINE_PORT", format!("{seen}:{real}"))));
        let mut app = Process::start(command.env("PORT", seen.to_string()));
        assert_eq!(app.ask("everywhere"), format!("127.0.0.1:{seen} <nil>"));
        TcpStream::connect(("127.0.0.1", real)).unwrap();
        assert!(TcpStream::connect(("127.0.0.2", real)).is_err());
    }
}

#[test]
#[ignore = "needs Go; `cargo xtask ci` runs it"]
fn only_its_own_unix_socket_is_reached() {
    let policy = OutboundPolicy {
        refuses_direct: true,
        ..OutboundPolicy::default()
    };
    for program in APPS.iter() {
        let (replica, outside) = (Replica::new(Behavior::LATEST), tempfile::tempdir().unwrap());
        let [own, shared] = ["own.sock", "mysql.sock"].map(|it| outside.path().join(it));
        let _database = UnixListener::bind(&shared).unwrap();
        Outbound::open(&replica.path("page"), &policy).unwrap();
        let mut command = launched(&replica, program);
        let mut app = Process::start(command.env("OWN", own).env("PROVIDER", &shared));
        assert_eq!(app.ask("unix"), "<nil> connect: connection refused");
        let seen = Connections::read(&replica.path("page")).destinations;
        let seen = Vec::from_iter(seen.into_iter().map(|it| (it.address, it.is_database)));
        assert_eq!(seen, [(format!("unix:{}", shared.display()), true)]);
    }
}

#[test]
#[ignore = "needs Go; `cargo xtask ci` runs it"]
fn a_server_is_reached_only_under_the_launcher() {
    for (program, is_launched) in APPS.iter().flat_map(|it| [(it, false), (it, true)]) {
        let replica = Replica::new(Behavior::LATEST);
        let open = || Outbound::open(&replica.path("page"), &OutboundPolicy::default()).unwrap();
        open();
        let mut command = if is_launched {
            launched(&replica, program)
        } else {
            replica.command(program)
        };
        let mut app = Process::start(command.env("PORT", "0"));
        assert!(app.ask("machine").contains("127.0.0.1:"));
        // A restart of the sidecar changes nothing.
        open().forget().unwrap();
        assert_eq!(Outbound::is_unreached(&replica.path("page")), !is_launched);
    }
}
