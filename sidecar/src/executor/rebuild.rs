//! Brings the app to the state that the next call expects: every earlier call executed once.
//!
//! [`Rebuilder`] decides when the app needs repair, and the [`Strategy`] of its state type repairs it.
//! Both work on the [`Tracker`].

pub(super) mod backoff;
pub(super) mod data_marks;
mod directory;
mod durable;
pub(super) mod idle_record;
mod memory;
pub(super) mod outvoted;
mod restart;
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
use std::time::{Duration, Instant};

use byzantine_config::ReadPaths;
use byzantine_consensus::{Execution, Sequence};
use byzantine_recovery::replay::Event;

use super::app::app_state::AppState;
use super::app::caller::{CallResult, Caller};
use super::app::failure::CallFailure;
use super::app::health::Health;
use super::app::instance::Instance;
use super::readers::Readers;
use super::replay::Replayer;
use super::restart_points::RestartPoints;
use crate::config::{ReplayCheck, StateKind};
use crate::storage::snapshots::Snapshots;
use crate::telemetry::detail::Detail;

use data_marks::DataMarks;
use directory::Directory;
use idle_record::IdleRecord;
use outvoted::Doubts;
use strategy::Strategy;
use tracker::{Restarter, Tracker};

pub(super) use unordered_reads::Readiness;

/// The `target` of log lines, which is part of the JSON output and does not follow the files.
const LOG_TARGET: &str = "byzantine_sidecar::executor::recovery";

/// How often an idle app that is up to date gets a health check.
const HEALTH_INTERVAL: Duration = Duration::from_secs(1);

const CATCHING_UP: &str = "The replica is waiting for an earlier write that exceeds app.timeout. \
                           The app is restarted if that lasts; see its log for the cause.";

/// Tracks which calls the app has executed, and repairs its state.
pub(super) struct Rebuilder {
    tracker: Tracker,
    strategy: Strategy,
    doubts: Doubts,
    health_checked: Instant,
    /// Whether the batch of the latest late call came from peers with its certificate.
    was_late_call_fetched: bool,
}

impl Rebuilder {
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

    /// From now on the sidecar stops and starts the app itself.
    pub(super) fn set_restart_points(&mut self, points: RestartPoints) {
        self.strategy = Strategy::Directory(Box::new(Directory::new(points)));
        self.tracker.restarter = Restarter::Sidecar;
    }

    /// They are stopped with the app.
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

    /// The main process is about to get a call, while readers may be running.
    pub(super) async fn before_write(&mut self) {
        if let Some(readers) = self.readers() {
            readers.before_write().await;
        }
    }

    /// The result of the main process's last call, unless that has left files which readers cannot read
    /// until the next write. It then counts as a crash, which a rebuild undoes.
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

    /// Replays may now reach up to this batch.
    pub(super) const fn set_executing(&mut self, sequence: Sequence) {
        self.tracker.executing = sequence;
    }

    /// This batch has committed, and may tell where the next restart point lies.
    pub(super) fn observe(&mut self, execution: &Execution) {
        if let Strategy::Directory(directory) = &mut self.strategy {
            directory.points().observe(execution);
        }
    }

    /// The app is ready only once it has executed this call.
    pub(super) const fn set_due(&mut self, ordinal: u64) {
        self.tracker.due = ordinal;
    }

    /// A new batch has arrived, so those of the journal are all here.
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

    /// The app has responded to this write with a 5xx, and may not have stored it.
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

    /// The app's state must be determined again before the next call.
    pub(super) fn forget_state(&mut self) {
        self.tracker.forget_state();
    }

    pub(super) const fn is_unknown(&self) -> bool {
        self.tracker.is_unknown()
    }

    /// Whether the app gets no calls until it is repaired.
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
            // It was one of several reads at once. A replay sends them one by one.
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

    /// A call of the present batch has become the late call.
    pub(super) fn note_late_call(&mut self) {
        self.was_late_call_fetched = self.tracker.replayer.was_fetched(self.tracker.executing);
    }

