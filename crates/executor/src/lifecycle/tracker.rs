//! Tracks which calls the app has executed and reports its health, for all state types.

use std::ops::Range;
use std::sync::Arc;

use byzantine_base::config::StateKind;
use byzantine_base::telemetry::detail::Detail;
use byzantine_consensus::Sequence;
use byzantine_store::snapshots::{Floor, Snapshots};
use byzantine_submission::Diverged;
use tokio::time::Instant;

use crate::app::app_state::AppState;
use crate::app::caller::Caller;
use crate::app::failure::ReplayError;
use crate::app::health::Health;
use crate::app::instance::Instance;
use crate::replay::{Replay, Replayer};

/// How many calls an app may be ahead of the history. An app that is further ahead is taken to have
/// the data of another service.
pub(super) const MAX_AHEAD: u64 = 64 * 1024;

/// Who starts the app again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Restarter {
    /// The kubelet or `byz run`, when the app's health asks for it.
    Platform,
    Sidecar,
}

/// The state that all strategies share. The tracker never calls a strategy.
pub(super) struct Tracker {
    pub(super) state: AppState,
    pub(super) health: Health,
    pub(super) replayer: Replayer,
    pub(super) snapshots: Arc<Snapshots>,
    pub(super) restarter: Restarter,
    /// The batch being executed, or else the last one that was.
    pub(super) executing: Sequence,
    /// The last call of the finished batches; the app is ready once it has executed that one.
    pub(super) due: u64,
    /// Whether batches that the journal had at startup may still arrive.
    pub(super) starting: bool,
    /// Why a replay last stopped at a differing write.
    pub(super) mismatch: Option<String>,
    /// Whether a replay that differs can be retried from another starting point. A halt is then not
    /// reported.
    pub(super) has_other_start: bool,
    /// An instance that may have executed a void write, and the write's ordinal. The strategy then
    /// discards the instance.
    pub(super) void_write: Option<(Instance, u64)>,
    /// A write that the next rebuild skips. The strategy first discards the state that includes it.
    pub(super) trial: Option<u64>,
    /// An instance that responds to no probe, and since when.
    pub(super) hung_since: Option<(Instance, Instant)>,
    /// The batch at which the last rebuild began. A divergence before it concerns an earlier
    /// instance.
    rebuilt_from: Sequence,
}

impl Tracker {
    pub(super) const fn new(health: Health, replayer: Replayer, snapshots: Arc<Snapshots>) -> Self {
        Self {
            state: AppState::Unknown,
            health,
            replayer,
            snapshots,
            restarter: Restarter::Platform,
            executing: Sequence(0),
            due: 0,
            starting: true,
            mismatch: None,
            has_other_start: false,
            void_write: None,
            trial: None,
            hung_since: None,
            rebuilt_from: Sequence(0),
        }
    }

    pub(super) const fn applied(&self) -> Option<u64> {
        self.state.applied()
    }

    pub(super) fn forget_state(&mut self) {
        self.state = AppState::Unknown;
    }

    pub(super) const fn is_unknown(&self) -> bool {
        matches!(self.state, AppState::Unknown)
    }

    /// Begins to track a new instance that has executed the calls up to `applied`.
    pub(super) fn begin_rebuild(&mut self, instance: Instance, applied: u64) {
        self.rebuilt_from = self.executing;
        self.replayer.start_over(&mut self.health);
        self.state.set_applied(instance, applied);
    }

    /// The instance in use, if it is the one that has executed this batch.
    pub(super) fn instance_of(&self, batch: Sequence) -> Option<Instance> {
        match &self.state {
            AppState::Current { instance, .. } if batch >= self.rebuilt_from => {
                Some(instance.clone())
            }
            _ => None,
        }
    }

    /// The instance and its last call, if it lacks calls of earlier batches.
    pub(super) fn lag(&self, app: &Caller) -> Option<(Instance, u64)> {
        let stateful = app.kind() != StateKind::None && !app.has_late_call();
        match &self.state {
            AppState::Current { instance, applied } if stateful && *applied < self.due => {
                Some((instance.clone(), *applied))
            }
            _ => None,
        }
    }

    pub(super) fn announce_if_up_to_date(&self, app: &Caller) {
        if self.applied().is_some() && !self.starting && self.lag(app).is_none() {
            self.health.healthy();
        }
    }

    /// Rule 48: the snapshot with which this app version began, unless the app has executed a later
    /// call.
    pub(super) fn unmet_floor(&self) -> Option<Floor> {
        let floor = self.snapshots.floor()?;
        floor.is_unmet(self.applied()?).then_some(floor)
    }

    /// Replays calls that all go to one instance.
    pub(super) async fn replay_calls(
        &mut self,
        app: &mut Caller,
        instance: &Instance,
        calls: Range<u64>,
    ) -> Result<(), ReplayError> {
        let end = calls.end;
        let replay = Replay {
            app,
            instance,
            state: &mut self.state,
            health: &mut self.health,
            calls,
            last_batch: self.executing,
            due: self.due,
        };
        self.replayer.run(replay).await?;
        if let (AppState::Current { applied, .. }, true) = (&mut self.state, end < u64::MAX) {
            // Ordinals that have no call to send count as executed.
            *applied = (*applied).max(end - 1);
        }
        Ok(())
    }

    pub(super) fn request_restart(&mut self, app: &mut Caller, instance: Instance, detail: Detail) {
        tracing::warn!(
            detail = detail.text,
            "the app cannot be used until it is restarted"
        );
        app.cancel_late_call();
        self.state = AppState::Invalid { instance };
        self.health
            .publish(detail, |it| it.diverged = Some(Diverged::Memory));
    }

    /// Withdraws the request for a restart once it has happened, so that it is not repeated.
    pub(super) fn withdraw_restart_request(&self) {
        if matches!(self.state, AppState::Invalid { .. }) {
            self.health
                .unhealthy("The app was restarted and is not responding yet.");
        }
    }

    /// Stops using an instance whose replay did not reproduce the certified history. No restart is
    /// requested, because the same app would differ again. If another instance appears, it gets a
    /// new replay.
    pub(super) fn halt(&mut self, instance: Instance, detail: Detail) {
        self.mismatch = Some(detail.text.clone());
        self.state = AppState::Invalid { instance };
        if self.has_other_start {
            return;
        }
        tracing::error!(
            detail = detail.text,
            "replay mismatch: this replica stays unready"
        );
        self.health.publish(detail, |it| it.replay_mismatch = true);
    }

    /// Forgets the last replay's mismatch, after the state that differed was discarded.
    pub(super) fn forget_mismatch(&mut self) {
        self.mismatch = None;
        self.replayer.start_over(&mut self.health);
    }

    /// Stops using an app that is far ahead, unless a snapshot from other replicas explains that.
    pub(super) fn refuse_if_foreign(&mut self, instance: Instance, applied: u64, ordinal: u64) {
        let near = |call: u64| applied.saturating_sub(call) <= MAX_AHEAD;
        let newest = || self.snapshots.newest_first().into_iter().next();
        if near(ordinal) || newest().is_some_and(|newest| near(newest.manifest.ordinal)) {
            return;
        }
        let detail = format!(
            "The app reports that it applied call {applied}, but call {ordinal} is next: its \
             data belongs to another service. Give this replica its own app data."
        );
        tracing::error!(detail, "the app's data belongs to another service");
        self.state = AppState::Invalid { instance };
        self.health.unhealthy(detail);
    }
}
