//! The port and the host name that an app sees.

use std::net::{TcpListener, TcpStream};

use byzantine_determinism::Behavior;
use byzantine_test_support::free_address;

use crate::libc::Libc;
use crate::replica::{Process, Replica, numbers};

crate::on_each_libc!(
    the_shared_port_stands_for_the_real_one,
    the_host_name_is_agreed
);

/// Old data: a replay needs what the earlier library did.
fn the_shared_port_stands_for_the_real_one(libc: Libc) {
    // It stays taken, so an app that really binds it fails.
    let taken = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let seen = taken.local_addr().expect("it is bound").port();
    for (host, behavior) in [
        ("127.0.0.1", Behavior::LATEST),
        ("0.0.0.0", Behavior::LATEST),
        ("::ffff:127.0.0.1", Behavior::LATEST),
        ("127.0.0.1", Behavior::V1),
        ("127.0.0.1", Behavior::V2),
    ] {
        let real = free_address().port();
        let replica = Replica::new(behavior);
        let mut command = replica.command(libc.app());
        if behavior != Behavior::LATEST {
            command.env("BYZANTINE_READER", "1");
        }
        let mut app = Process::start(command.env("BYZANTINE_PORT", format!("{seen}:{real}")));
        let ports = numbers(&app.ask(&format!("listen {host} {seen}")));
        assert_eq!(ports, [u64::from(seen); 3], "{host}");
        TcpStream::connect(("127.0.0.1", real)).expect("the app listens on its real port");
    }
}

/// Old data: a replay needs what the earlier library did.
fn the_host_name_is_agreed(libc: Libc) {
    let real = std::fs::read_to_string("/proc/sys/kernel/hostname").expect("Linux has it");
    let real = real.trim();
    for (behavior, variable, expected) in [
        (Behavior::V2, real, [real; 3]),
        (Behavior::LATEST, real, ["localhost"; 3]),
        (
            Behavior::LATEST,
            "0.0.0.0",
            ["localhost", "localhost", "0.0.0.0"],
        ),
    ] {
        let replica = Replica::new(behavior);
        let mut app = Process::start(replica.command(libc.app()).env("HOSTNAME", variable));
        assert_eq!(app.ask("host"), expected.join(" "));
    }
}
