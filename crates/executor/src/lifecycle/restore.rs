//! Rebuilds a `Memory` or `Durable` app: chooses a snapshot or waits for one, and replays the rest.

use std::ops::Range;

use byzantine_base::config::StateKind;
use byzantine_base::error::LedgerError;
use byzantine_consensus::Sequence;
use byzantine_recovery::replay::Planner;
use byzantine_recovery::{Progress, Rebuild};
use byzantine_store::snapshots::Stored;

use super::tracker::Tracker;
use super::upload::{Cause, Failure, upload};
use crate::app::caller::Caller;
use crate::app::failure::ReplayError;
use crate::app::instance::Instance;
use crate::app::probe::LONGEST_PAUSE;
use crate::lifecycle::data_marks::{DataMarks, Source};

const NO_SNAPSHOT_PATH: &str = "Earlier calls were pruned, and without app.state.snapshotPath \
    there is nothing else to rebuild the app from. Give this replica a copy of another replica's \
    app data.";

const FROM_OTHER_START: &str = "The replay differs, perhaps because a snapshot lacks random \
    numbers. Restart the app: it is rebuilt from another starting point.";

pub(super) struct Restorer {
    marks: DataMarks,
    order: Rebuild,
}

impl Restorer {
    pub(super) fn new(marks: DataMarks) -> Self {
        Self {
            marks,
            order: Rebuild::default(),
        }
    }

    pub(super) const fn marks(&mut self) -> &mut DataMarks {
        &mut self.marks
    }

    pub(super) fn distrust_snapshots(&mut self, tracker: &Tracker) {
        tracker.snapshots.distrust();
        self.order.diverged();
    }

    /// Restores a snapshot, if one is ahead of the app, and replays what came after.
    pub(super) async fn rebuild(
        &mut self,
        tracker: &mut Tracker,
        app: &mut Caller,
        instance: &Instance,
        end: u64,
    ) {
        self.order.begin_with(tracker.snapshots.origin());
        let progress = Progress {
            unmet_floor: tracker.unmet_floor(),
            ..Progress::default()
        };
        self.prepare(tracker, app, instance, progress).await;
        if let Some(applied) = tracker.applied() {
            self.replay(tracker, app, instance, applied + 1..end).await;
        }
        if tracker.applied().is_some() {
            self.order.finish();
        }
    }

    /// Restores snapshots until the app can take a replay, or its state must be determined again.
    async fn prepare(
        &mut self,
        tracker: &mut Tracker,
        app: &Caller,
        instance: &Instance,
        mut progress: Progress,
    ) {
        while let Some(applied) = tracker.applied() {
            (progress.applied, progress.is_restoring) = (applied, self.marks.is_restoring());
            let Some(step) = self.order.step(&progress) else {
                return;
            };
            if let Some(sequence) = step.required {
                self.await_snapshot(tracker, app, instance, sequence, step.ordinal)
                    .await;
            } else if !self.restore(tracker, app, instance, step.ordinal).await {
                continue;
            }
            // No usable snapshot precedes the version's first one, and the replay detects pruned
            // calls.
            progress = Progress::default();
        }
    }

    /// Replays these calls, and handles a failure.
    pub(super) async fn replay(
        &mut self,
        tracker: &mut Tracker,
        app: &mut Caller,
        instance: &Instance,
        calls: Range<u64>,
    ) {
        let mut result = tracker.replay_calls(app, instance, calls.clone()).await;
        while let (Err(ReplayError::MissingBody(batch)), Some(applied)) =
            (&result, tracker.applied())
        {
            tracker.snapshots.want(*batch);
            self.restore(tracker, app, instance, applied + 1).await;
            if self.marks.is_restoring() {
                self.await_snapshot(tracker, app, instance, *batch, 0).await;
            }
            result = match tracker.applied() {
                Some(applied) => {
                    tracker
                        .replay_calls(app, instance, applied + 1..calls.end)
                        .await
                }
                None => Ok(()),
            };
            if !matches!(result, Err(ReplayError::MissingBody(_))) {
                tracker.snapshots.satisfied();
            }
        }
        match result {
            Ok(()) => {}
            Err(ReplayError::History(LedgerError::Pruned { first, .. })) => {
                let progress = Progress {
                    pruned: Some(Sequence(first.saturating_sub(1))),
                    ..Progress::default()
                };
                self.prepare(tracker, app, instance, progress).await;
            }
            Err(ReplayError::Mismatch(_)) if self.gives_up_failed_write(tracker) => {}
            Err(error) => self.handle_error(tracker, app, instance, error).await,
        }
    }

    /// Handles a replay error. The replica halts only when the replays from a snapshot and from the
    /// version's initial state have both differed.
    async fn handle_error(
        &mut self,
        tracker: &mut Tracker,
        app: &mut Caller,
        instance: &Instance,
        error: ReplayError,
    ) {
        let has_both = tracker.snapshots.has_both_starts();
        let earlier = tracker.mismatch.take();
        tracker.has_other_start = self.order.has_other_start(has_both);
        tracker
            .handle_replay_error(app, instance.clone(), error)
            .await;
        let has_other_start = std::mem::take(&mut tracker.has_other_start);
        if tracker.mismatch.is_none() {
            tracker.mismatch = earlier;
            return;
        }
        self.order.differed(has_both);
        if let Some(detail) = tracker.mismatch.take_if(|_| has_other_start) {
            tracing::info!(detail, "trying another starting point");
            tracker
                .restart(app, instance.clone(), FROM_OTHER_START)
                .await;
        }
    }

