//! Rebuilds the app when necessary, so that it has executed every earlier call exactly once before
//! it gets the next one.
//!
//! [`Lifecycle`] decides when the app must be rebuilt, and the [`Strategy`] of its state type does
//! the work. Both keep what they know about the app in the [`Tracker`].

pub(super) mod backoff;
pub(super) mod data_marks;
mod directory;
mod durable;
pub(super) mod idle_record;
mod memory;
pub(super) mod outvoted;
mod restart;
pub(crate) mod restart_points;
mod restore;
pub(super) mod served_record;
mod strategy;
mod switch;
mod tracker;
mod unordered_reads;
pub(super) mod upload;
mod voids;

use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use byzantine_base::config::{ReplayCheck, StateKind};
use byzantine_base::telemetry::detail::Detail;
use byzantine_config::ReadPaths;
use byzantine_consensus::{Execution, Sequence};
use byzantine_recovery::replay::Event;
use byzantine_store::snapshots::Snapshots;
use data_marks::DataMarks;
use directory::Directory;
use idle_record::IdleRecord;
use outvoted::Doubts;
use strategy::Strategy;
use tokio::time::Instant;
use tracker::{Restarter, Tracker};
pub(super) use unordered_reads::Readiness;

use super::app::app_state::AppState;
use super::app::caller::{CallResult, Caller};
use super::app::failure::CallFailure;
use super::app::health::Health;
use super::app::instance::Instance;
use super::readers::Readers;
use super::replay::Replayer;
use crate::lifecycle::restart_points::RestartPoints;

/// How often an idle app that is up to date gets a health check.
const HEALTH_INTERVAL: Duration = Duration::from_secs(1);

const CATCHING_UP: &str = "The replica is waiting for an earlier write that exceeds app.timeout. \
                           The app is restarted if that lasts; see its log for the cause.";

/// Tracks which calls the app has executed, and rebuilds the app if its state is wrong or unknown.
pub(super) struct Lifecycle {
    tracker: Tracker,
    strategy: Strategy,
    doubts: Doubts,
    health_checked: Instant,
    /// Whether the latest call that exceeded `app.timeout` is in a batch that was fetched from
    /// peers, already certified.
    was_late_call_fetched: bool,
}

impl Lifecycle {
    pub(super) fn new(
        kind: StateKind,
        health: Health,
        replayer: Replayer,
        snapshots: Arc<Snapshots>,
        idle: IdleRecord,
        (marks, doubts): (DataMarks, Doubts),
    ) -> Self {
        Self {
            tracker: Tracker::new(health, replayer, snapshots),
            strategy: Strategy::of(kind, idle, marks),
            doubts,
            health_checked: Instant::now(),
            was_late_call_fetched: false,
        }
    }

    /// Selects the strategy for a `Directory` app, which the sidecar stops and starts itself.
    pub(super) fn set_restart_points(&mut self, points: RestartPoints) {
        self.strategy = Strategy::Directory(Box::new(Directory::new(points)));
        self.tracker.restarter = Restarter::Sidecar;
    }

    /// Registers the readers of a `Directory` app, so that they are stopped whenever its main
    /// process is.
    pub(super) fn set_readers(&mut self, readers: Readers) {
        if let Strategy::Directory(directory) = &mut self.strategy {
            *directory.points().readers() = Some(readers);
        }
    }

    pub(super) fn readers(&mut self) -> Option<&mut Readers> {
        match &mut self.strategy {
            Strategy::Directory(directory) => directory.points().readers().as_mut(),
            _ => None,
        }
    }

    /// Makes sure that no reader holds a lock or an open transaction. Call this before the main
    /// process gets a call.
    pub(super) async fn before_write(&mut self) {
        if let Some(readers) = self.readers() {
            readers.before_write().await;
        }
    }

