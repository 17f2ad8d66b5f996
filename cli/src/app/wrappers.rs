//! Ends the shells that wrap an app, before the app itself is signalled.
//!
//! A shell that outlives its child by a moment collects that child's exit status, and dies with it.
//! A failed save would then pass for a clean stop. `crates/determinism/launcher/descendants.c` does
//! the same in a pod.

use std::collections::BTreeSet;
use std::fs;
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, getpgrp, getpid};

/// How long a process may take to die of a signal.
const DYING: Duration = Duration::from_secs(1);

/// Fields of `/proc/ID/stat`, as proc(5) numbers them.
const STATE: usize = 3;
const PARENT: usize = 4;
const GROUP: usize = 5;
const SIGNAL_MASKS: [usize; 3] = [32, 33, 34];

struct Process {
    parent: i32,
    group: i32,
    is_running: bool,
    /// Whether it blocks, ignores or catches SIGTERM.
    handles_sigterm: bool,
}

impl Process {
    fn read(id: i32) -> Option<Self> {
        let bytes = fs::read(format!("/proc/{id}/stat")).ok()?;
        let text = String::from_utf8_lossy(&bytes);
        // The name before it may contain anything.
        let fields: Vec<_> = text.rsplit_once(") ")?.1.split(' ').collect();
        let field = |number: usize| fields.get(number - STATE).copied();
        let mask = |number| field(number)?.parse::<u64>().ok();
        let masks = SIGNAL_MASKS.into_iter().filter_map(mask);
        Some(Self {
            parent: field(PARENT)?.parse().ok()?,
            group: field(GROUP)?.parse().ok()?,
            is_running: matches!(field(STATE)?, "R" | "D"),
            handles_sigterm: masks.fold(0, |all, it| all | it) >> (Signal::SIGTERM as i32 - 1) & 1
                == 1,
        })
    }
}

/// Sends SIGTERM to each parent in this process group that dies of it, and waits until it has.
pub(super) fn end() {
    let member = |id| Process::read(id).filter(|it| it.group == getpgrp().as_raw());
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    let ids = entries.filter_map(|it| it.file_name().to_str()?.parse().ok());
    let parents: BTreeSet<_> = ids.filter_map(member).map(|it| it.parent).collect();
    for id in parents {
        if id != getpid().as_raw() && member(id).is_some_and(|it| !it.handles_sigterm) {
            // It may have ended in this moment.
            let _ = kill(Pid::from_raw(id), Signal::SIGTERM);
            let started = Instant::now();
            while member(id).is_some_and(|it| it.is_running) && started.elapsed() < DYING {
                std::thread::sleep(Duration::from_millis(1));
            }
        }
    }
}