    /// The snapshots in the order in which to try them, for a state that must include the call
    /// `ordinal`.
    fn choices(&self, tracker: &Tracker, ordinal: u64) -> Vec<Stored> {
        let mut all = tracker.snapshots.newest_first();
        let floor = tracker.snapshots.floor();
        if let Some(floor) = floor.filter(|it| self.order.is_from_origin() && it.ordinal >= ordinal)
        {
            all.sort_by_key(|it| it.manifest.sequence != floor.sequence);
        }
        all
    }

    /// Returns true if a write that had failed originally has succeeded in the replay. The data is
    /// then marked as wrong from that write on, and the next rebuild omits the write.
    fn gives_up_failed_write(&mut self, tracker: &mut Tracker) -> bool {
        let culprit = tracker.replayer.plan(Planner::take_culprit);
        let Some(call) = culprit.filter(|it| self.marks.add_failed_write(*it)) else {
            return false;
        };
        tracing::warn!(
            ordinal = call,
            "a write that had failed has succeeded in the replay; the next rebuild omits it"
        );
        self.give_up_from(tracker, call);
        true
    }

    /// Marks the data as diverged from the write `call` on, which has caused the last replay's
    /// mismatch.
    pub(super) fn give_up_from(&mut self, tracker: &mut Tracker, call: u64) {
        self.marks.set_diverged(call);
        self.supersede_stored_mismatch(tracker);
        tracker.forget_state();
    }

    /// Removes the stored record of the last mismatch, but only if the divergence is stored
    /// instead. One of the two must keep the data out of use.
    pub(super) fn supersede_stored_mismatch(&self, tracker: &Tracker) {
        if self.marks.has_recorded_divergence() {
            tracker.replayer.forget_stored_mismatch();
        }
    }

    /// Restores a snapshot that includes the call `ordinal`. Retries, and asks the peers for a
    /// snapshot at or after `sequence`, until that succeeds or the app's state becomes unknown.
    async fn await_snapshot(
        &mut self,
        tracker: &mut Tracker,
        app: &Caller,
        instance: &Instance,
        sequence: Sequence,
        ordinal: u64,
    ) {
        let mut changes = tracker.snapshots.changes();
        while tracker.applied().is_some() {
            changes.mark_unchanged();
            if self.restore(tracker, app, instance, ordinal).await {
                return;
            }
            if app.instances().current().as_ref() != Some(instance) {
                return tracker.forget_state();
            }
            let waiting = "Waiting for a snapshot from the other replicas.";
            tracker
                .health
                .rebuilding(match tracker.snapshots.report().trouble {
                    _ if app.snapshot_path().is_none() => NO_SNAPSHOT_PATH.to_owned(),
                    Some(why) => format!("{waiting} The last attempt failed: {why}"),
                    None => waiting.to_owned(),
                });
            tracker.snapshots.want(sequence);
            // A timeout only leads to another round.
            let _ = tokio::time::timeout(LONGEST_PAUSE, changes.changed()).await;
        }
    }

    /// Restores the first of [`Self::choices`] that includes the call `ordinal` and that the app
    /// accepts. Returns false if there is none.
    async fn restore(
        &mut self,
        tracker: &mut Tracker,
        app: &Caller,
        instance: &Instance,
        ordinal: u64,
    ) -> bool {
        for stored in self.choices(tracker, ordinal) {
            let manifest = &stored.manifest;
            if manifest.ordinal < ordinal || app.snapshot_path().is_none() || tracker.is_unknown() {
                break;
            }
            if stored.expected.is_some() && !Self::lacks_void_writes(tracker, &stored).await {
                continue;
            }
            let was_marked = self.marks.is_restoring();
            let source = stored
                .expected
                .map_or(Source::Trusted, |_| Source::SinglePeer);
            if let Err(error) = self.marks.begin_restore(source) {
                let why = format!("cannot record that a restore begins; check the disk: {error}");
                tracker.snapshots.note_trouble(&why);
                break;
            }
            tracker.health.rebuilding("Restoring a snapshot.");
            let Err(failure) = upload(&tracker.snapshots, &stored, app, instance).await else {
                self.marks.end_restore();
                tracker.snapshots.set_defect(manifest, None);
                tracker.snapshots.satisfied();
                tracker
                    .state
                    .set_applied(instance.clone(), manifest.ordinal);
                return true;
            };
            let is_intact = failure.cause.keeps_state(stored.expected.is_some())
                && (failure.cause == Cause::Unreadable
                    || app.kind() != StateKind::Durable
                    || app.prober().ask_applied().await.ok() == tracker.applied());
            if !was_marked && is_intact {
                self.marks.end_restore();
            }
            Self::restore_failed(tracker, &stored, &failure);
        }
        false
    }

    /// Returns true if a single peer's snapshot contains no void write, and discards it if it does.
    /// Its certified state digest cannot show that, because the state was certified before the
    /// write became void.
    async fn lacks_void_writes(tracker: &mut Tracker, stored: &Stored) -> bool {
        let had = tracker.replayer.had_approved_void(
            stored.manifest.sequence,
            stored.manifest.ordinal,
            &tracker.health,
        );
        let had = had.await;
        match &had {
            Ok(true) => tracker.snapshots.discard(stored, "it has a void write"),
            Ok(false) => {}
            Err(error) => tracker.snapshots.note_trouble(&error.to_string()),
        }
        matches!(had, Ok(false))
    }

    fn restore_failed(tracker: &mut Tracker, stored: &Stored, Failure { why, cause }: &Failure) {
        let sequence = stored.manifest.sequence.0;
        tracing::warn!(sequence, why, "cannot restore the app from a snapshot");
        if let Some(defect) = cause.defect(stored.expected.is_some()) {
            tracker.snapshots.set_defect(&stored.manifest, Some(defect));
            tracker.snapshots.note_trouble(why);
        } else {
            tracker.snapshots.discard(stored, why);
        }
        if *cause == Cause::Interrupted {
            tracker.forget_state();
        }
    }
}