    /// Returns `result`, unless the main process has dropped the connection and left a hot journal,
    /// which keeps readers from the database until the next write. The call then counts as a crash,
    /// and a rebuild undoes it.
    ///
    /// A call with a response is never undone. A proxy in the app may respond before or after its worker
    /// has died, so only some replicas would undo what that worker had committed.
    pub(super) async fn unless_unfinished(
        &mut self,
        app: &Caller,
        result: CallResult,
    ) -> CallResult {
        if matches!(result, Err(CallFailure::Dropped))
            && app.separates_readers(self.tracker.executing)
            && let Some(readers) = self.readers()
            && let Some(journal) = readers.hot_journal(app.last_sent()).await
        {
            return Err(CallFailure::Unfinished(journal));
        }
        result
    }

    pub(super) fn set_replay_check(&mut self, mode: ReplayCheck) {
        let is_strict = mode == ReplayCheck::Strict;
        self.tracker.replayer.plan(|it| it.set_strict(is_strict));
    }

    pub(super) fn set_read_paths(&mut self, paths: ReadPaths) {
        self.tracker.replayer.set_read_paths(paths);
    }

    /// Sets the batch that is being executed, which is the last one that a replay may reach.
    pub(super) const fn set_executing(&mut self, sequence: Sequence) {
        self.tracker.executing = sequence;
    }

    /// Passes a committed batch to the search for the next restart point.
    pub(super) fn observe(&mut self, execution: &Execution) {
        if let Strategy::Directory(directory) = &mut self.strategy {
            directory.points().observe(execution);
        }
    }

    /// Sets the last call that the app must have executed to be ready.
    pub(super) const fn set_due(&mut self, ordinal: u64) {
        self.tracker.due = ordinal;
    }

    /// Ends the startup. Call this for a new batch, which follows all batches from the journal.
    pub(super) const fn end_startup(&mut self) {
        self.tracker.starting = false;
    }

    /// The last call that the app is known to have executed.
    pub(super) const fn applied(&self) -> Option<u64> {
        self.tracker.state.applied()
    }

    pub(super) fn set_applied(&mut self, instance: Instance, ordinal: u64) {
        self.tracker.hung_since = None;
        let replayer = &mut self.tracker.replayer;
        replayer.plan(|it| it.responded(&instance, ordinal, None));
        self.tracker.state.set_applied(instance, ordinal);
    }

    /// Records that the app has responded to the write `ordinal` with a 5xx, and may not have
    /// stored it.
    pub(super) fn note_failed_write(&mut self, ordinal: u64) {
        if let Strategy::Durable(durable) = &mut self.strategy {
            durable.restorer().marks().set_last_failed(ordinal);
        }
    }

    /// Counts the next call as executed although it is not sent.
    pub(super) const fn skip(&mut self, ordinal: u64) {
        self.tracker.state.skip(ordinal);
    }

    /// Counts a call as executed although it was given up, and makes replays skip it.
    pub(super) fn abandon(&mut self, ordinal: u64) {
        self.tracker.replayer.observe(Event::Abandoned(ordinal));
        if self.applied().is_some_and(|it| it + 1 == ordinal) {
            self.tracker.replayer.observe(Event::Passed(ordinal));
        }
        self.tracker.state.skip(ordinal);
    }

    /// Marks the app's state as unknown, so that it is determined again before the next call.
    pub(super) fn forget_state(&mut self) {
        self.tracker.forget_state();
    }

    pub(super) const fn is_unknown(&self) -> bool {
        self.tracker.is_unknown()
    }

    /// Whether the app gets no calls until it is rebuilt.
    pub(super) const fn is_halted(&self) -> bool {
        matches!(self.tracker.state, AppState::Invalid { .. })
    }

    /// Whether the last call may or may not have been executed.
    pub(super) const fn is_in_doubt(&self) -> bool {
        matches!(
            self.tracker.state,
            AppState::Doubtful { .. } | AppState::Unknown
        )
    }