    /// Rule 61: whether a replica that catches up goes on without its blocked app. The ledger stays
    /// near the executor, and so would not get to a vote that voids the blocking call.
    fn leaves_app_behind(&self, app: &Caller) -> bool {
        self.was_late_call_fetched
            && app.has_unfinished_write()
            && self.tracker.replayer.was_fetched(self.tracker.executing)
    }

    /// Waits for the late call, if there is one, and records its effect on the app's state.
    async fn settle_late_call(&mut self, app: &mut Caller) {
        let Some(late) = self.tracker.await_late_call(app).await else {
            return;
        };
        let ordinal = late.ordinal;
        match self.unless_unfinished(app, late.result).await {
            Err(failure) if !failure.is_final() => {
                tracing::warn!(
                    target: "byzantine_sidecar::executor::late",
                    ordinal,
                    %failure,
                    "the app did not finish a call that exceeded app.timeout"
                );
                if matches!(failure, CallFailure::Unfinished(_)) {
                    // Only a replay would send it again, and leave the same files.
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
                        // An earlier sidecar process executed it, and the answer was lost with it.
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

    /// The last call that may directly follow the one that [`Rebuilder::bring_to`] was just asked for,
    /// before any of their outcomes is noted. Only an app that a crash rebuilds gets such calls.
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

    /// The instance that can take the call `ordinal` of a new batch as it is, without any repair.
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

    /// At startup: everything that was ever executed.
    pub(super) async fn bring_up_to_date(&mut self, app: &mut Caller) {
        self.reconcile(app, u64::MAX).await;
    }

    /// While no batch waits: replays what the app lacks and passes the restart points that it has
    /// reached, so that it is ready before the next batch.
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
        self.review_conduct(app).await;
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

    /// This replica's answer in batch `sequence` was not the certified one.
    pub(super) async fn diverged(&mut self, app: &mut Caller, sequence: Sequence) {
        self.strategy
            .outvoted(&mut self.tracker, app, sequence)
            .await;
    }

    /// Gives up a state that lacks a write which the others have acknowledged. A lost answer is
    /// never outvoted, so nothing else would notice before a later response is wrong.
    async fn review_skipped(&mut self, app: &mut Caller) {
        let AppState::Current { instance, applied } = &self.tracker.state else {
            return;
        };
        let skipped = self.tracker.replayer.wrongly_skipped().await;
        if let Some(ordinal) = skipped.filter(|it| it <= applied) {
            tracing::warn!(
                target: LOG_TARGET,
                ordinal,
                "the other replicas have acknowledged a write that was skipped here"
            );
            let instance = Some(instance.clone());
            self.strategy
                .discard(&mut self.tracker, app, instance, ordinal)
                .await;
        }
    }

    /// The executor is about to wait.
    pub(super) fn begin_idle(&mut self, app: &Caller) -> io::Result<()> {
        match &mut self.strategy {
            Strategy::Memory(memory) => memory.begin_idle(&self.tracker, app),
            _ => Ok(()),
        }
    }

    /// The app's state is about to change.
    pub(super) fn end_idle(&mut self) -> io::Result<()> {
        match &mut self.strategy {
            Strategy::Memory(memory) => memory.end_idle(),
            _ => Ok(()),
        }
    }

    async fn reconcile(&mut self, app: &mut Caller, end: u64) {
        self.strategy.reconcile(&mut self.tracker, app, end).await;
        self.discard_void_write(app).await;
        // An app that lacked no call has had no replay.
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

    /// Acts on what the other replicas and the administrator have decided meanwhile.
    async fn review_directory(&mut self, app: &mut Caller) {
        if let Strategy::Directory(directory) = &mut self.strategy {
            directory.follow_skips(&mut self.tracker, app).await;
            directory.end_pause_if_due(&mut self.tracker);
            directory.offer_files(&mut self.tracker, app).await;
            directory.try_files(&mut self.tracker, app).await;
        }
    }
}
