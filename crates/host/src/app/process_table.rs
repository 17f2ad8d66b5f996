//! What `/proc/ID/stat` says about each process.

use std::fs;

use nix::sys::signal::Signal;
use nix::unistd::Pid;

/// The fields, as proc(5) numbers them.
const STATE: usize = 3;
const PARENT: usize = 4;
const GROUP: usize = 5;
const FLAGS: usize = 9;
const SIGNAL_MASKS: [usize; 3] = [32, 33, 34];

/// The flag of a process that has begun to exit.
const EXITING: u64 = 4;

/// The state of one process at the time when `/proc` was read.
#[allow(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub struct Entry {
    /// The process ID, as seen from the namespace of `/proc`.
    pub id: Pid,
    /// The ID of the parent process.
    pub parent: Pid,
    pub(super) group: Pid,
    pub(super) is_running: bool,
    /// Whether it runs, or sleeps until a signal or an event. Any other notices SIGSTOP before it goes on.
    pub(super) is_awake: bool,
    pub(super) has_ended: bool,
    /// Whether it blocks, ignores or catches SIGTERM.
    pub(super) handles_sigterm: bool,
}

impl Entry {
    pub(super) fn read(id: Pid) -> Option<Self> {
        let bytes = fs::read(format!("/proc/{id}/stat")).ok()?;
        let text = String::from_utf8_lossy(&bytes);
        // The name before it may contain anything.
        let fields: Vec<_> = text.rsplit_once(") ")?.1.split(' ').collect();
        let field = |number: usize| fields.get(number - STATE).copied();
        let count = |number| field(number)?.parse::<u64>().ok();
        let process = |number| field(number)?.parse().ok().map(Pid::from_raw);
        let masks = SIGNAL_MASKS.into_iter().filter_map(count);
        Some(Self {
            id,
            parent: process(PARENT)?,
            group: process(GROUP)?,
            is_running: matches!(field(STATE)?, "R" | "D"),
            is_awake: matches!(field(STATE)?, "R" | "S"),
            has_ended: count(FLAGS)? & EXITING != 0,
            handles_sigterm: masks.fold(0, |all, it| all | it) >> (Signal::SIGTERM as i32 - 1) & 1
                == 1,
        })
    }
}

/// Every process that this one can see.
pub fn all() -> impl Iterator<Item = Entry> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    let ids = entries.filter_map(|it| it.file_name().to_str()?.parse().ok());
    ids.map(Pid::from_raw).filter_map(Entry::read)
}