    /// Records what a failed call means for the app's state. Waits for an app that is down.
    pub(super) async fn call_failed(
        &mut self,
        app: &mut Caller,
        instance: Instance,
        ordinal: u64,
        safe: bool,
        failure: &CallFailure,
    ) {
        if !failure.may_have_run() {
            return self.tracker.wait_after(app, failure).await;
        }
        self.tracker.replayer.note_failure(ordinal, failure);
        if matches!(failure, CallFailure::OnReuse | CallFailure::WithoutOutcome) {
            return self.tracker.doubt(app, instance, failure).await;
        }
        if matches!(failure, CallFailure::Hung) {
            return self.tracker.restart_hung(app, instance).await;
        }
        if matches!(failure, CallFailure::TimedOut)
            && matches!(app.after_timeout(Instant::now()).await, CallFailure::Hung)
        {
            // The call was one of several concurrent reads. A replay sends them one by one.
            return self.tracker.restart_hung(app, instance).await;
        }
        let timed_out = matches!(failure, CallFailure::Late | CallFailure::TimedOut);
        match app.kind() {
            StateKind::None | StateKind::Memory | StateKind::Directory if safe && timed_out => {
                self.tracker.state.set_applied(instance, ordinal);
            }
            kind if kind.is_replayed() && !safe => {
                self.tracker.state = AppState::Doubtful { instance }
            }
            _ => self.tracker.state = AppState::Unknown,
        }
    }

    /// Records that a call of the current batch has exceeded `app.timeout` and is still running.
    pub(super) fn note_late_call(&mut self) {
        self.was_late_call_fetched = self.tracker.replayer.was_fetched(self.tracker.executing);
    }

    /// Rule 61: whether a replica that is catching up continues without its app, which a write
    /// blocks. The ledger advances only a little beyond the executor, so if the executor waited,
    /// the replica would never fetch a vote that voids the write.
    fn leaves_app_behind(&self, app: &Caller) -> bool {
        self.was_late_call_fetched
            && app.has_unfinished_write()
            && self.tracker.replayer.was_fetched(self.tracker.executing)
    }

    /// Waits for a call that has exceeded `app.timeout`, if there is one, and records its effect on
    /// the app's state.
    async fn settle_late_call(&mut self, app: &mut Caller) {
        let Some(late) = self.tracker.await_late_call(app).await else {
            return;
        };
        let ordinal = late.ordinal;
        match self.unless_unfinished(app, late.result).await {
            Err(failure) if !failure.is_final() => {
                tracing::warn!(
                    ordinal,
                    %failure,
                    "the app did not finish a call that exceeded app.timeout"
                );
                if matches!(failure, CallFailure::Unfinished(_)) {
                    // Replays must skip the call, because it would leave the same hot journal.
                    self.tracker.replayer.observe(Event::Abandoned(ordinal));
                }
                let harmless = matches!(failure, CallFailure::Late);
                self.call_failed(app, late.instance, ordinal, harmless, &failure)
                    .await;
            }
            _ => self.tracker.state.skip(ordinal),
        }
    }

    /// Returns the instance that has executed every call before `ordinal` and not this one, or
    /// `None` if this replica cannot know the call's answer.
    pub(super) async fn bring_to(&mut self, app: &mut Caller, ordinal: u64) -> Option<Instance> {
        if self.leaves_app_behind(app) {
            self.tracker.health.rebuilding(CATCHING_UP);
            return None;
        }
        self.settle_late_call(app).await;
        loop {
            self.review_directory(app).await;
            self.resume_if_unblocked(app).await;
            self.review_skipped(app).await;
            let present = app.instances().recent();
            match &self.tracker.state {
                AppState::Current { instance, applied } if Some(instance) == present.as_ref() => {
                    let (instance, applied) = (instance.clone(), *applied);
                    let sent_again = app.kind() == StateKind::Durable && applied == ordinal;
                    if applied + 1 == ordinal
                        && self.needs_restart_before(ordinal)
                        && let Strategy::Directory(directory) = &mut self.strategy
                    {
                        directory
                            .pass_restart_point(&mut self.tracker, app, &instance)
                            .await;
                        continue;
                    }
                    if app.kind() == StateKind::None || applied + 1 == ordinal || sent_again {
                        if let Strategy::Directory(directory) = &mut self.strategy {
                            directory.note_if_serving(&mut self.tracker, app);
                        }
                        if self.tracker.is_unknown() {
                            continue;
                        }
                        self.tracker.health.healthy();
                        return Some(instance);
                    }
                    if applied >= ordinal {
                        // An earlier sidecar process executed the call, and did not save the
                        // answer.
                        if self.tracker.restarter == Restarter::Platform {
                            self.tracker.refuse_if_foreign(instance, applied, ordinal);
                        }
                        return None;
                    }
                    self.replay(app, &instance, applied + 1..ordinal).await;
                }
                AppState::Invalid { instance }
                    if app.instances().current().is_none_or(|now| now == *instance) =>
                {
                    return None;
                }
                _ => self.reconcile(app, ordinal).await,
            }
        }
    }

