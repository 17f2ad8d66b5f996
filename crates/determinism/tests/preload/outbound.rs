//! An app's connections to other services.

use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::symlink;
use std::os::unix::net::UnixListener;

use byzantine_determinism::{Behavior, Connections, Outbound, OutboundPolicy};
use byzantine_test_support::free_address;

use crate::libc::Libc;
use crate::replica::{Process, Replica};

crate::on_each_libc!(
    every_behavior_counts_connections_by_name,
    only_new_calls_connect,
    a_process_behind_a_proxy_loses_its_pool_too,
    what_is_the_replicas_own_is_neither_counted_nor_blocked,
    a_full_table_still_blocks,
    a_direct_call_fails_alike_in_new_calls_and_replays,
    a_server_of_the_apps_own_can_be_awaited,
    a_variable_shows_a_database_off_its_usual_port,
    a_unix_socket_of_the_machine_is_refused_and_named,
    the_apps_own_unix_sockets_are_reached,
    a_durable_app_keeps_its_unix_socket_when_the_server_restarts,
    another_container_of_a_pod_is_refused_unless_its_port_is_listed,
    earlier_libraries_only_count_what_they_have_let_pass,
    the_apps_port_is_bound_to_loopback
);

const REFUSED: &str = "Connection refused";

const NEW: bool = false;
const REPLAY: bool = true;

pub(crate) fn server() -> (TcpListener, u16) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let port = listener.local_addr().expect("it is bound").port();
    (listener, port)
}

fn blocking(libc: Libc, change: impl FnOnce(&mut OutboundPolicy)) -> (Replica, Outbound, Process) {
    let (replica, mut policy) = (Replica::new(Behavior::LATEST), OutboundPolicy::default());
    policy.blocks_replays = true;
    change(&mut policy);
    let table = Outbound::open(&replica.path("page"), &policy).expect("a table");
    let app = Process::start(&mut replica.command(libc.app()));
    (replica, table, app)
}

fn seen(replica: &Replica) -> Vec<(String, u64, u64)> {
    let all = Connections::read(&replica.path("page"))
        .destinations
        .into_iter();
    all.map(|it| (it.address, it.allowed, it.blocked)).collect()
}

/// Old data: a replay needs what the earlier library did.
fn every_behavior_counts_connections_by_name(libc: Libc) {
    let (_server, port) = server();
    for behavior in [Behavior::V1, Behavior::V2, Behavior::LATEST] {
        let mut replica = Replica::new(behavior);
        let table = Outbound::open(&replica.path("page"), &OutboundPolicy::default());
        let mut table = table.expect("a table");
        let mut app = Process::start(&mut replica.command(libc.app()));
        for host in ["localhost", "localhost", "127.0.0.1", "::ffff:127.0.0.1"] {
            let dial = format!("dial {host} {port}");
            assert_eq!(
                replica.call(&mut table, REPLAY, &mut app, &dial),
                "connected"
            );
        }
        let expected = ["127.0.0.1", "localhost"].map(|it| (format!("{it}:{port}"), 2, 0));
        assert_eq!(seen(&replica), expected, "{behavior:?}");
        table.forget().expect("a writable table");
        assert_eq!(seen(&replica), []);
    }
}

fn only_new_calls_connect(libc: Libc) {
    let (_server, port) = server();
    let (mut replica, mut table, mut app) = blocking(libc, |_| {});
    let dial = &*format!("dial 127.0.0.1 {port}");
    assert_eq!(app.ask(dial), "blocked", "at the start");
    for (is_replay, command, expected) in [
        (REPLAY, dial, "blocked"),
        (NEW, dial, "connected"),
        (NEW, "again", "sent"),
        (REPLAY, "again", "cut"),
        (REPLAY, dial, "blocked"),
        (NEW, dial, "connected"),
    ] {
        assert_eq!(
            replica.call(&mut table, is_replay, &mut app, command),
            expected
        );
    }
    assert_eq!(app.ask(dial), "connected", "after a new call");
    let policy = OutboundPolicy {
        blocks_replays: true,
        ..OutboundPolicy::default()
    };
    Outbound::open(&replica.path("page"), &policy).expect("a table");
    assert_eq!(app.ask(dial), "connected", "after a restart of the sidecar");
    drop(app);
    let mut app = Process::start(&mut replica.command(libc.app()));
    assert_eq!(app.ask(dial), "blocked", "at a restart");
    assert_eq!(seen(&replica), [(format!("127.0.0.1:{port}"), 4, 4)]);
}

