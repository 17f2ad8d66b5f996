//! Pauses the processes below a reader's guard, and reports their locks, as the launcher does in a pod.

use std::fs;
use std::io::{self, ErrorKind};
use std::os::unix::ffi::OsStrExt as _;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::sys::signal::{Signal, kill};
use nix::sys::statvfs::{FsFlags, statvfs};
use nix::unistd::Pid;

use super::process_table::Entry;

/// How long processes may take to stop, and the pause between two looks at them.
const PAUSING: Duration = Duration::from_secs(2);
const PAUSE: Duration = Duration::from_micros(200);

/// Stops the app's processes, and returns whether that has succeeded. Guards go on, because they must
/// end the app if `byz` is killed. So this also waits until they have started it. This blocks.
pub(crate) fn pause(guard: Pid) -> bool {
    let deadline = Instant::now() + PAUSING;
    while Instant::now() < deadline {
        if Entry::read(guard).is_none_or(|it| it.has_ended) {
            return true;
        }
        let all = signal(guard, Signal::SIGSTOP);
        let threads = all.iter().flat_map(|it| threads(*it));
        if !all.is_empty() && threads.filter_map(Entry::read).all(|it| !it.is_awake) {
            // None has forked before it stopped.
            if below(guard) == all {
                return true;
            }
        }
        std::thread::sleep(PAUSE);
    }
    false
}

pub(crate) fn resume(guard: Pid) {
    signal(guard, Signal::SIGCONT);
}

/// The reply to `REPORT_LOCKS`. This blocks.
pub(crate) fn locks(guard: Pid) -> io::Result<Vec<u8>> {
    let mut report = Vec::new();
    for process in below(guard) {
        match add_locks(process, &mut report) {
            Err(error) if Entry::read(process).is_some_and(|it| !it.has_ended) => {
                return Err(error);
            }
            _ => {}
        }
    }
    report.push(0);
    Ok(report)
}

fn add_locks(process: Pid, report: &mut Vec<u8>) -> io::Result<()> {
    let directory = PathBuf::from(format!("/proc/{process}"));
    for descriptor in fs::read_dir(directory.join("fd"))? {
        let descriptor = descriptor?;
        match statvfs(&descriptor.path()) {
            Ok(mount) if mount.flags().contains(FsFlags::ST_RDONLY) => {}
            Err(Errno::EACCES) => return Err(Errno::EACCES.into()),
            _ => continue,
        }
        let info = fs::read_to_string(directory.join("fdinfo").join(descriptor.file_name()));
        match info.and_then(|info| Ok((fs::read_link(descriptor.path())?, info))) {
            Ok((path, info)) if info.contains("\nlock:") => {
                let parts = [path.as_os_str().as_bytes(), b"\0", info.as_bytes(), b"\0"];
                report.extend(parts.concat());
            }
            Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
            _ => {}
        }
    }
    Ok(())
}

/// Returns the processes that it was sent to.
fn signal(guard: Pid, signal: Signal) -> Vec<Pid> {
    let all = below(guard);
    for process in &all {
        // It may have ended in this moment.
        let _ = kill(*process, signal);
    }
    all
}

/// The guard collects orphans, so even a daemon stays below it.
pub(super) fn below(guard: Pid) -> Vec<Pid> {
    let (mut pending, mut found) = (vec![guard], Vec::new());
    let program = |process| fs::read_link(format!("/proc/{process}/exe")).ok();
    let ours = program(guard);
    while let Some(process) = pending.pop() {
        for thread in threads(process) {
            let listed = fs::read_to_string(format!("/proc/{process}/task/{thread}/children"));
            let listed = listed.unwrap_or_default();
            let children = listed.split_whitespace().filter_map(|it| it.parse().ok());
            pending.extend(children.map(Pid::from_raw));
        }
        found.extend((program(process) != ours).then_some(process));
    }
    found
}

pub(super) fn threads(process: Pid) -> impl Iterator<Item = Pid> {
    let entries = fs::read_dir(format!("/proc/{process}/task"));
    let names = entries.into_iter().flatten().flatten();
    (names.filter_map(|it| it.file_name().to_str()?.parse().ok())).map(Pid::from_raw)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reader_whose_guard_has_ended_counts_as_paused() {
        let mut guard = std::process::Command::new("true").spawn().unwrap();
        assert!(pause(Pid::from_raw(guard.id().cast_signed())));
        guard.wait().unwrap();
    }
}
