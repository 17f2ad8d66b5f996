//! The old app version's part in a switch: it hands over its state once for the trial, and again at
//! the pause.

use std::sync::Arc;
use std::time::Duration;

use byzantine_base::config::StateKind;
use byzantine_base::runtime::tasks::run_blocking;
use byzantine_behavior::Feature;
use byzantine_config::Operation;
use byzantine_proof::{Digest, Handover, Switch};
use byzantine_store::directory_snapshots::{Erasure, RestartPoint};
use byzantine_store::snapshots::Snapshots;
use tokio::time::Instant;

use super::command::Ordered;
use crate::Executor;
use crate::app::instance::Instance;
use crate::lifecycle::directory::{REPORT_POLL, TIMES_WAIT};
use crate::snapshots::take_snapshot;
use crate::switch_role::{Pause, Reached, Role};

/// The pause before a failed snapshot is tried again.
const RETRY_PAUSE: Duration = Duration::from_secs(2);

/// How often the files of a running app are read before their changes count as a failure.
const EXPORT_ATTEMPTS: usize = 3;

/// The result of a handover, or `None` if the app is not ready for it yet.
type Given = Option<Result<Reached, String>>;

impl Executor {
    /// Hands over the app's state if the current role asks for that and it has not been done yet.
    /// Outside a switch, cleans up after earlier versions instead.
    pub(crate) async fn hand_over_if_asked(&mut self) {
        let role = self.switching.roles.current();
        if let Some((last, due)) = &self.switching.last_role
            && *last == role
            && due.is_none_or(|due| Instant::now() < due)
        {
            return;
        }
        let given = match &role {
            Role::Preparing(switch) => self.prepare(&role, switch).await,
            Role::Paused(pause) => self.hand_over(&role, pause).await,
            Role::Serving => {
                self.tidy_versions().await;
                None
            }
            Role::Trial(_) | Role::Loading(_) | Role::Standby(_) => return,
        };
        let switch = role.switch().map(|it| Operation::of_label(&it.version));
        let due = match &given {
            // A command that has failed is not run again.
            Some(_) if switch == Some(Some(Operation::Exec)) => None,
            None if role != Role::Serving => Some(Instant::now()),
            Some(Err(_)) => Some(Instant::now() + RETRY_PAUSE),
            _ => None,
        };
        self.switching.report(&role, given);
        self.switching.last_role = Some((role, due));
    }

    /// Whether the app was stopped for the pause, which has not ended.
    pub(crate) fn is_resting(&self) -> bool {
        self.lifecycle.app.kind() == StateKind::Directory
            && self.lifecycle.is_unknown()
            && matches!(&self.switching.last_role, Some((role @ Role::Paused(_), None))
                    if *role == self.switching.roles.current())
    }

    /// Takes a snapshot for the trial, between two batches. Each replica takes its own.
    async fn prepare(&mut self, role: &Role, switch: &Switch) -> Given {
        let (sequence, time) = (self.lifecycle.executing(), self.switching.ledger.time());
        let command = match self.switching.command(switch, true) {
            Ok(Ordered::Awaited) => return None,
            Ok(ordered) => ordered,
            Err(why) => return Some(Err(why)),
        };
        if switch.handover != Handover::Snapshot {
            return Some(Ok(Reached {
                sequence,
                snapshot: None,
            }));
        }
        let (instance, ordinal) = self.lifecycle.up_to_date()?;
        let point = self.lifecycle.point(sequence, ordinal, time.0);
        if let Ordered::Command(command) = command {
            if !self.lifecycle.stop_app(point).await {
                return None;
            }
            if let Err(why) = self.apply(&command, switch, (role, point)).await {
                return Some(Err(why));
            }
        }
        let given = self.give(&instance, switch, point).await;
        Some(given.map(|digest| Reached {
            sequence,
            snapshot: Some(digest),
        }))
    }

    /// Rule 46: takes the snapshot of the state at the pause.
    async fn hand_over(&mut self, role: &Role, pause: &Pause) -> Given {
        let reached = |snapshot| Reached {
            sequence: pause.sequence,
            snapshot,
        };
        let command = match self.switching.command(&pause.switch, false) {
            Ok(ordered) => ordered,
            Err(why) => return Some(Err(why)),
        };
        if pause.switch.handover != Handover::Snapshot {
            return Some(Ok(reached(None)));
        }
        let store = self.handover().ok();
        let taken = match store.and_then(|store| store.digest_at(pause.sequence)) {
            Some(taken) => Ok(taken),
            None => self.give_at_pause(role, pause, command).await?,
        };
        Some(match taken {
            Ok(own) => Ok(reached(Some(
                self.settle_times(role, pause).await.unwrap_or(own),
            ))),
            Err(why) => Err(why),
        })
    }

