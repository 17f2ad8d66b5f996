//! The order of Rust's hash maps follows the request, and not the thread.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

use byzantine_determinism::Behavior;

use crate::libc::source;
use crate::replica::Replica;

static APP: LazyLock<PathBuf> = LazyLock::new(|| {
    let app = Path::new(env!("CARGO_TARGET_TMPDIR")).join("preload-maps");
    let mut rustc = Command::new("rustc");
    rustc.args(["--edition=2024", "-o"]).arg(&app);
    let status = rustc.arg(source("maps.rs")).status();
    assert!(status.expect("rustc runs").success());
    app
});

fn orders<const N: usize>(behavior: Behavior, lines: [&str; N]) -> [String; N] {
    let mut replica = Replica::new(behavior);
    let mut app = replica.start(&APP);
    lines.map(|line| replica.request(&mut app, line))
}

/// Old data: a replay needs what the earlier library did.
#[test]
fn any_thread_of_a_pool_lists_a_map_in_the_same_order() {
    for (behavior, agree) in [(Behavior::V7, false), (Behavior::LATEST, true)] {
        let [one, other] = [["0"; 5], ["2", "1", "2", "0", "0"]].map(|it| orders(behavior, it));
        assert_eq!(one == other, agree, "{behavior:?}: {one:?} {other:?}");
        assert_eq!(BTreeSet::from(one).len(), 5, "each request has its keys");
    }
}

/// A replay is faster, so a job runs during a later request.
#[test]
fn a_worker_that_reads_no_request_keeps_its_keys() {
    let [_, _, early, _] = orders(Behavior::LATEST, ["1", "job", "job", "1"]);
    let [_, _, _, late] = orders(Behavior::LATEST, ["1", "job", "1", "job"]);
    assert_eq!(early, late);
}
