//! Rebuilds a `Memory` or `Durable` app: chooses a snapshot or waits for one, and replays the rest.
//!
//! A `Memory` app is rebuilt in a new process, and a process whose state is in doubt is never used again.
//! A `Durable` app reports the last call that it has applied, and the replay continues from there.

use std::io;
use std::ops::Range;

use byzantine_base::config::StateKind;
use byzantine_base::error::LedgerError;
use byzantine_consensus::Sequence;
use byzantine_recovery::replay::{Event, Planner};
use byzantine_recovery::{Progress, differences};
use byzantine_store::snapshots::Stored;
use byzantine_submission::Diverged;

use super::data_marks::Source;
use super::phase::Phase;
use super::upload::{Cause, Failure, upload};
use super::{Lifecycle, MAX_AHEAD, served_record};
use crate::app::failure::ReplayError;
use crate::app::instance::Instance;
use crate::app::probe::LONGEST_PAUSE;

const USED: &str = "This app instance may have executed calls whose responses are unknown here. \
                    Restart the app: it is rebuilt by replay.";

const NO_SNAPSHOT_PATH: &str = "Earlier calls were pruned, and without app.state.snapshotPath \
    there is nothing else to rebuild the app from. Give this replica a copy of another replica's \
    app data.";

const FROM_OTHER_START: &str = "The replay differs, perhaps because a snapshot lacks random \
    numbers. Restart the app: it is rebuilt from another starting point.";

impl Lifecycle {
    pub(super) async fn reconcile_memory(&mut self, end: u64) {
        let Some(instance) = self.next_instance().await else {
            return;
        };
        if self.is_unknown() && self.resume(&instance) {
            return;
        }
        let used = match self.phase.get() {
            Phase::Doubtful { instance: old } | Phase::Halted { instance: old } => *old == instance,
            Phase::Running { instance: old, .. } if *old == instance => return,
            Phase::Running { .. } => false,
            _ => self.app.instances().may_have_been_used(&instance),
        };
        if std::mem::take(&mut self.distrusts_instance) || used {
            return self.request_restart(instance, USED.into());
        }
        tracing::info!("rebuilding a new app instance");
        self.app.instances().mark_used(&instance);
        self.marks.end_restore();
        self.begin_rebuild(instance.clone(), 0);
        self.snapshots
            .differences()
            .tell(differences::Event::Rebuilt(None));
        self.rebuild(&instance, end).await;
    }

    /// Requests a restart of `instance`, whose state is wrong. Returns false if the idle record
    /// could not be cleared, so that the next sidecar process might continue with this instance.
    pub(super) fn discard_memory(&mut self, instance: Instance) -> bool {
        self.distrust_snapshots();
        self.request_restart(instance, byzantine_status::Cause::Outvoted.into());
        self.idle.clear().is_ok()
    }

    /// Before a wait for a batch: writes the idle record of an up-to-date `Memory` app, or else clears it.
    pub(crate) fn begin_idle(&mut self) -> io::Result<()> {
        if self.app.kind() != StateKind::Memory {
            return Ok(());
        }
        match self.phase.get() {
            Phase::Running { instance, applied }
                if *applied >= self.due && !self.app.has_late_call() =>
            {
                let (instance, applied) = (instance.clone(), *applied);
                self.note_served(&instance);
                self.idle.set(&instance, applied)
            }
            _ => self.idle.clear(),
        }
    }

    fn note_served(&mut self, instance: &Instance) {
        let (instances, is_new) = (self.app.instances(), self.served.as_ref() != Some(instance));
        if let Some(file) = instances.file()
            && is_new
            && instances.current().as_ref() == Some(instance)
        {
            self.served = Some(instance.clone());
            if let Err(error) = served_record::record(file, self.health.has_differences()) {
                tracing::warn!(%error, "cannot record that the app serves; check the disk");
            }
        }
    }

    /// Clears the idle record. Call this before the app's state changes.
    pub(crate) fn end_idle(&mut self) -> io::Result<()> {
        match self.app.kind() {
            StateKind::Memory => self.idle.clear(),
            _ => Ok(()),
        }
    }

