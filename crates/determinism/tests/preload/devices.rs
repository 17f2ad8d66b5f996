//! The kernel's random files give agreed bytes, however a program reaches them.

use byzantine_determinism::Behavior;

use crate::libc::Libc;
use crate::replica::{Process, Replica};

crate::on_each_libc!(every_descriptor_of_a_random_file_is_agreed);

/// Old data: a replay needs what the earlier library did.
fn every_descriptor_of_a_random_file_is_agreed(libc: Libc) {
    let ways = ["dup", "high", "relative", "fdopen", "fileno"];
    for (behavior, agree) in [(Behavior::V3, false), (Behavior::LATEST, true)] {
        let [one, other] = [(); 2].map(|()| {
            let mut replica = Replica::new(behavior);
            let mut app = replica.start(libc.app());
            ways.map(|how| replica.request(&mut app, &format!("device {how}")))
        });
        for ((one, other), how) in one.iter().zip(&other).zip(ways) {
            assert_eq!(one == other, agree, "{behavior:?}, {how}: {one} {other}");
        }
    }
}

/// Old data: a replay needs what the earlier library did.
#[test]
fn a_shell_can_redirect_the_device() {
    for (behavior, agree) in [(Behavior::V3, false), (Behavior::LATEST, true)] {
        let [one, other] = [(); 2].map(|()| {
            let replica = Replica::new(behavior);
            let mut shell = replica.command("sh");
            shell.args(["-c", "head -c 16 </dev/urandom | od -An -tx1"]);
            Process::start(&mut shell).greeting.clone()
        });
        assert_eq!(one == other, agree, "{behavior:?}: {one} {other}");
    }
}
