//! Ends the shells that wrap an app, before the app itself is signalled.
//!
//! A shell that outlives its child by a moment collects that child's exit status, and dies with it.
//! A failed save would then pass for a clean stop. `crates/determinism/launcher/descendants.c` does
//! the same in a pod.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::{getpgrp, getpid};

use super::process_table::{self, Entry};

/// How long a process may take to die of a signal.
const DYING: Duration = Duration::from_secs(1);

/// Sends SIGTERM to each parent in the app that dies of it, and waits until it has. The app is this
/// process group, or every process if it `has_namespace`.
pub(super) fn end(has_namespace: bool) {
    let is_member = |it: &Entry| has_namespace || it.group == getpgrp();
    let member = |id| Entry::read(id).filter(is_member);
    let members = process_table::all().filter(is_member);
    let parents: BTreeSet<_> = members.map(|it| it.parent).collect();
    for id in parents {
        if id != getpid() && member(id).is_some_and(|it| !it.handles_sigterm) {
            // It may have ended in this moment.
            let _ = kill(id, Signal::SIGTERM);
            let started = Instant::now();
            while member(id).is_some_and(|it| it.is_running) && started.elapsed() < DYING {
                std::thread::sleep(Duration::from_millis(1));
            }
        }
    }
}
