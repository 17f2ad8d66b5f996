//! The executor's part in switching app versions: it follows the [`Role`] of its version.
//!
//! The service's version executes batches and, when asked, hands over its state ([`old_version`]). Any
//! other version passes over batches, and a proposed one takes over the state ([`new_version`]).

mod command;
mod compare_paths;
mod new_version;
mod old_version;

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use byzantine_base::runtime::tasks::run_blocking;
use byzantine_config::Config;
use byzantine_consensus::{Execution, Sequence};
use byzantine_proof::{Change, Configuration, Handover, Step};
use byzantine_store::ledger::Ledger;
use byzantine_store::version_settings::VersionSettings;
use byzantine_store::versions::{self, Versions};
use byzantine_submission::ExecutorPort;
use new_version::Candidate;
use tokio::sync::watch;
use tokio::time::Instant;

use super::Executor;
use super::app::stamp::ordinal;
use super::outcome_log::OutcomeLog;
use crate::switch_role::{Attempt, Reached, Role, Roles};

/// Exists in the directory of a version that did not begin with a snapshot.
const REPLAYED: &str = "began-by-replay";

/// What the executor needs to take part in switches.
pub struct Switching {
    config: Arc<Config>,
    pub(super) roles: Roles,
    settings: Arc<VersionSettings>,
    versions: Arc<Versions>,
    pub(super) ledger: Arc<Ledger>,
    attempts: watch::Sender<Option<Attempt>>,
    /// The last role for which `hand_over_if_asked` has run, and when it must run again; `None`
    /// once its work is done.
    last_role: Option<(Role, Option<Instant>)>,
}

impl Switching {
    /// Prepares to follow `roles`, and to report each attempt at a switch through `attempts`.
    pub fn new(
        config: Arc<Config>,
        roles: Roles,
        settings: Arc<VersionSettings>,
        versions: Arc<Versions>,
        ledger: Arc<Ledger>,
        attempts: watch::Sender<Option<Attempt>>,
    ) -> Self {
        Self {
            config,
            roles,
            settings,
            versions,
            ledger,
            attempts,
            last_role: None,
        }
    }

    /// `None` while the work goes on.
    fn report(&self, role: &Role, result: Option<Result<Reached, String>>) {
        let role = role.clone();
        let attempt = result.map(|result| Attempt { role, result });
        self.attempts.send_replace(attempt);
    }

    /// The snapshot that this replica's app was last loaded from, as a new version.
    fn loaded(&self) -> Option<Reached> {
        match &*self.attempts.borrow() {
            Some(Attempt {
                role: Role::Loading(_),
                result: Ok(reached),
            }) => Some(*reached),
            _ => None,
        }
    }
}

/// Rule 48: whether a version has keys of its own for its starts, as far as the disk tells. In a
/// pod the app starts before the configurations are known; a wrong guess costs it one restart.
pub fn has_own_keys(config: &Config) -> bool {
    let (app, label) = (&config.app, config.app.label());
    let says_replay = |name: &&str| {
        let text = std::fs::read_to_string(config.keys.join(name)).unwrap_or_default();
        let next = Configuration::parse(&text).ok();
        let switch = next.as_ref().and_then(Configuration::switch);
        switch.is_some_and(|it| it.version == label && it.handover != Handover::Snapshot)
    };
    label != byzantine_proof::INITIAL_VERSION
        && (app.state.snapshot_path.is_some() || config.directory.is_some())
        && !versions::directory(&config.data, label)
            .join(REPLAYED)
            .exists()
        && !["proposed", "approved"].iter().any(says_replay)
}

impl Executor {
    /// Plays each role in turn, until the driver stops.
    pub(super) async fn follow_roles(&mut self) -> io::Result<()> {
        let log = &mut OutcomeLog::open(&self.outcome_log)?;
        let roles = self.switching.roles.clone();
        let mut first = None;
        loop {
            let role = roles.current();
            self.align_keys(&roles);
            if let Some(call) = roles.converted_after() {
                self.lifecycle.convert_after(call);
            }
            if role.executes() {
                self.assume_service(&roles).await;
                tokio::select! {
                    served = self.serve(first.take(), log) => return served,
                    () = roles.clone().until(|it| !it.executes()) => self.lifecycle.forget_state(),
                }
                self.lifecycle.end_idle()?;
            } else {
                self.lifecycle.end_idle()?;
                if !self.stand_aside(&role, &mut first).await {
                    return Ok(());
                }
            }
        }
    }

