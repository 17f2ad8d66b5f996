//! Temporary files have the same names on every replica.

use std::collections::BTreeSet;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;

use byzantine_determinism::Behavior;

use crate::libc::Libc;
use crate::replica::{Process, Replica, numbers};

crate::on_each_libc!(
    replicas_choose_the_same_distinct_names,
    a_name_depends_on_the_request,
    what_one_replica_does_changes_nothing_else,
    errors_are_those_of_the_c_library,
    replicas_get_different_free_names_in_a_shared_directory,
);

const CREATING: &str = "mkstemp mkostemp mkstemps mkostemps mkdtemp";

fn started(libc: Libc, behavior: Behavior) -> (Replica, Process) {
    let replica = Replica::new(behavior);
    let app = Process::start(replica.command(libc.app()).env_remove("TMPDIR"));
    (replica, app)
}

/// Old data: a replay needs what the earlier library did.
fn replicas_choose_the_same_distinct_names(libc: Libc) {
    for (behavior, agree) in [(Behavior::V3, false), (Behavior::LATEST, true)] {
        let [one, other] = [(); 2].map(|()| {
            let (mut replica, mut app) = started(libc, behavior);
            replica.request(&mut app, "moment");
            let ways = CREATING.split(' ').chain(["mktemp", "tmpnam", "tempnam"]);
            let ways = ways.flat_map(|how| [how; 2]);
            let names = ways.map(|how| app.ask(&format!("temporary {how} aXXXXXX")));
            names.collect::<Vec<_>>()
        });
        assert_eq!(BTreeSet::from_iter(&one).len(), one.len(), "{one:?}");
        for (one, other) in one.iter().zip(&other) {
            assert_eq!(one == other, agree, "{behavior:?}: {one} {other}");
        }
    }
}

/// A name that is free again must not come back: an app may have moved the file elsewhere under it.
fn a_name_depends_on_the_request(libc: Libc) {
    let (mut replica, mut app) = started(libc, Behavior::LATEST);
    let mut names = BTreeSet::new();
    for _ in 0..2 {
        replica.request(&mut app, "moment");
        // More templates than the page has counters.
        for template in (0..70).chain(0..70) {
            let name = app.ask(&format!("temporary mkstemp {template}-XXXXXX"));
            fs::remove_file(replica.path(&name)).expect("a file");
            assert!(names.insert(name));
        }
    }
}

fn what_one_replica_does_changes_nothing_else(libc: Libc) {
    let run = |taken: Option<&str>| {
        let (mut replica, mut app) = started(libc, Behavior::LATEST);
        replica.request(&mut app, "moment");
        if let Some(taken) = taken {
            fs::write(replica.path(taken), "").expect("a file");
            app.ask("temporary mkstemp spoolXXXXXX");
        }
        let first = app.ask("temporary mkstemp uploadXXXXXX");
        let second = app.ask("temporary mkdtemp uploadXXXXXX");
        app.ask("write write plain");
        let mut rest = vec![app.ask("moment"), second.clone()];
        for name in [&first, &second, "plain"] {
            rest.push(app.ask(&format!("identity {name}")));
            let mut times = numbers(&app.ask(&format!("times {name}")));
            times.dedup();
            assert_eq!(times, [replica.time()], "{name}");
        }
        (first, rest, replica.drift())
    };
    let (first, rest, drift) = run(None);
    let (other_first, other_rest, other_drift) = run(Some(&first));
    assert_ne!(first, other_first);
    assert_eq!(rest, other_rest);
    assert_eq!(drift, "");
    assert!(other_drift.contains("TMPDIR"), "{other_drift}");
}

/// Old data: a replay needs what the earlier library did.
fn errors_are_those_of_the_c_library(libc: Libc) {
    let [earlier, now] = [Behavior::V3, Behavior::LATEST].map(|behavior| {
        let (_replica, mut app) = started(libc, behavior);
        let mut errors = vec![app.ask("temporary mktemp aXXXXX")];
        for how in CREATING.split(' ') {
            for template in ["XXXXX", "aXXXXXXb", "missing/XXXXXX", "page/XXXXXX"] {
                errors.push(app.ask(&format!("temporary {how} {template}")));
            }
        }
        errors
    });
    assert!(now.iter().all(|it| it.starts_with("error ")), "{now:?}");
    assert_eq!(earlier, now);
}

fn replicas_get_different_free_names_in_a_shared_directory(libc: Libc) {
    let [one, other] = [(); 2].map(|()| {
        let mut replica = Replica::new(Behavior::LATEST);
        for name in ["own", "shared"] {
            fs::create_dir(replica.path(name)).expect("a directory");
            fs::set_permissions(replica.path(name), Permissions::from_mode(0o1777)).expect("ours");
        }
        let mut app = Process::start(replica.command(libc.app()).env("TMPDIR", "own"));
        ["mktemp own", "mktemp shared", "mkstemp shared"]
            .map(|how| replica.request(&mut app, &format!("temporary {how}/XXXXXX")))
    });
    assert_eq!(one[0], other[0]);
    assert_ne!(one[1], other[1]);
    assert_ne!(one[2], other[2]);
}