    /// Takes over an instance that an earlier sidecar process left idle, and returns whether it did.
    /// An app that is far ahead of the ledger, or not past the first snapshot of its version, is
    /// rebuilt.
    fn resume(&mut self, instance: &Instance) -> bool {
        let floor = self.snapshots.floor().map(|it| it.ordinal);
        let fits =
            |applied: &u64| Some(*applied) > floor && applied.saturating_sub(self.due) <= MAX_AHEAD;
        let applied = self.idle.applied(instance).filter(fits);
        let (Some(applied), false) = (applied, self.distrusts_instance) else {
            return false;
        };
        if self.idle.clear().is_err() {
            return false;
        }
        tracing::info!(applied, "continuing with the running app instance");
        self.phase.run(instance.clone(), applied);
        true
    }

    pub(super) async fn reconcile_durable(&mut self, end: u64) {
        let Some(instance) = self.next_instance().await else {
            return;
        };
        let applied = match self.app.prober().ask_applied().await {
            Ok(applied) => applied,
            Err(detail) => {
                self.health.unhealthy(detail);
                if !self.check_for_hang().await {
                    tokio::time::sleep(LONGEST_PAUSE).await;
                }
                return;
            }
        };
        self.hung_since = None;
        self.app.instances().mark_used(&instance);
        self.replayer.observe(Event::Stored(applied));
        if let Some(detail) = self.replayer.stored_mismatch(applied).await {
            return self.halt(instance, detail.into());
        }
        if self.marks.diverged_at().is_some() {
            // The sidecar may have stopped after it wrote the mark and before this step.
            self.distrust_snapshots();
        }
        let marks = &mut self.marks;
        if applied == 0 {
            marks.note_empty();
            let rebuilt = differences::Event::Rebuilt(None);
            self.snapshots.differences().tell(rebuilt);
        }
        match marks.diverged_at() {
            Some(ordinal) if applied >= ordinal => {
                let detail = format!(
                    "The app's data has differed from the other replicas' since call \
                     {ordinal}. Remove its data and restart it: it is rebuilt by replay."
                );
                tracing::error!(detail, "the app cannot be used with this data");
                self.phase.enter(Phase::Halted { instance });
                self.health
                    .publish(detail, |it| it.diverged = Some(Diverged::Data));
            }
            _ => {
                marks.clear_diverged();
                let (last_failed, culprits) = (marks.last_failed(), marks.failed_writes());
                self.replayer.plan(|it| it.resume(last_failed, culprits));
                self.phase.run(instance.clone(), applied);
                self.rebuild(&instance, end).await;
            }
        }
    }

    /// Marks the app's data as wrong if it includes the call `ordinal` or a later one.
    pub(super) fn discard_from(&mut self, ordinal: u64) {
        self.marks.set_diverged(ordinal);
        self.distrust_snapshots();
        self.forget_state();
    }

    pub(super) fn distrust_snapshots(&mut self) {
        self.snapshots.distrust();
        self.order.diverged();
    }

    /// Restores a snapshot, if one is ahead of the app, and replays what came after.
    pub(super) async fn rebuild(&mut self, instance: &Instance, end: u64) {
        self.order.begin_with(self.snapshots.origin());
        let progress = Progress {
            unmet_floor: self.unmet_floor(),
            ..Progress::default()
        };
        self.restore_as_needed(instance, progress).await;
        if let Some(applied) = self.applied() {
            self.replay_or_restore(instance, applied + 1..end).await;
        }
        if self.applied().is_some() {
            self.order.finish();
        }
    }

    /// Restores snapshots until the app can take a replay, or its state must be determined again.
    async fn restore_as_needed(&mut self, instance: &Instance, mut progress: Progress) {
        while let Some(applied) = self.applied() {
            (progress.applied, progress.is_restoring) = (applied, self.marks.is_restoring());
            let Some(step) = self.order.step(&progress) else {
                return;
            };
            if let Some(sequence) = step.required {
                self.restore_when_available(instance, sequence, step.ordinal)
                    .await;
            } else if !self.restore_snapshot(instance, step.ordinal).await {
                continue;
            }
            // No usable snapshot precedes the version's first one, and the replay detects pruned
            // calls.
            progress = Progress::default();
        }
    }

