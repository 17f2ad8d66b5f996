//! The order of Rust's hash maps follows the request, and not the thread.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

use byzantine_determinism::Behavior;

use crate::libc::{Libc, source};
use crate::replica::Replica;

fn app() -> PathBuf {
    let app = Path::new(env!("CARGO_TARGET_TMPDIR")).join("preload-maps");
    let mut rustc = Command::new("rustc");
    rustc.args(["--edition=2024", "-o"]).arg(&app);
    let status = rustc.arg(source("maps.rs")).status();
    assert!(status.expect("rustc runs").success());
    app
}

#[test]
fn any_thread_of_a_pool_lists_a_map_in_the_same_order() {
    let app = app();
    for (behavior, agree) in [(Behavior::V7, false), (Behavior::V8, true)] {
        let [one, other] = [[0, 0, 0, 0], [2, 1, 1, 0]].map(|threads| {
            let mut replica = Replica::new(behavior);
            let mut app = replica.start(&app);
            for command in ["list 0", "list 1", "list 2", "end 1", "end 1"] {
                replica.request(&mut app, command);
            }
            threads.map(|thread| replica.request(&mut app, &format!("list {thread}")))
        });
        assert_eq!(one == other, agree, "{behavior:?}: {one:?} {other:?}");
        assert_eq!(BTreeSet::from(one).len(), 4, "each request has its keys");
    }
}

#[test]
fn a_c_program_that_draws_with_the_same_flag_gets_new_bytes() {
    let mut replica = Replica::new(Behavior::V8);
    let mut app = replica.start(Libc::Host.app());
    assert_eq!(replica.request(&mut app, "beside repeater"), "different");
}
