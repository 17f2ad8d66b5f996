//! The PID namespace in which an app's first process has the id 2 on every replica.
//!
//! The guard creates it, and starts a second guard as its process 1. That one does a guard's work, and
//! all processes of the app end with it.

use std::fs::File;
use std::io::{self, Read as _};
use std::os::unix::process::CommandExt as _;
use std::process::Command;
use std::time::{Duration, Instant};

use caps::{CapSet, Capability};
use nix::errno::Errno;
use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};
use nix::sys::signal::{Signal, kill};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::{Pid, geteuid, getpgrp, getpid};

use super::process_table;
use crate::executable;

const MOUNTING: Capability = Capability::CAP_SYS_ADMIN;

/// The pause between checks for the end of processes.
const PAUSE: Duration = Duration::from_millis(10);

/// Returns a command that runs `byz` as process 1 of a new namespace. This process must have a mount
/// namespace of its own, and can start no thread or other process afterwards.
pub(super) fn create() -> io::Result<Command> {
    // The keys of System V objects come from process ids or inode numbers, which replicas share.
    unshare(CloneFlags::CLONE_NEWPID | CloneFlags::CLONE_NEWIPC)?;
    // Only process 1 can mount the new /proc, and only root keeps its capabilities across `exec`.
    if !geteuid().is_root() {
        for set in [CapSet::Inheritable, CapSet::Ambient] {
            caps::raise(None, set, MOUNTING).map_err(io::Error::other)?;
        }
    }
    // A mount may hide the program's path by now.
    let mut command = Command::new("/proc/self/exe");
    command.arg0(executable::path());
    Ok(command)
}

/// Process 1 of the namespace.
pub(super) struct Init {
    /// Lists its children, with the ids that they have outside.
    children: File,
}

impl Init {
    /// Makes `/proc` show the namespace. The next process that this thread starts is the app.
    pub(super) fn begin() -> io::Result<Self> {
        // Anywhere else, `signal_all` would reach every process of the user.
        if getpid().as_raw() != 1 {
            return Err(io::Error::other("this is not process 1"));
        }
        let children = File::open("/proc/thread-self/children")?;
        let flags = MsFlags::MS_NOSUID | MsFlags::MS_NODEV | MsFlags::MS_NOEXEC;
        mount(Some("proc"), "/proc", Some("proc"), flags, None::<&str>)?;
        // That takes it out of the ambient set too, so the app does not get it.
        caps::drop(None, CapSet::Inheritable, MOUNTING).map_err(io::Error::other)?;
        Ok(Self { children })
    }

    /// The id by which processes outside know the app. It must not have been collected.
    pub(super) fn outer_id(&self) -> io::Result<String> {
        let mut listed = String::new();
        (&self.children).read_to_string(&mut listed)?;
        // An orphan of the app may follow it.
        let first = listed.split_whitespace().next();
        Ok(first.ok_or(Errno::ESRCH)?.to_owned())
    }

    #[allow(clippy::unused_self, reason = "it proves that this is process 1")]
    pub(super) fn signal_all(&self, signal: Signal) {
        // All of them may have ended.
        let _ = kill(Pid::from_raw(-1), signal);
    }

    /// After the app's first process has ended: lets its daemons save their data within `timeout`.
    /// Its process group is killed, as it is without a namespace.
    #[allow(clippy::unused_self, reason = "it proves that this is process 1")]
    pub(super) fn end_daemons(&self, timeout: Duration) {
        for process in process_table::all().filter(|it| it.id != getpid()) {
            let signal = if process.group == getpgrp() {
                Signal::SIGKILL
            } else {
                Signal::SIGTERM
            };
            // It may have ended in this moment.
            let _ = kill(process.id, signal);
        }
        let started = Instant::now();
        while started.elapsed() < timeout {
            match waitpid(None, Some(WaitPidFlag::WNOHANG)) {
                Err(Errno::ECHILD) => return,
                Ok(WaitStatus::StillAlive) => std::thread::sleep(PAUSE),
                _ => {}
            }
        }
    }
}