fn a_process_behind_a_proxy_loses_its_pool_too(libc: Libc) {
    let (_server, port) = server();
    let (mut replica, mut table, mut proxy) = blocking(libc, |_| {});
    let mut backend = Process::start(replica.command(libc.app()).env("BYZANTINE_START", "0"));
    replica.call(&mut table, NEW, &mut proxy, "moment");
    assert_eq!(backend.ask(&format!("dial 127.0.0.1 {port}")), "connected");
    replica.call(&mut table, REPLAY, &mut proxy, "moment");
    assert_eq!(backend.ask("again"), "cut");
}

fn what_is_the_replicas_own_is_neither_counted_nor_blocked(libc: Libc) {
    let ((_database, port), (_other, other)) = (server(), server());
    let (dial, dial_other) = (
        format!("dial 127.0.0.1 {port}"),
        format!("dial 127.0.0.1 {other}"),
    );
    let changes: [&dyn Fn(&mut OutboundPolicy); 2] =
        [&|it| it.database_ports = vec![port], &|it| {
            it.has_database = true;
        }];
    for change in changes {
        let (mut replica, mut table, mut app) = blocking(libc, change);
        assert_eq!(app.ask(&dial), "connected");
        let mut replay = |command: &str| replica.call(&mut table, REPLAY, &mut app, command);
        assert_eq!(replay("again"), "sent");
        assert_eq!(replay(&dial), "connected");
        assert_eq!(replay(&format!("{dial_other} udp")), "connected");
        let own = free_address().port();
        assert_eq!(
            replay(&format!("listen 127.0.0.1 {own}")),
            format!("{own} ").repeat(3)
        );
        assert_eq!(replay(&dial_other), "blocked");
        assert_eq!(seen(&replica).len(), 1);
    }
}

fn refusing(policy: &mut OutboundPolicy) {
    (policy.refuses_direct, policy.blocks_replays) = (true, false);
}

fn a_direct_call_fails_alike_in_new_calls_and_replays(libc: Libc) {
    let (provider, port) = server();
    let (mut replica, mut table, mut app) = blocking(libc, refusing);
    let dial = &*format!("dial 127.0.0.1 {port}");
    assert_eq!(app.ask(dial), REFUSED, "at the start");
    for is_replay in [NEW, REPLAY] {
        assert_eq!(replica.call(&mut table, is_replay, &mut app, dial), REFUSED);
    }
    provider.set_nonblocking(true).expect("a socket");
    assert!(provider.accept().is_err());
    assert_eq!(seen(&replica), [(format!("127.0.0.1:{port}"), 0, 3)]);
    assert!(Connections::read(&replica.path("page")).refuses_direct);
}

fn a_server_of_the_apps_own_can_be_awaited(libc: Libc) {
    let (replica, _table, mut app) = blocking(libc, refusing);
    let mut database = Process::start(replica.command(libc.app()).env("BYZANTINE_START", "0"));
    let port = free_address().port();
    let dial = format!("dial 127.0.0.1 {port}");
    assert_eq!(app.ask(&dial), REFUSED);
    assert_eq!(database.ask(&format!("bind 127.0.0.1 {port}")), "127.0.0.1");
    for _ in 0..300 {
        database.ask("bind 127.0.0.1 0 probe");
    }
    assert_eq!(app.ask(&dial), "connected");
    assert_eq!(seen(&replica), []);
}

fn a_variable_shows_a_database_off_its_usual_port(libc: Libc) {
    let ((_database, port), (_provider, other)) = (server(), server());
    let (replica, _table, _) = blocking(libc, refusing);
    let mut command = replica.command(libc.app());
    command.env("STORE", format!("postgres://shop@127.0.0.1:{port}/shop"));
    let mut app = Process::start(command.env("PAY", format!("http://127.0.0.1:{other}")));
    for (port, is_database) in [(port, true), (other, false)] {
        assert_eq!(app.ask(&format!("dial 127.0.0.1 {port}")), REFUSED);
        let all = Connections::read(&replica.path("page")).destinations;
        let found = all.iter().find(|it| it.local_port == Some(port));
        assert_eq!(found.map(|it| it.is_database), Some(is_database));
    }
}

/// A server outside the replica's directory, and its path.
fn unix_server(name: &str) -> (tempfile::TempDir, UnixListener, String) {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join(name).display().to_string();
    let listener = UnixListener::bind(&path).expect("a short path");
    (directory, listener, path)
}