    /// The last call that may be sent in one pass with the call that was just passed to
    /// [`Lifecycle::bring_to`], before any outcome is recorded. Returns 0 unless the app is rebuilt
    /// by replay after a crash.
    pub(super) fn last_unnoted_call(&self, app: &Caller) -> u64 {
        if !app.kind().is_replayed() || self.tracker.replayer.has_unconfirmed() {
            return 0;
        }
        self.last_call_before_restart()
    }

    /// The last call before the next restart point, as far as the order is known.
    pub(super) fn last_call_before_restart(&self) -> u64 {
        let points = self.strategy.points();
        points.map_or(u64::MAX, RestartPoints::last_call)
    }

    /// Returns the running instance if it can execute the call `ordinal` of a new batch at once,
    /// without a replay or a restart.
    pub(super) fn ready(&self, app: &Caller, batch: Sequence, ordinal: u64) -> Option<Instance> {
        let AppState::Current { instance, applied } = &self.tracker.state else {
            return None;
        };
        let is_next = app.kind() == StateKind::None || applied + 1 == ordinal;
        let is_free = !app.has_late_call()
            && self
                .strategy
                .points()
                .is_none_or(|it| it.admits(batch, ordinal))
            && !self.tracker.replayer.has_unconfirmed();
        let present = app.instances().recent().filter(|it| it == instance);
        present.filter(|_| batch > self.tracker.executing && is_next && is_free)
    }

    /// Brings the app up to the last call in the history. Call this at startup.
    pub(super) async fn bring_up_to_date(&mut self, app: &mut Caller) {
        self.reconcile(app, u64::MAX).await;
    }

    /// Replays the calls that the app lacks and passes the restart points that it has reached, so
    /// that it is ready for the next batch. Call this while no batch is waiting.
    pub(super) async fn catch_up(&mut self, app: &mut Caller) {
        let mut changed = std::mem::take(&mut self.tracker.starting);
        if let Some((instance, applied)) = self.tracker.lag(app)
            && app.instances().current().as_ref() == Some(&instance)
        {
            self.replay(app, &instance, applied + 1..u64::MAX).await;
            changed = true;
        }
        if let Strategy::Directory(directory) = &mut self.strategy {
            directory.pass_idle_points(&mut self.tracker, app).await;
            directory.note_if_serving(&mut self.tracker, app);
        }
        if changed {
            self.tracker.announce_if_up_to_date(app);
        }
    }

