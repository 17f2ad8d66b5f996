//! An app in a chroot has the agreed time and randomness, and a program that loses them is named.

use std::fs;

use byzantine_determinism::Behavior;

use crate::libc::Libc;
use crate::replica::{Process, Replica};

crate::on_each_libc!(a_program_without_the_library_is_named);

/// The jail is empty.
fn jailed(behavior: Behavior) -> (Replica, Process) {
    let replica = Replica::new(behavior);
    fs::create_dir(replica.path("jail")).expect("a directory");
    let mut app = replica.start(Libc::Host.app());
    assert_eq!(app.ask("chroot jail"), "");
    (replica, app)
}

/// Old data: a replay needs what the earlier library did.
#[test]
#[ignore = "needs root or user namespaces; `cargo xtask ci` runs it"]
fn a_process_and_its_child_see_the_same_in_a_chroot_as_outside() {
    for behavior in [Behavior::V3, Behavior::LATEST] {
        let mut free = Replica::new(behavior);
        let mut outside = free.start(Libc::Host.app());
        let (mut replica, mut inside) = jailed(behavior);
        let commands = ["moment", "device open", "device fopen"];
        for command in commands.iter().chain(&["fork"]).chain(&commands) {
            let one = free.request(&mut outside, command);
            let other = replica.request(&mut inside, command);
            let agree = behavior == Behavior::LATEST || !command.starts_with("device");
            assert_eq!(one == other, agree, "{behavior:?}: {one} {other}");
            assert_eq!(replica.drift(), "");
        }
    }
}

#[test]
#[ignore = "needs root or user namespaces; `cargo xtask ci` runs it"]
fn what_a_chroot_takes_away_is_named() {
    let (mut replica, mut app) = jailed(Behavior::LATEST);
    replica.request(&mut app, "shell execv");
    assert!(replica.drift().contains("started a program"));
    app.ask("close");
    replica.request(&mut app, "device open");
    assert!(replica.drift().contains("/dev/urandom"));
}

fn a_program_without_the_library_is_named(libc: Libc) {
    let mut replica = Replica::new(Behavior::LATEST);
    let mut app = replica.start(libc.app());
    for how in ["execve-cleared", "execle-cleared", "spawn-cleared"] {
        assert_eq!(replica.request(&mut app, &format!("shell {how}")), "8");
        assert!(replica.drift().contains("started a program"), "{how}");
    }
    for is_missing in [false, true] {
        if is_missing {
            fs::remove_file(replica.path("library.so")).expect("a file");
        }
        for how in ["execv", "execlp", "system", "popen"] {
            assert_eq!(replica.request(&mut app, &format!("shell {how}")), "7");
            let drift = replica.drift();
            assert_eq!(drift.contains("started a program"), is_missing, "{how}");
        }
    }
}