    /// Corrects the guess of [`has_own_keys`].
    fn align_keys(&mut self, roles: &Roles) {
        let Some(handover) = roles.handover() else {
            return;
        };
        let by_snapshot = handover == Handover::Snapshot;
        let marker: PathBuf = self
            .switching
            .versions
            .directory(roles.label())
            .join(REPLAYED);
        if !by_snapshot && !marker.exists() {
            // Without the marker, the next process corrects its guess in the same way.
            let _ = byzantine_files::write_atomically(&marker, b"");
        }
        let version = by_snapshot.then(|| roles.label());
        if self.lifecycle.app.inputs().use_keys_of(version) {
            self.lifecycle.distrust_running_instance();
        }
    }

    /// Rule 48: keeps the app as it is only if it holds the snapshot that the service resumed with.
    async fn assume_service(&mut self, roles: &Roles) {
        let Some(floor) = roles.floor() else { return };
        self.lifecycle.set_floor(floor).await;
        let loaded = self.switching.loaded();
        if loaded.and_then(|it| it.snapshot) != Some(floor.digest) {
            self.lifecycle.forget_state();
        }
        self.snapshots.skip_to(floor.sequence);
    }

    /// Plays a role of a version that is not the service's. False if the driver has stopped.
    async fn stand_aside(&mut self, role: &Role, first: &mut Option<Execution>) -> bool {
        let (lifecycle, switching) = (&mut self.lifecycle, &self.switching);
        let mut candidate = Candidate {
            lifecycle,
            switching,
        };
        let mut passed = None;
        let is_open = tokio::select! {
            () = candidate.play(role) => true,
            () = pass_over_all(&mut self.port, &switching.roles, &mut passed, first) => false,
        };
        if let Some(passed) = passed {
            self.note_passed(passed);
        }
        is_open
    }

    /// Passes over a batch if it belongs to another version, and returns whether it did.
    pub(super) async fn passes_over(&mut self, execution: &Execution) -> bool {
        if self.switching.roles.executes(execution.sequence) {
            return false;
        }
        let passed = Passed::of(execution);
        self.note_passed(passed);
        acknowledge(&self.port, execution).await;
        true
    }

    fn note_passed(&mut self, Passed { sequence, call }: Passed) {
        self.lifecycle.advance(sequence, call);
        self.snapshots.skip_to(sequence);
    }

    /// Rule 47: removes the files of a version whose switch was just aborted, since the old version may
    /// need their space to start.
    pub(super) async fn tidy_after_abort(&self) {
        let roles = &self.switching.roles;
        let is_abort = |step: &Arc<Step>| matches!(step.change(), Change::Abort);
        if roles.chain().steps().last().is_some_and(is_abort) && roles.current() == Role::Serving {
            self.tidy_versions().await;
        }
    }

    /// Removes the files of versions that are no longer needed.
    async fn tidy_versions(&self) {
        let (versions, chain) = (
            Arc::clone(&self.switching.versions),
            self.switching.roles.chain(),
        );
        run_blocking(move || versions.tidy(&chain)).await;
    }
}

/// How far batches of other versions were passed over.
#[derive(Clone, Copy)]
struct Passed {
    sequence: Sequence,
    call: u64,
}

impl Passed {
    fn of(execution: &Execution) -> Self {
        let last = execution.items.iter().rev().find_map(ordinal);
        Self {
            sequence: execution.sequence,
            call: last.unwrap_or_default(),
        }
    }
}

/// Passes over batches until the driver stops. The first batch of this version is put aside.
async fn pass_over_all(
    port: &mut ExecutorPort,
    roles: &Roles,
    passed: &mut Option<Passed>,
    first: &mut Option<Execution>,
) {
    loop {
        if first.is_none() {
            *first = port.executions.recv().await;
        }
        let Some(execution) = first.take() else {
            return;
        };
        if roles.executes(execution.sequence) {
            *first = Some(execution);
            return std::future::pending().await;
        }
        let mut next = Passed::of(&execution);
        next.call = next.call.max(passed.map_or(0, |it| it.call));
        *passed = Some(next);
        acknowledge(port, &execution).await;
    }
}

/// Rule 42: reports a batch without any outcome. The core then moves on, and sends no RESULT.
async fn acknowledge(port: &ExecutorPort, execution: &Execution) {
    if execution.recorded.is_none() {
        // A driver that has stopped also closes the queue of executions.
        port.outcomes.send(execution.sequence, Vec::new()).await;
    }
}