fn a_unix_socket_of_the_machine_is_refused_and_named(libc: Libc) {
    for (name, is_database) in [(".s.PGSQL.5432", true), ("mail.sock", false)] {
        let (directory, server, path) = unix_server(name);
        let (mut replica, mut table, mut app) = blocking(libc, refusing);
        let dial = &*format!("unix dial {path}");
        assert_eq!(app.ask(dial), REFUSED, "at the start");
        for is_replay in [NEW, REPLAY] {
            assert_eq!(replica.call(&mut table, is_replay, &mut app, dial), REFUSED);
        }
        symlink(directory.path(), replica.path("linked")).expect("a link");
        assert_eq!(app.ask(&format!("unix dial linked/{name}")), REFUSED);
        server.set_nonblocking(true).expect("a socket");
        assert!(server.accept().is_err());
        assert_eq!(seen(&replica), [(format!("unix:{path}"), 0, 4)]);
        let found = Connections::read(&replica.path("page")).destinations;
        assert_eq!(found[0].is_database, is_database);

        let (mut replica, mut table, mut app) = blocking(libc, |_| {});
        for (is_replay, command, expected) in [
            (NEW, dial, "done"),
            (REPLAY, "again", "cut"),
            (REPLAY, dial, "blocked"),
        ] {
            let said = replica.call(&mut table, is_replay, &mut app, command);
            assert_eq!(said, expected, "with direct calls allowed");
        }
    }
}

fn the_apps_own_unix_sockets_are_reached(libc: Libc) {
    let (mut replica, mut table, mut app) = blocking(libc, refusing);
    let mut database = Process::start(replica.command(libc.app()).env("BYZANTINE_START", "0"));
    let outside = tempfile::tempdir().expect("a directory");
    let path = outside.path().join("redis.sock").display().to_string();
    let hidden = format!("@{path}");
    for name in [&path, &hidden] {
        assert_eq!(database.ask(&format!("unix listen {name}")), "done");
    }
    replica.call(&mut table, NEW, &mut app, "moment");
    for later in 0..300 {
        assert_eq!(app.ask(&format!("unix listen {hidden}{later}")), "done");
    }
    // The library does not see what a static program binds.
    let inside = replica.path("static.sock").display().to_string();
    let _unseen = UnixListener::bind(&inside).expect("a short path");
    for name in [&path, &hidden, &inside, "static.sock"] {
        assert_eq!(app.ask(&format!("unix dial {name}")), "done", "{name}");
    }
    assert_eq!(app.ask("unix dial none"), "No such file or directory");
    assert_eq!(seen(&replica), []);
}

fn a_durable_app_keeps_its_unix_socket_when_the_server_restarts(libc: Libc) {
    let (_directory, _server, path) = unix_server("mysql.sock");
    let durable = |it: &mut OutboundPolicy| (it.refuses_direct, it.has_database) = (true, true);
    let (mut replica, mut table, mut app) = blocking(libc, durable);
    let dial = &*format!("unix dial {path}");
    assert_eq!(app.ask(dial), "done");
    std::fs::remove_file(&path).expect("it exists");
    let _restarted = UnixListener::bind(&path).expect("a free path");
    assert_eq!(replica.call(&mut table, NEW, &mut app, dial), "done");
    assert_eq!(seen(&replica), []);
}

fn another_container_of_a_pod_is_refused_unless_its_port_is_listed(libc: Libc) {
    let ((_proxy, port), (_cache, listed)) = (server(), server());
    let (_directory, _server, path) = unix_server("proxy.sock");
    let (replica, _table, mut app) = blocking(libc, |it| {
        refusing(it);
        (it.owns_loopback, it.database_ports) = (true, vec![listed]);
    });
    assert_eq!(app.ask(&format!("dial 127.0.0.1 {port}")), REFUSED);
    assert_eq!(app.ask(&format!("unix dial {path}")), REFUSED);
    assert_eq!(app.ask(&format!("dial 127.0.0.1 {listed}")), "connected");
    let expected = [format!("127.0.0.1:{port}"), format!("unix:{path}")];
    assert_eq!(seen(&replica), expected.map(|it| (it, 0, 1)));
}

/// Old data: a replay needs what the earlier library did.
fn earlier_libraries_only_count_what_they_have_let_pass(libc: Libc) {
    let ((_directory, _server, path), (_proxy, port)) = (unix_server("redis.sock"), server());
    let (mut replica, mut policy) = (Replica::new(Behavior::V2), OutboundPolicy::default());
    (policy.blocks_replays, policy.owns_loopback) = (true, true);
    let mut table = Outbound::open(&replica.path("page"), &policy).expect("a table");
    let mut app = Process::start(&mut replica.command(libc.app()));
    let mut replay = |command: &str| replica.call(&mut table, REPLAY, &mut app, command);
    assert_eq!(replay(&format!("unix dial {path}")), "done");
    assert_eq!(replay("again"), "sent");
    assert_eq!(replay(&format!("dial 127.0.0.1 {port}")), "connected");
    assert_eq!(replay("again"), "sent");
    let own = free_address().port();
    assert_eq!(replay(&format!("dial 127.0.0.1 {own}")), REFUSED);
    assert_eq!(replay(&format!("bind 127.0.0.1 {own}")), "127.0.0.1");
    let expected = [format!("127.0.0.1:{port}"), format!("unix:{path}")];
    assert_eq!(seen(&replica), expected.map(|it| (it, 1, 0)));
}