    /// Checks an idle app: whether it is healthy, has restarted, or can be used again.
    pub(super) async fn check_app(&mut self, app: &mut Caller) {
        app.client().close_idle();
        if let Some((_, calls)) = app.blocking_calls()
            && app.is_busy().await
            && !self
                .tracker
                .replayer
                .is_blocked_by_void(app.kind(), &calls)
                .await
        {
            return self.tracker.health.set_blocked(true);
        }
        self.settle_late_call(app).await;
        self.review_differences(app).await;
        self.review_directory(app).await;
        self.resume_if_unblocked(app).await;
        self.review_skipped(app).await;
        let present = app.instances().current();
        match &self.tracker.state {
            AppState::Invalid { instance }
                if present.as_ref().is_none_or(|now| now == instance) => {}
            AppState::Current { instance, .. } if present.as_ref() == Some(instance) => {
                if self.health_checked.elapsed() < HEALTH_INTERVAL {
                    return;
                }
                app.mark_other_work().await;
                match app.prober().check_health().await {
                    Ok(()) => {
                        self.tracker.hung_since = None;
                        self.tracker.announce_if_up_to_date(app);
                    }
                    Err(detail) => self.probe_failed(app, detail).await,
                }
                self.health_checked = Instant::now();
            }
            _ if self.tracker.restarter == Restarter::Sidecar => {
                self.reconcile(app, u64::MAX).await;
            }
            _ => {
                self.tracker.withdraw_restart_request();
                self.tracker.note_exit(app);
                app.mark_other_work().await;
                match app.prober().check_health().await {
                    Ok(()) => self.reconcile(app, u64::MAX).await,
                    Err(detail) => self.probe_failed(app, detail).await,
                }
            }
        }
    }

    async fn probe_failed(&mut self, app: &mut Caller, detail: Detail) {
        self.tracker.health.unhealthy(detail);
        self.tracker.check_for_hang(app).await;
    }

    /// Discards the app's state because this replica was outvoted in batch `sequence`.
    pub(super) async fn diverged(&mut self, app: &mut Caller, sequence: Sequence) {
        self.strategy
            .outvoted(&mut self.tracker, app, sequence)
            .await;
    }

    /// Discards the app's state if it lacks a write that the other replicas have acknowledged. This
    /// replica gave no answer to that write and so was not outvoted; without this check, the gap
    /// would show only in a later wrong response.
    async fn review_skipped(&mut self, app: &mut Caller) {
        let AppState::Current { instance, applied } = &self.tracker.state else {
            return;
        };
        let skipped = self.tracker.replayer.wrongly_skipped().await;
        if let Some(ordinal) = skipped.filter(|it| it <= applied) {
            tracing::warn!(
                ordinal,
                "the other replicas have acknowledged a write that was skipped here"
            );
            let instance = Some(instance.clone());
            self.strategy
                .discard(&mut self.tracker, app, instance, ordinal)
                .await;
        }
    }

    /// Records the state of a `Memory` app for the next sidecar process. Call this before the
    /// executor waits for a batch.
    pub(super) fn begin_idle(&mut self, app: &Caller) -> io::Result<()> {
        match &mut self.strategy {
            Strategy::Memory(memory) => memory.begin_idle(&self.tracker, app),
            _ => Ok(()),
        }
    }

    /// Clears the record of [`Self::begin_idle`]. Call this before the app's state changes.
    pub(super) fn end_idle(&mut self) -> io::Result<()> {
        match &mut self.strategy {
            Strategy::Memory(memory) => memory.end_idle(),
            _ => Ok(()),
        }
    }

    async fn reconcile(&mut self, app: &mut Caller, end: u64) {
        self.strategy.reconcile(&mut self.tracker, app, end).await;
        self.discard_void_write(app).await;
        // Replays check for void writes, but an app that lacked no call has had no replay.
        self.check_for_void_write(app, Ok(())).await;
    }

    async fn replay(&mut self, app: &mut Caller, instance: &Instance, calls: Range<u64>) {
        self.before_write().await;
        self.strategy
            .replay(&mut self.tracker, app, instance, calls)
            .await;
        self.discard_void_write(app).await;
    }

    /// Whether a restart point may lie between the running app's start and this call.
    fn needs_restart_before(&self, ordinal: u64) -> bool {
        self.last_call_before_restart() < ordinal
    }

    /// Applies to a `Directory` app what has become due since the last call: a skipped restart
    /// point, a delayed rebuild, or an administrator's order to keep or try files.
    async fn review_directory(&mut self, app: &mut Caller) {
        if let Strategy::Directory(directory) = &mut self.strategy {
            directory.follow_skips(&mut self.tracker, app).await;
            directory.end_pause_if_due(&mut self.tracker);
            directory.offer_files(&mut self.tracker, app).await;
            directory.try_files(&mut self.tracker, app).await;
        }
    }
}
