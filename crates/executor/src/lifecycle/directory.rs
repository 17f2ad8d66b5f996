//! Rebuilds a `Directory` app, which the sidecar stops and starts itself.
//!
//! The app's files are trusted only from a start that the sidecar asked for until the next restart
//! point. After a crash or a divergence, the files are restored from a snapshot and the later calls
//! are replayed.

use std::time::Duration;

use byzantine_base::error::LedgerError;
use byzantine_consensus::Sequence;
use byzantine_recovery::PointCause;
use byzantine_recovery::directory::{self, PointStep};
use byzantine_recovery::replay::Event;
use byzantine_store::directory_snapshots::RestartPoint;
use tokio::time::Instant;

use super::tracker::Tracker;
use crate::app::app_state::AppState;
use crate::app::caller::Caller;
use crate::app::failure::ReplayError;
use crate::app::instance::Instance;
use crate::app::probe::LONGEST_PAUSE;
use crate::lifecycle::backoff::RebuildBackoff;
use crate::lifecycle::restart_points::{Checked, RestartPoints, StopFailure};

/// The pause before an app that has failed to start is tried again. Its kept files can be adopted
/// meanwhile.
const START_PAUSE: Duration = Duration::from_secs(10);

const DOES_NOT_START: &str = "The app exits at each start on its restored files, so its replay cannot \
    begin. Next: see its log, and correct it.";

const OFFERED: &str = "The app was stopped in order by `byz recover --from-files`, and its files are \
    kept.";

pub(super) struct Directory {
    points: RestartPoints,
    rebuilds: RebuildBackoff,
    /// How often the app has fallen back to a certified snapshot since its last successful rebuild.
    fallbacks: u32,
    /// Whether the running replay has asked the peers for a snapshot because a request's body is
    /// missing.
    wants_snapshot: bool,
    /// Whether the last replay has differed.
    has_differed: bool,
    /// Whether a replay has differed since the app served last.
    is_muted: bool,
    /// When to try again to start an app that has failed to start.
    next_start: Option<Instant>,
}

impl Directory {
    pub(super) fn new(points: RestartPoints) -> Self {
        Self {
            points,
            rebuilds: RebuildBackoff::default(),
            fallbacks: 0,
            wants_snapshot: false,
            has_differed: false,
            is_muted: false,
            next_start: None,
        }
    }

    pub(super) const fn points(&mut self) -> &mut RestartPoints {
        &mut self.points
    }

    pub(super) const fn as_points(&self) -> &RestartPoints {
        &self.points
    }

    /// Restores the files, starts a new instance, and replays the calls before `end`.
    pub(super) async fn reconcile(&mut self, tracker: &mut Tracker, app: &mut Caller, end: u64) {
        app.cancel_late_call();
        if std::mem::take(&mut self.has_differed) {
            self.points.point_state().tell(directory::Event::Resumed);
            tracker.snapshots.satisfied();
        }
        let differences = tracker.snapshots.differences();
        let owed = (self.is_muted && differences.is_active()).then(|| differences.lock().owed());
        tracker.replayer.set_owed(owed.unwrap_or(u64::MAX));
        tracker.replayer.suspect(app.take_dropped());
        let (started, applied) = self.points.restore(app, &tracker.health, tracker.due).await;
        self.next_start = started.is_err().then(|| Instant::now() + START_PAUSE);
        let instance = match started {
            Ok(instance) => instance,
            Err(instance) => {
                self.note_difference(applied + 1);
                return tracker.halt(instance, DOES_NOT_START.into());
            }
        };
        tracing::info!(applied, "restored the app's files and started it");
        tracker.begin_rebuild(instance, applied);
        self.replay(tracker, app, end).await;
        if tracker.applied().is_some() {
            self.fallbacks = 0;
            self.rebuilds.agrees(Instant::now());
        }
    }