/// In a mount namespace of its own, where the test's directory takes the place of `/run`.
#[test]
#[ignore = "needs user namespaces; `cargo xtask ci` runs it"]
fn name_lookups_and_logging_keep_their_sockets() {
    let (replica, _table, _) = blocking(Libc::Host, refusing);
    let run = tempfile::tempdir().expect("a directory");
    let mut command = replica.command("unshare");
    let script = "mount --bind \"$1\" /run && exec \"$0\"";
    command.args(["--map-root-user", "--mount", "sh", "-c", script]);
    let mut app = Process::start(command.arg(Libc::Host.app()).arg(run.path()));
    for (name, expected) in [
        ("nscd/socket", "done"),
        ("systemd/resolve/io.systemd.Resolve", "done"),
        ("systemd/userdb/io.systemd.Multiplexer", "done"),
        ("systemd/journal/stdout", "done"),
        ("mysqld/mysqld.sock", REFUSED),
    ] {
        let path = run.path().join(name);
        std::fs::create_dir_all(path.parent().expect("a parent")).expect("a directory");
        let _server = UnixListener::bind(path).expect("a short path");
        assert_eq!(app.ask(&format!("unix dial /run/{name}")), expected);
    }
}

fn the_apps_port_is_bound_to_loopback(libc: Libc) {
    let (v4, mapped) = (("0.0.0.0 PORT", "127.0.0.1"), "::ffff:127.0.0.1");
    let cases: [&[(&str, &str)]; 7] = [
        &[v4],
        &[(":: PORT", mapped)],
        &[(":: PORT only", "::1"), v4],
        &[("2001:db8::1 PORT only", mapped)],
        &[
            ("192.0.2.1 PORT", "127.0.0.1"),
            ("127.0.0.1 PORT", "127.0.0.2"),
        ],
        &[("192.0.2.1 PORT probe", "127.0.0.1"), v4],
        &[("0.0.0.0 0 probe", "0.0.0.0"), v4],
    ];
    for binds in cases {
        let port = free_address().port();
        let (_replica, _table, mut app) = blocking(libc, |it| it.loopback_port = Some(port));
        for (asked, real) in binds {
            let asked = asked.replace("PORT", &port.to_string());
            assert_eq!(app.ask(&format!("bind {asked}")), *real, "{binds:?}");
        }
        TcpStream::connect(("127.0.0.1", port)).expect("the sidecar reaches it");
        assert!(
            TcpStream::connect(("127.0.0.9", port)).is_err(),
            "{binds:?}"
        );
        for own in ["127.0.0.1", "::1", "127.0.0.9"] {
            assert_eq!(
                app.ask(&format!("dial {own} {port}")),
                "connected",
                "{binds:?}"
            );
        }
    }
}

fn a_full_table_still_blocks(libc: Libc) {
    let servers: Vec<_> = (0..70).map(|_| server()).collect();
    let (replica, _table, mut app) = blocking(libc, |_| {});
    for (_, port) in &servers {
        assert_eq!(app.ask(&format!("dial 127.0.0.1 {port}")), "blocked");
    }
    let connections = Connections::read(&replica.path("page"));
    assert_eq!(
        (connections.destinations.len(), connections.unlisted),
        (64, 6)
    );
}

/// In a network namespace of its own, whose interface has an address from the range for documentation.
#[test]
#[ignore = "needs user namespaces and `ip`; `cargo xtask ci` runs it"]
fn in_a_container_the_own_port_is_the_replicas_own_at_every_address() {
    let (replica, mut policy) = (Replica::new(Behavior::LATEST), OutboundPolicy::default());
    policy.blocks_replays = true;
    let _table = Outbound::open(&replica.path("page"), &policy).expect("a table");
    let script = "PATH=$PATH:/usr/sbin:/sbin; ip link set lo up && ip address add 192.0.2.1/32 dev lo && exec \"$0\"";
    let mut command = replica.command("unshare");
    command.args(["--map-root-user", "--net", "sh", "-c", script]);
    command
        .arg(Libc::Host.app())
        .env("BYZANTINE_PORT", "9475:20000");
    let mut app = Process::start(&mut command);
    assert_eq!(app.ask("listen 0.0.0.0 9475"), "9475 ".repeat(3));
    assert_eq!(app.ask("dial 192.0.2.1 9475"), "connected");
    assert_eq!(app.ask("dial 192.0.2.1 20001"), "blocked");
    assert_eq!(app.ask("dial 192.0.2.2 20000"), "blocked");
}
