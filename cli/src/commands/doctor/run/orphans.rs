//! Ends the processes that have left an instance's process group, such as daemons.
//!
//! An instance's guard ends only that group. The doctor therefore becomes a subreaper: every
//! descendant that loses its parent becomes the doctor's child.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use byzantine_cli_base::output;
use byzantine_host::app::process_table;
use nix::sys::prctl::set_child_subreaper;
use nix::sys::signal::{Signal, kill};
use nix::sys::wait::{WaitPidFlag, waitpid};
use nix::unistd::Pid;

use crate::error::CliError;

/// How long killed processes may take to end, and the pause between two checks.
const DYING: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(5);

/// The orphaned processes of the instances. They are also ended when this value is dropped.
pub(crate) struct Orphans {
    /// The children of a shell that replaced itself with this program.
    inherited: BTreeSet<Pid>,
}

impl Orphans {
    pub(crate) fn adopt() -> Result<Self, CliError> {
        set_child_subreaper(true).map_err(|errno| CliError::Runtime {
            source: errno.into(),
        })?;
        Ok(Self {
            inherited: children(),
        })
    }

    /// Kills the orphans and their descendants. No instance may be running, because its guard is
    /// also a child of this process.
    pub(crate) fn end(&self) {
        let started = Instant::now();
        loop {
            let left = Vec::from_iter(&children() - &self.inherited);
            if left.is_empty() {
                return;
            }
            if started.elapsed() > DYING {
                let left = output::summary(&left);
                return output::warn(format_args!(
                    "cannot end these processes of the app: {left}"
                ));
            }
            for id in left {
                // A process that survives is found again in the next iteration.
                let _ = kill(id, Signal::SIGKILL);
                let _ = waitpid(id, Some(WaitPidFlag::WNOHANG));
            }
            std::thread::sleep(PAUSE);
        }
    }
}

impl Drop for Orphans {
    fn drop(&mut self) {
        self.end();
    }
}

fn children() -> BTreeSet<Pid> {
    let own = process_table::all().filter(|it| it.parent == Pid::this());
    own.map(|it| it.id).collect()
}
