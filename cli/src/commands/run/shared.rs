//! What the monitors of a run's processes share: the phase, and which replicas have crashed.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use byzantine_host::console::Console;
use byzantine_proof::Membership;
use tokio::sync::watch;
use tokio::task::block_in_place;

use super::databases::Observed;
use super::directory::RunDirectory;

/// How far the run, or one replica, has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Phase {
    Running,
    /// Sidecars answer what they accepted, with their apps alive.
    StoppingSidecars,
    StoppingApps,
    /// Everything is killed.
    Killing,
}

/// The last crash of a replica's processes.
#[derive(Debug, Clone)]
pub(super) struct Crash {
    /// How it ended, with its last output.
    pub(super) text: String,
    /// Whether the process was given up.
    pub(super) is_final: bool,
}

pub(super) struct Shared {
    pub(super) console: Console,
    pub(super) phase: Arc<watch::Sender<Phase>>,
    /// Whether the service has been ready in this run.
    pub(super) ready: watch::Receiver<bool>,
    /// Whether this run has said that its `Memory` app writes files.
    pub(super) has_mentioned_files: AtomicBool,
    /// Whether it has said that a reader cannot start, since one last did start.
    pub(super) has_reported_readers: AtomicBool,
    databases: Observed,
    members: watch::Receiver<Membership>,
    crashes: Mutex<BTreeMap<usize, Crash>>,
    expects_crashes: AtomicBool,
    /// Whether an error is ending the run.
    has_failed: AtomicBool,
}

impl Shared {
    pub(super) fn new(
        console: Console,
        phase: Arc<watch::Sender<Phase>>,
        ready: watch::Receiver<bool>,
        members: watch::Receiver<Membership>,
    ) -> Self {
        Self {
            console,
            phase,
            ready,
            members,
            has_mentioned_files: AtomicBool::new(false),
            has_reported_readers: AtomicBool::new(false),
            databases: Observed::default(),
            crashes: Mutex::default(),
            expects_crashes: AtomicBool::new(false),
            has_failed: AtomicBool::new(false),
        }
    }

    /// Records a crash. Returns whether it ends the run, because more than f members are given up.
    pub(super) fn note_crash(&self, replica: usize, crash: Crash) -> bool {
        let mut crashes = self.crashes();
        if crashes
            .get(&replica)
            .is_none_or(|earlier| !earlier.is_final)
        {
            crashes.insert(replica, crash);
        }
        let members = self.members.borrow();
        let given_up = crashes.range(..members.n()).filter(|(_, it)| it.is_final);
        given_up.count() > members.f() && !self.expects_crashes()
    }

    /// Before a `Memory` app is stopped: reads its databases if the whole run ends in order.
    pub(super) async fn observe_databases(&self, run: &RunDirectory, replica: usize) {
        let (phase, members) = (*self.phase.borrow(), self.members.borrow().clone());
        if (Phase::StoppingSidecars..Phase::Killing).contains(&phase)
            && let Err(error) = block_in_place(|| self.databases.add(run, replica, &members))
        {
            let text = format!("cannot record the app's databases for the next start: {error}");
            self.console.warn(text).await;
        }
    }

    /// Ends the run because of an error.
    pub(super) fn fail(&self) {
        self.has_failed.store(true, Ordering::Relaxed);
        raise(&self.phase, Phase::StoppingSidecars);
    }

    pub(super) fn has_given_up(&self) -> bool {
        self.has_failed.load(Ordering::Relaxed) || self.crashes().values().any(|it| it.is_final)
    }

    pub(super) fn last_crash(&self, replica: usize) -> Option<Crash> {
        self.crashes().get(&replica).cloned()
    }

    pub(super) fn forget(&self, replica: usize) {
        self.crashes().remove(&replica);
    }

    pub(super) fn expect_crashes(&self, expected: bool) {
        self.expects_crashes.store(expected, Ordering::Relaxed);
    }

    /// Whether a new app version is being tried.
    pub(super) fn expects_crashes(&self) -> bool {
        self.expects_crashes.load(Ordering::Relaxed)
    }

    fn crashes(&self) -> MutexGuard<'_, BTreeMap<usize, Crash>> {
        self.crashes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Phases are never left backwards.
pub(super) fn raise(phase: &watch::Sender<Phase>, next: Phase) {
    phase.send_if_modified(|now| {
        let later = *now < next;
        if later {
            *now = next;
        }
        later
    });
}