    /// Replays these calls, and handles a failure.
    pub(super) async fn replay_or_restore(&mut self, instance: &Instance, calls: Range<u64>) {
        let mut result = self.replay_calls(instance, calls.clone()).await;
        while let (Err(ReplayError::MissingBody(batch)), Some(applied)) = (&result, self.applied())
        {
            self.snapshots.want(*batch);
            self.restore_snapshot(instance, applied + 1).await;
            if self.marks.is_restoring() {
                self.restore_when_available(instance, *batch, 0).await;
            }
            result = match self.applied() {
                Some(applied) => self.replay_calls(instance, applied + 1..calls.end).await,
                None => Ok(()),
            };
            if !matches!(result, Err(ReplayError::MissingBody(_))) {
                self.snapshots.satisfied();
            }
        }
        match result {
            Ok(()) => {}
            Err(ReplayError::History(LedgerError::Pruned { first, .. })) => {
                let progress = Progress {
                    pruned: Some(Sequence(first.saturating_sub(1))),
                    ..Progress::default()
                };
                self.restore_as_needed(instance, progress).await;
            }
            Err(ReplayError::Mismatch(_)) if self.gives_up_failed_write() => {}
            Err(error) => self.try_other_start(instance, error).await,
        }
    }

    /// Handles a replay error. The replica halts only when the replays from a snapshot and from the
    /// version's initial state have both differed.
    async fn try_other_start(&mut self, instance: &Instance, error: ReplayError) {
        let has_both = self.snapshots.has_both_starts();
        let earlier = self.mismatch.take();
        self.has_other_start = self.order.has_other_start(has_both);
        self.handle_replay_error(instance.clone(), error).await;
        let has_other_start = std::mem::take(&mut self.has_other_start);
        if self.mismatch.is_none() {
            self.mismatch = earlier;
            return;
        }
        self.order.differed(has_both);
        if let Some(detail) = self.mismatch.take_if(|_| has_other_start) {
            tracing::info!(detail, "trying another starting point");
            self.restart(instance.clone(), FROM_OTHER_START).await;
        }
    }

    /// The snapshots in the order in which to try them, for a state that must include the call
    /// `ordinal`.
    fn choices(&self, ordinal: u64) -> Vec<Stored> {
        let mut all = self.snapshots.newest_first();
        let floor = self.snapshots.floor();
        if let Some(floor) = floor.filter(|it| self.order.is_from_origin() && it.ordinal >= ordinal)
        {
            all.sort_by_key(|it| it.manifest.sequence != floor.sequence);
        }
        all
    }

    /// Returns true if a write that had failed originally has succeeded in the replay. The data is
    /// then marked as wrong from that write on, and the next rebuild omits the write.
    fn gives_up_failed_write(&mut self) -> bool {
        let culprit = self.replayer.plan(Planner::take_culprit);
        let Some(call) = culprit.filter(|it| self.marks.add_failed_write(*it)) else {
            return false;
        };
        tracing::warn!(
            ordinal = call,
            "a write that had failed has succeeded in the replay; the next rebuild omits it"
        );
        self.give_up_from(call);
        true
    }

    /// Marks the data as diverged from the write `call` on, which has caused the last replay's
    /// mismatch.
    pub(super) fn give_up_from(&mut self, call: u64) {
        self.marks.set_diverged(call);
        self.supersede_stored_mismatch();
        self.forget_state();
    }

    /// Removes the stored record of the last mismatch, but only if the divergence is stored
    /// instead. One of the two must keep the data out of use.
    pub(super) fn supersede_stored_mismatch(&self) {
        if self.marks.has_recorded_divergence() {
            self.replayer.forget_stored_mismatch();
        }
    }