    async fn give_at_pause(
        &mut self,
        role: &Role,
        pause: &Pause,
        command: Ordered,
    ) -> Option<Result<Digest, String>> {
        let is_behind =
            self.switching.ledger.sequence() < pause.sequence || !self.port.executions.is_empty();
        if is_behind || matches!(command, Ordered::Awaited) {
            return None;
        }
        self.lifecycle.advance(pause.sequence, pause.ordinal);
        self.lifecycle.catch_up().await;
        let current = self.lifecycle.up_to_date();
        let (instance, _) = current.filter(|(_, applied)| *applied == pause.ordinal)?;
        let point = self
            .lifecycle
            .point(pause.sequence, pause.ordinal, pause.time);
        if let Err(why) = self.lifecycle.stop_at_pause(point).await? {
            return Some(Err(why));
        }
        if let Ordered::Command(command) = command
            && let Err(why) = self.apply(&command, &pause.switch, (role, point)).await
        {
            return Some(Err(why));
        }
        Some(self.give(&instance, &pause.switch, point).await)
    }

    /// Waits until the handover of a `Directory` app is certified, or has got the members' common
    /// modification times, and returns its digest. An orchestrator would abort the pause if it saw
    /// digests before that. `None` if times are not settled for this app.
    async fn settle_times(&self, role: &Role, pause: &Pause) -> Option<Digest> {
        let (handover, roles) = (self.handover().ok()?, &self.switching.roles);
        let store = handover.directories()?;
        let point = store.summary_at(pause.sequence)?.point;
        if !roles.chain().current().http().has(Feature::QuorumResponses) {
            return None;
        }
        store.retiming().open(point);
        handover.differences().news.send_replace(());
        let mut deadline = Instant::now() + Duration::from_millis(pause.switch.max_pause_ms / 2);
        while store.certified_ordinal().is_none()
            && store.retiming().open_at().is_some()
            && Instant::now() < deadline
            && roles.current() == *role
        {
            if handover.differences().is_split(point) {
                deadline = deadline.min(Instant::now() + TIMES_WAIT);
            }
            tokio::time::sleep(REPORT_POLL).await;
        }
        store.retiming().end();
        let settled = store.summary_at(pause.sequence)?.digest();
        store.continue_from(point, settled);
        Some(settled)
    }

    async fn give(
        &self,
        instance: &Instance,
        switch: &Switch,
        point: RestartPoint,
    ) -> Result<Digest, String> {
        // Rule 95: in a pod, the base is adopted data, which the version after a purge does not
        // get. The snapshot must then contain all files.
        let is_in_pod = self.switching.config.enrolment.is_some();
        let is_purge = Operation::of_label(&switch.version) == Some(Operation::Purge);
        let chain = self.switching.roles.chain();
        let erasure = Erasure {
            is_whole: is_purge && is_in_pod,
            empties_journals: is_purge && chain.current().http().has(Feature::PurgedJournals),
        };
        let taken = self.snapshot(instance, point, erasure).await;
        taken.map_err(|why| format!("The old version gave no snapshot: {why}."))
    }

    async fn snapshot(
        &self,
        instance: &Instance,
        point: RestartPoint,
        erasure: Erasure,
    ) -> Result<Digest, String> {
        let store = self.handover()?;
        store.clear();
        let Some(directories) = store.directories().cloned() else {
            let taken = take_snapshot(&store, &self.lifecycle.app, instance, point).await;
            return taken.map(|manifest| manifest.digest());
        };
        let export = move || {
            let mut attempts =
                (1..EXPORT_ATTEMPTS).map(|_| directories.export_with(point, erasure));
            attempts
                .find(Result::is_ok)
                .unwrap_or_else(|| directories.export_with(point, erasure))
        };
        let summary = run_blocking(export)
            .await
            .map_err(|error| error.to_string())?;
        Ok(summary.digest())
    }

    fn handover(&self) -> Result<Arc<Snapshots>, String> {
        let store = self
            .switching
            .versions
            .handover(self.switching.roles.label());
        store.map_err(|error| error.to_string())
    }
}
