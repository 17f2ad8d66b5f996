//! A guard's record of how its `Directory` app has ended, where `byz run` has not asked for that end.

use std::ffi::OsString;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::time::{Duration, Instant};

use byzantine_store::StopRecord;
use nix::errno::Errno;
use nix::sys::signal::Signal;
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use serde::{Deserialize, Serialize};

use super::process::{is_orderly, was_killed};

/// How long after the app's first process the watchers of the preloaded library may end.
const WATCHERS_END: Duration = Duration::from_secs(1);

/// How long an app may take for the write that it has when `byz run` is killed. It gets no other.
const LAST_WRITE: Duration = Duration::from_secs(1);

/// The pause between checks for the end of that write, or of processes.
const PAUSE: Duration = Duration::from_millis(10);

/// What the guard of a replica's app must know for that.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Saving {
    /// The sidecar's data directory.
    pub(crate) ledger: PathBuf,
    /// The directory that holds the app's files.
    pub(crate) replica: PathBuf,
    pub(crate) grace: Duration,
}

impl Saving {
    /// The option of `byz guard`.
    pub(super) fn option(&self) -> Option<OsString> {
        Some(format!("--saving={}", serde_json::to_string(self).ok()?).into())
    }

    pub(super) fn parse(value: &str) -> Result<Self, serde_json::Error> {
        serde_json::from_str(value)
    }

    /// While the returned file is open, a later `byz run` leaves the app alone.
    pub(super) fn announce(&self) -> Option<File> {
        let file = StopRecord::file(&self.ledger).ok()?;
        file.lock_shared().ok().map(|()| file)
    }

    /// Whether the guard of an earlier `byz run` still lets its app save.
    pub fn is_under_way(ledger: &Path) -> bool {
        let is_locked = |file: File| match file.try_lock() {
            // A child that another thread is starting holds a copy of the descriptor for a moment.
            Ok(()) => file.unlock().is_err(),
            Err(error) => matches!(error, std::fs::TryLockError::WouldBlock),
        };
        StopRecord::file(ledger).is_ok_and(is_locked)
    }

    /// The app has ended unasked. Nobody sees a signal that goes to the app alone, but a server that
    /// ends in order between two writes, with all its processes, has got one.
    pub(super) fn note_exit(&self, status: &io::Result<ExitStatus>) {
        if let Some(record) = StopRecord::begin(&self.ledger).filter(|it| !it.is_writing())
            && status.as_ref().is_ok_and(|it| is_orderly(*it))
            && has_saved(status, Instant::now() + WATCHERS_END)
        {
            record.finish(true);
        }
    }

    /// `byz run` was killed. `None` if the app has not served, and so has nothing to save.
    pub(super) fn begin(&self) -> Option<StopRecord> {
        let deadline = Instant::now() + LAST_WRITE;
        loop {
            let record = StopRecord::begin(&self.ledger)?;
            if !record.is_writing() || Instant::now() >= deadline {
                return Some(record);
            }
            std::thread::sleep(PAUSE);
        }
    }

    /// Records the end of an app that has just got SIGTERM. `wait` returns its status, if that comes
    /// within the given time.
    pub(super) fn finish(
        &self,
        record: &StopRecord,
        wait: impl FnOnce(Duration) -> Option<io::Result<ExitStatus>>,
    ) {
        let deadline = Instant::now() + self.grace;
        match wait(self.grace) {
            // It may have died before the signal.
            Some(status) if was_killed(&status) => return,
            status => record.finish(status.is_some_and(|it| has_saved(&it, deadline))),
        }
        // Nobody is left to read a warning.
        let _ = StopRecord::sync(&self.ledger, std::slice::from_ref(&self.replica));
    }
}

/// Whether the first process has ended in order, and all others do by the deadline. The guard is a
/// subreaper, so they include daemons.
fn has_saved(first: &io::Result<ExitStatus>, deadline: Instant) -> bool {
    const TERMINATED: i32 = 128 + Signal::SIGTERM as i32;
    let mut is_clean = first.as_ref().is_ok_and(|it| is_orderly(*it));
    loop {
        match waitpid(None, Some(WaitPidFlag::WNOHANG)) {
            Err(Errno::ECHILD) => return is_clean,
            Ok(WaitStatus::Exited(_, code)) => is_clean &= matches!(code, 0 | TERMINATED),
            Ok(WaitStatus::Signaled(_, signal, _)) => is_clean &= signal == Signal::SIGTERM,
            _ if Instant::now() >= deadline => return false,
            _ => std::thread::sleep(PAUSE),
        }
    }
}