    /// Restores a snapshot that includes the call `ordinal`. Retries, and asks the peers for a
    /// snapshot at or after `sequence`, until that succeeds or the app's state becomes unknown.
    async fn restore_when_available(
        &mut self,
        instance: &Instance,
        sequence: Sequence,
        ordinal: u64,
    ) {
        let mut changes = self.snapshots.changes();
        while self.applied().is_some() {
            changes.mark_unchanged();
            if self.restore_snapshot(instance, ordinal).await {
                return;
            }
            if self.app.instances().current().as_ref() != Some(instance) {
                return self.forget_state();
            }
            let waiting = "Waiting for a snapshot from the other replicas.";
            self.health
                .rebuilding(match self.snapshots.report().trouble {
                    _ if self.app.snapshot_path().is_none() => NO_SNAPSHOT_PATH.to_owned(),
                    Some(why) => format!("{waiting} The last attempt failed: {why}"),
                    None => waiting.to_owned(),
                });
            self.snapshots.want(sequence);
            // A timeout only leads to another round.
            let _ = tokio::time::timeout(LONGEST_PAUSE, changes.changed()).await;
        }
    }

    /// Restores the first of [`Self::choices`] that includes the call `ordinal` and that the app
    /// accepts. Returns false if there is none.
    async fn restore_snapshot(&mut self, instance: &Instance, ordinal: u64) -> bool {
        for stored in self.choices(ordinal) {
            let manifest = &stored.manifest;
            if manifest.ordinal < ordinal || self.app.snapshot_path().is_none() || self.is_unknown()
            {
                break;
            }
            if stored.expected.is_some() && !self.lacks_void_writes(&stored).await {
                continue;
            }
            let was_marked = self.marks.is_restoring();
            let source = stored
                .expected
                .map_or(Source::Trusted, |_| Source::SinglePeer);
            if let Err(error) = self.marks.begin_restore(source) {
                let why = format!("cannot record that a restore begins; check the disk: {error}");
                self.snapshots.note_trouble(&why);
                break;
            }
            self.health.rebuilding("Restoring a snapshot.");
            let Err(failure) = upload(&self.snapshots, &stored, &self.app, instance).await else {
                self.marks.end_restore();
                self.snapshots.set_defect(manifest, None);
                self.snapshots.satisfied();
                self.phase.run(instance.clone(), manifest.ordinal);
                return true;
            };
            let is_intact = failure.cause.keeps_state(stored.expected.is_some())
                && (failure.cause == Cause::Unreadable
                    || self.app.kind() != StateKind::Durable
                    || self.app.prober().ask_applied().await.ok() == self.applied());
            if !was_marked && is_intact {
                self.marks.end_restore();
            }
            self.restore_failed(&stored, &failure);
        }
        false
    }

    /// Returns true if a single peer's snapshot contains no void write, and discards it if it does.
    /// Its certified state digest cannot show that, because the state was certified before the
    /// write became void.
    async fn lacks_void_writes(&mut self, stored: &Stored) -> bool {
        let had = self.replayer.had_approved_void(
            stored.manifest.sequence,
            stored.manifest.ordinal,
            &self.health,
        );
        let had = had.await;
        match &had {
            Ok(true) => self.snapshots.discard(stored, "it has a void write"),
            Ok(false) => {}
            Err(error) => self.snapshots.note_trouble(&error.to_string()),
        }
        matches!(had, Ok(false))
    }

    fn restore_failed(&mut self, stored: &Stored, Failure { why, cause }: &Failure) {
        let sequence = stored.manifest.sequence.0;
        tracing::warn!(sequence, why, "cannot restore the app from a snapshot");
        if let Some(defect) = cause.defect(stored.expected.is_some()) {
            self.snapshots.set_defect(&stored.manifest, Some(defect));
            self.snapshots.note_trouble(why);
        } else {
            self.snapshots.discard(stored, why);
        }
        if *cause == Cause::Interrupted {
            self.forget_state();
        }
    }
}