    /// Replays the calls before `end`, and passes the restart points between them.
    pub(super) async fn replay(&mut self, tracker: &mut Tracker, app: &mut Caller, end: u64) {
        let end = if end == u64::MAX {
            tracker.due + 1
        } else {
            end
        };
        while let AppState::Current { instance, applied } = &tracker.state
            && applied + 1 < end
        {
            let (instance, next, last) = (instance.clone(), applied + 1, self.points.last_call());
            if last < next {
                self.pass_restart_point(tracker, app, &instance).await;
            } else {
                let calls = next..end.min(last + 1);
                if let Err(error) = tracker.replay_calls(app, &instance, calls).await {
                    self.handle_replay_error(tracker, app, instance, error)
                        .await;
                }
            }
        }
        self.check_files(tracker, app).await;
        if std::mem::take(&mut self.wants_snapshot) {
            tracker.snapshots.satisfied();
        }
    }

    fn note_difference(&mut self, call: u64) {
        (self.has_differed, self.is_muted) = (true, true);
        self.points
            .point_state()
            .tell(directory::Event::Halted(call));
    }

    /// Halts an app that the sidecar has stopped, and treats it as if its replay had differed at
    /// `call`.
    fn halt_stopped(
        &mut self,
        of: (&mut Tracker, &Caller),
        last: Instance,
        call: u64,
        why: String,
    ) {
        let (tracker, app) = of;
        tracker.replayer.observe(Event::Stopped);
        self.note_difference(call);
        // The stop has changed the current instance. Halt that one, or it would be rebuilt.
        tracker.halt(app.instances().current().unwrap_or(last), why.into());
    }

    /// Rule 86: compares the app's files with the kept files if that is due. Returns true if it
    /// was.
    async fn check_files(&mut self, tracker: &mut Tracker, app: &Caller) -> bool {
        let (instance, applied) = match &tracker.state {
            AppState::Current { instance, applied } if self.points.is_check_due(*applied) => {
                (instance.clone(), *applied)
            }
            _ => return false,
        };
        match self.points.check_files(&tracker.health).await {
            Checked::Passed => tracker.health.rebuilding("The app is catching up."),
            Checked::Rebuild => {
                tracker.replayer.observe(Event::Stopped);
                tracker.forget_state();
            }
            Checked::Held(why) => {
                // A snapshot from this replay would be mistaken for a later one, and end the halt.
                self.points.discard_uncertified().await;
                self.halt_stopped((tracker, app), instance, applied, why);
            }
        }
        true
    }

    /// Passes the restart point before the app's next call, if there is one. The next call must
    /// already be ordered.
    pub(super) async fn pass_restart_point(
        &mut self,
        tracker: &mut Tracker,
        app: &mut Caller,
        instance: &Instance,
    ) {
        let is_checked = self.check_files(tracker, app).await;
        let Some(applied) = tracker.applied().filter(|_| !is_checked) else {
            return;
        };
        let error = match self.points.find().await {
            Ok(_) if applied < self.points.last_call() => return,
            Ok(Some(point)) => return self.pass(tracker, app, point, applied).await,
            Ok(None) => ReplayError::MissingCall(applied + 1),
            Err(error) => error.into(),
        };
        self.handle_replay_error(tracker, app, instance.clone(), error)
            .await;
    }

    /// Rule 66: passes the restart points that an idle app has reached, before a call waits for them.
    pub(super) async fn pass_idle_points(&mut self, tracker: &mut Tracker, app: &mut Caller) {
        if self.check_files(tracker, app).await {
            tracker.announce_if_up_to_date(app);
        }
        while let AppState::Current { instance, applied } = &tracker.state
            && self.points.may_have_reached(*applied)
            && !app.has_late_call()
            && app.instances().current().as_ref() == Some(instance)
        {
            let (instance, applied) = (instance.clone(), *applied);
            match self.points.find().await {
                Ok(Some(point)) if point.0.ordinal <= applied => {
                    self.pass(tracker, app, point, applied).await;
                }
                Ok(_) => return,
                Err(error) => {
                    return self
                        .handle_replay_error(tracker, app, instance, error.into())
                        .await;
                }
            }
        }
    }

