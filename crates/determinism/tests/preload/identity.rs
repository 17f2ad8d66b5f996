//! Inode numbers and free space are the same on every replica.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::MetadataExt as _;

use byzantine_determinism::Behavior;

use crate::libc::Libc;
use crate::replica::{Process, Replica, numbers};

crate::on_each_libc!(
    replicas_see_the_same_distinct_numbers,
    a_file_keeps_its_number,
    free_space_is_constant,
    v1_sees_the_kernels_numbers,
);

/// A replica in a directory of its own, with files that the app has not created.
fn started(libc: Libc, behavior: Behavior) -> (Replica, Process) {
    let replica = Replica::new(behavior);
    fs::create_dir(replica.path("project")).expect("a directory");
    for name in ["project/source", "project/empty"] {
        let content = if name.ends_with("empty") { "" } else { "x" };
        fs::write(replica.path(name), content).expect("a file");
    }
    let app = replica.start(libc.app());
    (replica, app)
}

fn identity(app: &mut Process, name: &str) -> Vec<u64> {
    numbers(&app.ask(&format!("identity {name}")))
}

fn replicas_see_the_same_distinct_numbers(libc: Libc) {
    let ways = "empty write stdio rename mkdtemp mkdir symlink shell";
    let given = ["project", "project/source", "project/empty"];
    let names: Vec<_> = ways.split(' ').chain(given).collect();
    let [one, other] = [false, true].map(|has_cache| {
        let (mut replica, mut app) = started(libc, Behavior::LATEST);
        for how in ways.split(' ') {
            replica.request(&mut app, "moment");
            // Only one of the replicas that share a directory writes Python's caches there.
            if has_cache {
                app.ask(&format!("write write project/{how}.pyc"));
            }
            assert_eq!(app.ask(&format!("write {how} {how}")), "");
        }
        let all = |app: &mut Process| -> Vec<_> {
            names.iter().map(|name| identity(app, name)).collect()
        };
        let seen = all(&mut app);
        drop(app);
        assert_eq!(all(&mut replica.start(libc.app())), seen, "after a restart");
        // Otherwise the kernel could give the second replica the same numbers.
        (seen, replica)
    });
    assert_eq!(one.0, other.0, "{names:?}");
    assert_eq!(BTreeSet::from_iter(&one.0).len(), names.len());
}

fn a_file_keeps_its_number(libc: Libc) {
    let (mut replica, mut app) = started(libc, Behavior::LATEST);
    replica.request(&mut app, "write write new");
    let before = identity(&mut app, "new");
    for how in ["append", "truncate", "touch", "preserve"] {
        replica.request(&mut app, &format!("write {how} new"));
        assert_eq!(identity(&mut app, "new"), before, "{how}");
    }
    let checks = ["lock project/source", "follow project/source", "follow new"];
    for check in checks.into_iter().chain(["contest"]) {
        assert_eq!(replica.request(&mut app, &format!("check {check}")), "");
    }
}

fn free_space_is_constant(libc: Libc) {
    let (_replica, mut app) = started(libc, Behavior::LATEST);
    assert_eq!(numbers(&app.ask("space")), [1 << 40, 1 << 39].repeat(5));
}

/// Old data: a replay needs what the earlier library did.
fn v1_sees_the_kernels_numbers(libc: Libc) {
    let (mut replica, mut app) = started(libc, Behavior::V1);
    replica.request(&mut app, "write rename new");
    for name in ["new", "project/source"] {
        let real = fs::metadata(replica.path(name)).expect("a file");
        assert_eq!(identity(&mut app, name), [real.dev(), real.ino()]);
        assert!(real.atime() < 1 << 33, "{name}");
    }
    assert_ne!(numbers(&app.ask("space"))[..2], [1 << 40, 1 << 39]);
}