    /// Passes a restart point by an adoption, a skip or a restart. `applied` exceeds the point's
    /// ordinal only by calls that have not changed the app.
    async fn pass(
        &mut self,
        tracker: &mut Tracker,
        app: &mut Caller,
        (point, cause): (RestartPoint, PointCause),
        applied: u64,
    ) {
        if let PointCause::Adoption(digest) = cause {
            self.points.adopt(digest, point);
            return self
                .await_snapshot(tracker, point.ordinal, point.sequence)
                .await;
        }
        match self.points.approach(point, &tracker.health).await {
            PointStep::Skipped => return,
            PointStep::Restore => return tracker.forget_state(),
            PointStep::Restart => {}
        }
        let passed = self.points.pass((point, cause), app, &tracker.health).await;
        if !matches!(passed, Err(StopFailure::Crashed)) {
            tracker.replayer.observe(Event::Stopped);
        }
        match passed {
            Ok(instance) if self.points.keeps_files(point, &tracker.health).await => {
                tracker.state.set_applied(instance, applied);
                // An administrator's pause must begin before the next call.
                self.offer_files(tracker, app).await;
            }
            _ => tracker.forget_state(),
        }
    }

    async fn handle_replay_error(
        &mut self,
        tracker: &mut Tracker,
        app: &mut Caller,
        instance: Instance,
        error: ReplayError,
    ) {
        let next = tracker.applied().unwrap_or_default() + 1;
        if matches!(error, ReplayError::Mismatch(_)) {
            app.serving().note_outvoted();
        }
        match error {
            ReplayError::Mismatch(detail) if self.falls_back().await => {
                tracing::warn!(
                    detail = detail.text,
                    "the replay from an uncertified snapshot differs"
                );
                tracker.forget_state();
            }
            ReplayError::Mismatch(_) => {
                self.note_difference(next);
                tracker.handle_replay_error(app, instance, error).await;
            }
            ReplayError::History(LedgerError::Pruned { first, .. }) => {
                self.await_snapshot(tracker, next, Sequence(first.saturating_sub(1)))
                    .await;
            }
            ReplayError::MissingBody(_) if self.points.newest() > tracker.applied() => {
                tracker.forget_state();
            }
            ReplayError::MissingBody(batch) => {
                tracker.snapshots.want(batch);
                self.wants_snapshot = true;
            }
            error => tracker.handle_replay_error(app, instance, error).await,
        }
    }

    /// Waits for a snapshot that includes `call`, which no replay can reach. Asks the peers for one
    /// at or after `sequence`.
    async fn await_snapshot(&mut self, tracker: &mut Tracker, call: u64, sequence: Sequence) {
        let mut changes = tracker.snapshots.changes();
        while self.points.newest() < Some(call) {
            tracker
                .health
                .rebuilding("Waiting for a snapshot from the other replicas.");
            tracker.snapshots.want(sequence);
            // A timeout only leads to another round.
            let _ = tokio::time::timeout(LONGEST_PAUSE, changes.changed()).await;
        }
        tracker.snapshots.satisfied();
        tracker.forget_state();
    }

    /// Schedules the rebuild of an outvoted app. Its files may have been wrong since any earlier
    /// call, so all uncertified snapshots are discarded.
    ///
    /// Until the rebuild is due, the app gets no calls and this replica's answers are lost.
    pub(super) async fn discard(
        &mut self,
        tracker: &mut Tracker,
        app: &mut Caller,
        instance: Instance,
    ) {
        let detail = "A response of this app differed from the one that the other replicas \
                      agreed on. It is rebuilt from the last certified snapshot.";
        let pause = self.rebuilds.schedule(Instant::now()).unwrap_or_default();
        if pause.is_zero() {
            tracing::warn!(detail, "rebuilding the app");
        } else {
            let pause = humantime::format_duration(pause);
            tracing::warn!(
                detail,
                "the app has diverged again; the next rebuild is in {pause}"
            );
        }
        tracker.health.rebuilding(detail);
        app.serving().note_outvoted();
        self.points.discard_uncertified().await;
        app.cancel_late_call();
        tracker.state = AppState::Invalid { instance };
        self.end_pause_if_due(tracker);
    }

    /// Lets the rebuild of a halted app begin if its backoff or `START_PAUSE` has passed. An app
    /// whose replay has differed is rebuilt once a later snapshot has arrived, and an app that was
    /// halted to keep its files once they are no longer needed.
    pub(super) fn end_pause_if_due(&mut self, tracker: &mut Tracker) {
        let is_due =
            |it| it <= Instant::now() && !self.points.point_state().member().awaits_adoption();
        let starts_again = self.next_start.is_some_and(is_due);
        if matches!(tracker.state, AppState::Invalid { .. })
            && (self.rebuilds.take_due(Instant::now())
                || starts_again
                || self.has_differed
                    && (self.points.has_later_snapshot() || self.points.may_resume()))
        {
            tracker.forget_state();
        }
    }

    /// Rule 83: discards the app's state if it was restarted at a point that the members skip.
    pub(super) async fn follow_skips(&mut self, tracker: &mut Tracker, app: &mut Caller) {
        if !tracker.is_unknown() && self.points.is_overruled() {
            tracing::warn!("the other replicas skip the last restart point; rebuilding the app");
            self.points.discard_uncertified().await;
            app.cancel_late_call();
            tracker.forget_state();
        }
    }

    /// Rule 84: records that the app serves, if it has executed every call. Has the app rebuilt if
    /// the other replicas have certified different files.
    pub(super) fn note_if_serving(&mut self, tracker: &mut Tracker, app: &mut Caller) {
        let is_up_to_date = |it: &u64| !tracker.starting && *it >= tracker.due;
        let Some(applied) = tracker.applied().filter(is_up_to_date) else {
            return;
        };
        self.is_muted = false;
        if !self.points.note_serving(app, &tracker.health, applied) {
            tracing::warn!("the other replicas have certified other files; rebuilding the app");
            tracker.replayer.observe(Event::Stopped);
            tracker.forget_state();
        }
    }

    /// Halts the serving app if the administrator has asked for its files.
    pub(super) async fn offer_files(&mut self, tracker: &mut Tracker, app: &mut Caller) {
        if let AppState::Current { instance, applied } = &tracker.state
            && self.points.take_offer(app, *applied)
        {
            let (instance, ordinal) = (instance.clone(), *applied);
            let at = RestartPoint {
                sequence: tracker.executing,
                ordinal,
                time: 0,
            };
            self.points.offer_files(at, app, &tracker.health).await;
            self.halt_stopped((tracker, app), instance, ordinal + 1, OFFERED.to_owned());
        }
    }

    /// Rule 85: if the app's replay has differed, starts the app on the files that the
    /// administrator has approved, as a trial.
    pub(super) async fn try_files(&mut self, tracker: &mut Tracker, app: &mut Caller) {
        if self.has_differed
            && matches!(tracker.state, AppState::Invalid { .. })
            && let Some(instance) = self.points.try_files(app).await
        {
            tracker.state = AppState::Invalid { instance };
        }
    }

    /// Discards the uncertified snapshots after a replay mismatch. Returns true if one of them may
    /// have been the cause, so that a replay from an earlier snapshot is worth trying.
    async fn falls_back(&mut self) -> bool {
        // After the first fallback, any uncertified snapshot comes from the replay that has
        // differed.
        let discarded = self.points.discard_uncertified().await && self.fallbacks == 0;
        self.fallbacks += u32::from(discarded);
        discarded
    }
}
