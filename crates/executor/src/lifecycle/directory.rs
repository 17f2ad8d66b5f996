//! Stops a `Directory` app, takes or restores a snapshot of its files, and starts it again.
//!
//! A process holds caches and random numbers that it has drawn in advance, so an app that restarted
//! on one replica alone would differ from the others. Every replica therefore restarts its app
//! after the same calls, and a replay begins at such a restart point with the same time and key.
//!
//! The app's files are trusted only from a start that the sidecar asked for until the next restart
//! point. After a crash or a divergence, they are restored from a snapshot and the later calls are
//! replayed. At each point, the snapshot is compared with those of the other members before the next
//! call, and replaced if theirs prevails (rule 91).
//!
//! If the app does not stop cleanly, only its running process has every write. Its restart points are
//! then skipped, so no snapshot is taken and the history is not pruned (rule 83).

use std::ops::{Deref, DerefMut};
use std::sync::Arc;
use std::time::Duration;

use byzantine_base::config::{ReplayCheck, StateDirectory};
use byzantine_base::error::{LedgerError, SidecarError, SnapshotError};
use byzantine_base::runtime::tasks::run_blocking;
use byzantine_base::telemetry::Telemetry;
use byzantine_consensus::{Execution, Sequence};
use byzantine_proof::{Change, Digest};
use byzantine_recovery::PointCause;
use byzantine_recovery::differences::{self, Choice};
use byzantine_recovery::directory::{self, Member, PointStep};
use byzantine_recovery::replay::Event;
use byzantine_status::Cause;
use byzantine_store::configurations::Configurations;
use byzantine_store::directory_snapshots::{
    DirectorySnapshots, PointState, RestartPoint, Shutdown, Topic,
};
use byzantine_store::orders::Orders;
use byzantine_store::snapshots::Snapshots;
use tokio::time::Instant;

use super::Lifecycle;
use super::backoff::RebuildBackoff;
use super::phase::Phase;
use super::placement::Placement;
use super::stops::{Occasion, Stops, Verdict};
use crate::ExecutorParts;
use crate::app::command::CommandFiles;
use crate::app::failure::ReplayError;
use crate::app::health::Health;
use crate::app::instance::Instance;
use crate::app::probe::LONGEST_PAUSE;
use crate::app::stamp::ordinal;
use crate::app::supervisor::{Ending, Stopped, Supervisor};
use crate::readers::Readers;

/// After failed stops at this many restart points in a row, or at fewer that span as many calls,
/// the app is no longer stopped. Each attempt costs a replay of all calls since the last snapshot.
const TRIED_POINTS: u64 = 4;

/// How long a replica waits for the other members before its health reports the wait.
pub(super) const SILENT_WAIT: Duration = Duration::from_secs(2);

/// How often an app may exit during its start before it counts as failed.
pub(crate) const MAX_STARTS: usize = 3;

/// How long a replica stays ready while its app starts at a restart point. All replicas pause
/// together, and a load balancer must keep sending them requests, which wait.
pub(super) const READY_WHILE_STARTING: Duration = Duration::from_mins(1);

/// The pause before a failed restore, or a stop whose outcome was not recorded, is tried again.
pub(super) const RESTORE_PAUSE: Duration = Duration::from_secs(2);

/// Why the app must be rebuilt after a stop.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum StopFailure {
    /// The app exited by itself, perhaps because of its last call.
    Crashed,
    /// The app could not stop in order, left no usable files or did not start again.
    Unusable,
}

/// The ordinal that selects the random numbers for a stop after `call`. A handover may directly
/// follow a restart point after the same call (`is_repeated`), and must not reuse the numbers of
/// that stop.
pub(crate) const fn stop_ordinal(call: u64, is_repeated: bool) -> u64 {
    if is_repeated { u64::MAX - call } else { call }
}

/// Rule 45: the last call before a trial, if the switch has ended and a snapshot with that call follows.
fn awaited_after_trial(parts: &ExecutorParts, store: &DirectorySnapshots) -> Option<u64> {
    let chain = parts.port.chain.borrow();
    let given = Configurations::new(&parts.config.keys).successor().ok()?;
    let has_ended = given.is_none_or(|(next, _)| next.number() <= chain.current().number());
    let was_paused = (chain.steps().last()).is_some_and(|it| matches!(it.change(), Change::Abort));
    let is_due = has_ended && (was_paused || store.stops_safely());
    Orders::of(&parts.config.data)
        .before_trial()
        .filter(|_| is_due)
}

/// The pause before an app that has failed to start is tried again. Its kept files can be adopted
/// meanwhile.
const START_PAUSE: Duration = Duration::from_secs(10);

/// How long a replica that starts after a trial waits for the snapshot that follows it, and how long
/// unless the others serve without it.
const RETURN_WAIT: Duration = Duration::from_secs(45);
const RETURN_WAIT_IF_NEEDED: Duration = Duration::from_secs(10);

const RETURNING: &str =
    "A switch was tried, and the replica waits for the snapshot that follows it.";

const DOES_NOT_START: &str = "The app exits at each start on its restored files, so its replay cannot \
    begin. Next: see its log, and correct it.";

/// The interval at which the members' reports are polled.
pub(crate) const REPORT_POLL: Duration = Duration::from_millis(5);

/// How long the next call waits for a snapshot with common modification times.
pub(crate) const TIMES_WAIT: Duration = Duration::from_secs(5);

const WAITING: &str = "The app's files differ from those of other replicas, which replace them.";

const OLD_RANDOMNESS: &str = "the restart point after the recovery was skipped, so new requests can \
    get the random numbers of lost ones, such as their tokens. Make the app stop cleanly and run \
    `byz snapshot`, and revoke what it has issued since the recovery";

/// What the lifecycle has only for a `Directory` app.
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(crate) struct Directory {
    pub(super) supervisor: Supervisor,
    pub(super) command_files: CommandFiles,
    /// They run only while the main process does.
    pub(super) readers: Option<Readers>,
    pub(super) stops: Stops,
    pub(super) store: Arc<DirectorySnapshots>,
    pub(super) report: Arc<Snapshots>,
    telemetry: Arc<Telemetry>,
    /// Finds the next restart point, counting from the running app's start or from the last skipped
    /// point after it.
    pub(super) placement: Placement,
    /// The last call before the start of the running app.
    pub(super) started_after: u64,
    /// The sequence of the restart point at which the running app started.
    pub(super) started_in: Option<Sequence>,
    /// The recovery that the key of the running app's start covers.
    recovery: Option<Digest>,
    /// Whether a write that differs stops a replay.
    pub(super) is_replay_strict: bool,
    /// The call after which the running app's files are compared with the kept files.
    pub(super) compare_after: Option<u64>,
    /// The last call and the digest of the last snapshot that this replica took itself.
    pub(super) captured: Option<(u64, Digest)>,
    /// The pause at which it took that snapshot, until the app has started from it again.
    pub(super) paused_at: Option<RestartPoint>,
    rebuilds: RebuildBackoff,
    /// How often the app has fallen back to a certified snapshot since its last successful rebuild.
    fallbacks: u32,
    /// Whether the running replay has asked the peers for a snapshot because a request's body is missing.
    wants_snapshot: bool,
    /// Whether the last replay has differed.
    pub(super) has_differed: bool,
    /// Whether a replay has differed since the app served last.
    pub(super) is_muted: bool,
    /// When to try again to start an app that has failed to start.
    next_start: Option<Instant>,
    /// Rule 45: the last call before the latest trial, until the first start of the app.
    before_trial: Option<u64>,
    /// Since when the replica has waited for a snapshot with that call, in place of a replay.
    returned: Option<Instant>,
}

/// The [`Directory`] if the app has that state type. Dereferencing it asserts that.
pub(super) struct OnlyDirectory(pub(super) Option<Directory>);

impl OnlyDirectory {
    pub(super) const fn get(&self) -> Option<&Directory> {
        self.0.as_ref()
    }
}

impl Deref for OnlyDirectory {
    type Target = Directory;

    fn deref(&self) -> &Directory {
        self.get().expect("the app has the state type Directory")
    }
}

impl DerefMut for OnlyDirectory {
    fn deref_mut(&mut self) -> &mut Directory {
        self.0
            .as_mut()
            .expect("the app has the state type Directory")
    }
}

impl Lifecycle {
    /// Applies to a `Directory` app what has become due since the last call: a skipped restart
    /// point, a delayed rebuild, or an administrator's order to keep or try files.
    pub(super) async fn review_directory(&mut self) {
        if self.is_directory() {
            self.follow_skips().await;
            self.end_pause_if_due();
            self.offer_files().await;
            self.try_files().await;
        }
    }

    /// Restores the files, starts a new instance, and replays the calls before `end`.
    pub(super) async fn reconcile_directory(&mut self, end: u64) {
        self.app.cancel_late_call();
        if std::mem::take(&mut self.directory.has_differed) {
            self.directory.point_state().tell(directory::Event::Resumed);
            self.snapshots.satisfied();
        }
        if self.directory.returned.take().is_some() {
            self.snapshots.satisfied();
        }
        let differences = self.snapshots.differences();
        let owed =
            (self.directory.is_muted && differences.is_active()).then(|| differences.lock().owed());
        self.replayer.set_owed(owed.unwrap_or(u64::MAX));
        self.replayer.suspect(self.app.take_dropped());
        let started = self.restore_and_start().await;
        let applied = self.directory.started_after;
        self.directory.next_start = started.is_err().then(|| Instant::now() + START_PAUSE);
        let instance = match started {
            Ok(instance) => instance,
            Err(instance) => {
                self.note_difference(applied + 1);
                return self.halt(instance, DOES_NOT_START.into());
            }
        };
        tracing::info!(applied, "restored the app's files and started it");
        if self.directory.before_trial.take() > Some(applied) {
            self.directory.returned = Some(Instant::now());
            self.health.rebuilding(RETURNING);
            return self.phase.enter(Phase::Halted { instance });
        }
        self.begin_rebuild(instance, applied);
        self.end_pause_point().await;
        self.replay_across_points(end).await;
        if self.applied().is_some() {
            self.directory.fallbacks = 0;
            self.directory.rebuilds.agrees(Instant::now());
        }
    }

    /// Replays the calls before `end`, and passes the restart points between them.
    pub(super) async fn replay_across_points(&mut self, end: u64) {
        let end = if end == u64::MAX { self.due + 1 } else { end };
        while let Phase::Running { instance, applied } = self.phase.get()
            && applied + 1 < end
        {
            let (instance, next, last) =
                (instance.clone(), applied + 1, self.directory.last_call());
            if last < next {
                self.pass_restart_point(&instance).await;
            } else {
                let calls = next..end.min(last + 1);
                if let Err(error) = self.replay_calls(&instance, calls).await {
                    self.handle_directory_error(instance, error).await;
                }
            }
        }
        self.check_files_if_due().await;
        if std::mem::take(&mut self.directory.wants_snapshot) {
            self.snapshots.satisfied();
        }
    }

    fn note_difference(&mut self, call: u64) {
        (self.directory.has_differed, self.directory.is_muted) = (true, true);
        let halted = directory::Event::Halted(call);
        self.directory.point_state().tell(halted);
    }

    /// Halts an app that the sidecar has stopped, and treats it as if its replay had differed at
    /// `call`.
    pub(super) fn halt_stopped(&mut self, last: Instance, call: u64, why: String) {
        self.replayer.observe(Event::Stopped);
        self.note_difference(call);
        // The stop has changed the current instance. Halt that one, or it would be rebuilt.
        self.halt(self.app.instances().current().unwrap_or(last), why.into());
    }

    /// Passes the restart point before the app's next call, if there is one. The next call must
    /// already be ordered.
    pub(super) async fn pass_restart_point(&mut self, instance: &Instance) {
        let is_checked = self.check_files_if_due().await;
        let Some(applied) = self.applied().filter(|_| !is_checked) else {
            return;
        };
        let error = match self.directory.placement.find().await {
            Ok(_) if applied < self.directory.last_call() => return,
            Ok(Some(point)) => return self.pass_point(point, applied).await,
            Ok(None) => ReplayError::MissingCall(applied + 1),
            Err(error) => error.into(),
        };
        self.handle_directory_error(instance.clone(), error).await;
    }

    /// Rule 66: passes the restart points that an idle app has reached, before a call waits for them.
    pub(super) async fn pass_idle_points(&mut self) {
        if self.check_files_if_due().await {
            self.announce_if_up_to_date();
        }
        while let Phase::Running { instance, applied } = self.phase.get()
            && self.directory.placement.may_have_reached(*applied)
            && !self.app.has_late_call()
            && self.app.instances().current().as_ref() == Some(instance)
        {
            let (instance, applied) = (instance.clone(), *applied);
            match self.directory.placement.find().await {
                // The handover passes that one, and leaves the app stopped.
                Ok(Some((point, PointCause::Pause)))
                    if self.directory.placement.is_paused_at(point) =>
                {
                    return;
                }
                Ok(Some(point)) if point.0.ordinal <= applied => {
                    self.pass_point(point, applied).await;
                }
                Ok(_) => return,
                Err(error) => {
                    return self.handle_directory_error(instance, error.into()).await;
                }
            }
        }
    }

    /// Passes a restart point by an adoption, a skip or a restart. `applied` exceeds the point's
    /// ordinal only by calls that have not changed the app.
    async fn pass_point(&mut self, (point, cause): (RestartPoint, PointCause), applied: u64) {
        if let PointCause::Adoption(digest) = cause {
            self.directory.adopt(digest, point);
            return self.await_snapshot(point.ordinal, point.sequence).await;
        }
        if cause == PointCause::Recovery
            && point.ordinal == self.directory.placement.schedule().origin()
        {
            return self.start_anew(point);
        }
        match self.directory.approach(point, &self.health).await {
            PointStep::Skipped => return,
            PointStep::Restore => return self.forget_state(),
            PointStep::Restart => {}
        }
        let passed = self.restart_at((point, cause)).await;
        if !matches!(passed, Err(StopFailure::Crashed)) {
            self.replayer.observe(Event::Stopped);
        }
        match passed {
            Ok(instance) if self.directory.keeps_files(point, &self.health).await => {
                self.phase.run(instance, applied);
                // An administrator's pause must begin before the next call.
                self.offer_files().await;
            }
            _ => self.forget_state(),
        }
    }

    /// Rule 107: has the app started again from the snapshot of the previous point, with the key that
    /// follows the recovery before `point`. It has had no call since, so it has nothing to save.
    fn start_anew(&mut self, point: RestartPoint) {
        self.directory.placement.reuse_for(point);
        if self.directory.started_after == point.ordinal {
            self.replayer.observe(Event::Stopped);
            self.forget_state();
        } else {
            self.directory.warn_of_old_randomness();
        }
    }

    async fn handle_directory_error(&mut self, instance: Instance, error: ReplayError) {
        let next = self.applied().unwrap_or_default() + 1;
        if matches!(error, ReplayError::Mismatch(_) | ReplayError::FailedWrites) {
            self.app.serving().note_outvoted();
        }
        match error {
            ReplayError::Mismatch(detail) if self.falls_back().await => {
                tracing::warn!(
                    detail = detail.text,
                    "the replay from an uncertified snapshot differs"
                );
                self.forget_state();
            }
            ReplayError::Mismatch(_) => {
                self.note_difference(next);
                self.handle_replay_error(instance, error).await;
            }
            ReplayError::History(LedgerError::Pruned { first, .. }) => {
                self.await_snapshot(next, Sequence(first.saturating_sub(1)))
                    .await;
            }
            ReplayError::MissingBody(_) if self.directory.newest() > self.applied() => {
                self.forget_state();
            }
            ReplayError::MissingBody(batch) => {
                self.snapshots.want(batch);
                self.directory.wants_snapshot = true;
            }
            error => self.handle_replay_error(instance, error).await,
        }
    }

    /// Waits for a snapshot that includes `call`, which no replay can reach. Asks the peers for one
    /// at or after `sequence`.
    async fn await_snapshot(&mut self, call: u64, sequence: Sequence) {
        let mut changes = self.snapshots.changes();
        while self.directory.newest() < Some(call) {
            self.health
                .rebuilding("Waiting for a snapshot from the other replicas.");
            self.snapshots.want(sequence);
            // A timeout only leads to another round.
            let _ = tokio::time::timeout(LONGEST_PAUSE, changes.changed()).await;
        }
        self.snapshots.satisfied();
        self.forget_state();
    }

    /// Schedules the rebuild of an outvoted app. Its files may have been wrong since any earlier
    /// call, so all uncertified snapshots are discarded.
    ///
    /// Until the rebuild is due, the app gets no calls and this replica's answers are lost.
    pub(super) async fn discard_directory(&mut self, instance: Instance) {
        let detail = "A response of this app differed from the one that the other replicas \
                      agreed on. It is rebuilt from the last certified snapshot.";
        let rebuilds = &mut self.directory.rebuilds;
        let pause = rebuilds.schedule(Instant::now()).unwrap_or_default();
        if pause.is_zero() {
            tracing::warn!(detail, "rebuilding the app");
        } else {
            let pause = humantime::format_duration(pause);
            tracing::warn!(
                detail,
                "the app has diverged again; the next rebuild is in {pause}"
            );
        }
        self.health.rebuilding(detail);
        self.app.serving().note_outvoted();
        self.directory.discard_uncertified().await;
        self.app.cancel_late_call();
        self.phase.enter(Phase::Halted { instance });
        self.end_pause_if_due();
    }

    /// Lets the rebuild of a halted app begin if its backoff or `START_PAUSE` has passed. An app
    /// whose replay has differed is rebuilt once a later snapshot has arrived, and an app that was
    /// halted to keep its files once they are no longer needed.
    pub(super) fn end_pause_if_due(&mut self) {
        let is_due =
            |it| it <= Instant::now() && !self.directory.point_state().member().awaits_adoption();
        let starts_again = self.directory.next_start.is_some_and(is_due);
        if self.is_halted()
            && (self.directory.rebuilds.take_due(Instant::now())
                || starts_again
                || self.directory.has_waited_after_trial()
                || self.directory.has_differed
                    && (self.directory.has_later_snapshot() || self.directory.may_resume()))
        {
            self.forget_state();
        }
    }

    /// Rule 83: discards the app's state if it was restarted at a point that the members skip.
    pub(super) async fn follow_skips(&mut self) {
        if !self.is_unknown() && self.directory.is_overruled() {
            tracing::warn!("the other replicas skip the last restart point; rebuilding the app");
            self.directory.discard_uncertified().await;
            self.app.cancel_late_call();
            self.forget_state();
        }
    }

    /// Discards the uncertified snapshots after a replay mismatch. Returns true if one of them may
    /// have been the cause, so that a replay from an earlier snapshot is worth trying.
    async fn falls_back(&mut self) -> bool {
        // After the first fallback, any uncertified snapshot comes from the replay that has
        // differed.
        let discarded = self.directory.discard_uncertified().await && self.directory.fallbacks == 0;
        self.directory.fallbacks += u32::from(discarded);
        discarded
    }

    /// Kills all processes of the app.
    pub(super) async fn kill(&mut self) -> Stopped {
        self.directory.stop_readers().await;
        let stopped = self.directory.supervisor.kill().await;
        self.phase.enter(Phase::Stopped);
        stopped
    }

    /// Passes a restart point. Returns the new instance.
    pub(super) async fn restart_at(
        &mut self,
        (point, cause): (RestartPoint, PointCause),
    ) -> Result<Instance, StopFailure> {
        let began = Instant::now();
        let occasion = match cause {
            PointCause::Votes | PointCause::Pause => Occasion::RequestedPoint,
            _ if self.directory.placement.are_skips_agreed_at(point) => Occasion::AgreedPoint,
            _ => Occasion::RestartPoint,
        };
        let (stopped, shutdown) = self.stop_at_point(occasion, point).await?;
        let stop = began.elapsed();
        if self.capture(point, shutdown).await.is_ok() {
            self.directory.open_choice(point);
        }
        let snapshot = began.elapsed().saturating_sub(stop);
        let instance = self
            .start(stopped, Some(point), READY_WHILE_STARTING)
            .await
            .map_err(|_| StopFailure::Unusable)?;
        let pause = began.elapsed();
        let start = pause.saturating_sub(stop + snapshot);
        let (ordinal, metrics) = (point.ordinal, self.directory.telemetry.metrics());
        let awaited = self.directory.placement.has_call_after(ordinal).await;
        metrics.restart_point(stop, snapshot, start, awaited);
        tracing::info!(ordinal, ?pause, ?start, awaited, "passed a restart point");
        Ok(instance)
    }

    /// Stops the app at a restart point, and says how far its files can be trusted.
    pub(super) async fn stop_at_point(
        &mut self,
        occasion: Occasion,
        point: RestartPoint,
    ) -> Result<(Stopped, Shutdown), StopFailure> {
        self.directory.note_interval(point.ordinal);
        let stop = self.stop_for(occasion, point).await;
        let directory = &mut *self.directory;
        let (stopped, mut shutdown) = stop.inspect_err(|_| directory.request_snapshot())?;
        if directory.store.view().is_bound_to_skip(point.ordinal) {
            return Err(StopFailure::Unusable);
        }
        if shutdown == Shutdown::Clean && directory.has_unclean_origin() {
            directory
                .store
                .warn(Topic::Shutdown, Stops::descent_warning());
            shutdown = Shutdown::Unclean;
        }
        directory.store.withdraw_warning(Topic::ReplacedFiles);
        Ok((stopped, shutdown))
    }

    /// Stores the snapshot of the stopped app. The app can start on its files even after an error.
    pub(super) async fn capture(
        &mut self,
        point: RestartPoint,
        shutdown: Shutdown,
    ) -> Result<(), SnapshotError> {
        let store = Arc::clone(&self.directory.store);
        let captured = run_blocking(move || store.capture_after(point, shutdown)).await;
        let own = captured.inspect_err(|error| {
            tracing::warn!(%error, "cannot store a snapshot of the app's files");
            self.snapshots.note_trouble(&error.to_string());
        })?;
        if shutdown == Shutdown::Clean {
            self.app.serving().note_in_snapshot();
        }
        self.directory.captured = Some((point.ordinal, own.digest()));
        let captured = differences::Event::Captured(point.into(), own.digest());
        self.snapshots.differences().tell(captured);
        Ok(())
    }

    /// Lets the app shut down for a handover. `None` if its files must not be used.
    pub(super) async fn stop(&mut self, point: RestartPoint) -> Option<Stopped> {
        let stop = self.stop_for(Occasion::Handover, point).await;
        stop.ok().map(|(stopped, _)| stopped)
    }

    pub(super) async fn stop_for(
        &mut self,
        mut occasion: Occasion,
        point: RestartPoint,
    ) -> Result<(Stopped, Shutdown), StopFailure> {
        let directory = &mut *self.directory;
        let is_repeated = occasion == Occasion::Handover
            && point.ordinal == directory.started_after
            && !directory.placement.schedule().is_exact();
        let ordinal = stop_ordinal(point.ordinal, is_repeated);
        directory.stop_readers().await;
        let prepared = self.app.prepare_stop(RestartPoint { ordinal, ..point });
        if !prepared.await {
            return Err(StopFailure::Unusable);
        }
        let ended = directory
            .supervisor
            .terminate(directory.stops.grace())
            .await;
        let (stopped, ending) = ended.ok_or(StopFailure::Crashed)?;
        self.phase.enter(Phase::Stopped);
        self.app.serving().note_terminated();
        let is_agreed = matches!(occasion, Occasion::AgreedPoint | Occasion::RequestedPoint);
        let is_past = directory
            .placement
            .has_acknowledged_write_after(point.ordinal);
        if ending != Ending::Orderly && is_agreed && is_past.await {
            occasion = Occasion::PastPoint;
        }
        let last = directory.store.last_shutdown();
        let shutdown = match directory.stops.judge(ending, occasion, last) {
            Verdict::Clean => {
                directory.store.withdraw_warning(Topic::Shutdown);
                Shutdown::Clean
            }
            Verdict::Unclean { warning } => {
                directory.store.warn(Topic::Shutdown, warning);
                Shutdown::Unclean
            }
            Verdict::Skip { warning } => {
                directory.store.warn(Topic::Shutdown, warning);
                drop(stopped);
                directory.note_shutdown(Shutdown::Unclean).await;
                if occasion != Occasion::RestartPoint {
                    directory.store.set_gave_up_at(Some(point.ordinal));
                } else if !directory.record_skip(point).await {
                    tokio::time::sleep(RESTORE_PAUSE).await;
                }
                return Err(StopFailure::Unusable);
            }
            Verdict::Retry { warning, pause } => {
                directory.store.warn(Topic::Shutdown, warning);
                drop(stopped);
                tokio::time::sleep(pause).await;
                return Err(StopFailure::Unusable);
            }
        };
        // An app that has served no call may stop cleanly even if it otherwise never does.
        let has_served = point.ordinal > directory.started_after;
        let is_typical = shutdown == Shutdown::Unclean || (has_served && ending == Ending::Orderly);
        if is_typical && occasion != Occasion::Migration {
            directory.note_shutdown(shutdown).await;
        }
        Ok((stopped, shutdown))
    }

    /// Kills the app, restores the newest snapshot or else the base (the app's initial files), and
    /// starts the app again. If it keeps failing while there are kept files, the error is its last instance.
    pub(super) async fn restore_and_start(&mut self) -> Result<Instance, Instance> {
        let mut starts = 0;
        loop {
            self.health
                .unhealthy("The app is not running. Waiting for its launcher to connect.");
            let stopped = self.kill().await;
            let point = self.restore_files(self.due).await;
            if point.is_none() && self.snapshots.floor().is_some() {
                continue;
            }
            self.health.rebuilding("The app is starting.");
            let started = self.start(stopped, point, Duration::ZERO).await;
            starts += 1;
            if started.is_ok() || (starts >= MAX_STARTS && self.directory.store.kept().is_some()) {
                return started;
            }
        }
    }

    pub(super) async fn restore_files(&mut self, due: u64) -> Option<RestartPoint> {
        loop {
            match self.replace_files((&self.health.clone(), due), None).await {
                Ok(point) => {
                    if let Some(point) = point {
                        self.snapshots.note_restored(point.sequence);
                    }
                    self.app.failed_writes().clear();
                    self.directory.note_restored(point);
                    return point;
                }
                Err(error) => {
                    tracing::error!(%error, "cannot restore the app's files; retrying");
                    self.health
                        .unhealthy(format!("Restoring the app's files failed: {error}."));
                    tokio::time::sleep(RESTORE_PAUSE).await;
                }
            }
        }
    }

    /// Starts the app at `point` and waits until it is healthy. If the app exits instead, the error
    /// is the instance that is current until the next start.
    pub(super) async fn start(
        &mut self,
        stopped: Stopped,
        point: Option<RestartPoint>,
        silent_for: Duration,
    ) -> Result<Instance, Instance> {
        let directory = &mut *self.directory;
        directory.started_after = point.map_or(0, |point| point.ordinal);
        directory
            .await_refusal(directory.started_after, &self.health)
            .await;
        directory.started_in = point.map(|point| point.sequence);
        directory.count_from(point);
        directory
            .point_state()
            .tell(directory::Event::Started(directory.started_after));
        let mut kept = directory.store.kept_copy();
        // A single response that varies outvotes nearly every app, and does not show that the files
        // are wrong.
        if let Some(copy) = kept
            .as_mut()
            .filter(|_| self.snapshots.differences().is_active())
        {
            copy.is_outvoted = false;
        }
        directory.compare_after = directory.store.point_state().member().compare_after(kept);
        directory.recovery = directory.placement.renewals().last;
        directory.store.withdraw_warning(Topic::Randomness);
        self.app.inputs().follow_recovery(directory.recovery);
        self.app.inputs().start_at(point);
        let instance = self.launch(stopped);
        let began = tokio::time::Instant::now();
        let (prober, health) = (self.app.prober(), &self.health);
        if prober.wait_for_start(&instance, health, silent_for).await {
            if let Some(readers) = &mut self.directory.readers {
                readers.expect_starts_like(began.elapsed());
            }
            Ok(instance)
        } else {
            Err(self.app.instances().current().unwrap_or(instance))
        }
    }

    /// Starts a process on the app's files, and does not wait for it.
    pub(super) fn launch(&mut self, stopped: Stopped) -> Instance {
        self.phase.enter(Phase::Starting);
        let instances = self.app.shared_instances();
        self.directory.supervisor.start(stopped, instances)
    }
}

impl Directory {
    /// Listens for the app's supervisor.
    pub(crate) fn open(
        settings: &StateDirectory,
        store: &Arc<DirectorySnapshots>,
        readers: Option<Readers>,
        parts: &ExecutorParts,
    ) -> Result<Self, SidecarError> {
        let supervisor = Supervisor::listen(&settings.control).map_err(|source| {
            let path = settings.control.clone();
            SidecarError::ControlSocket { path, source }
        })?;
        let is_replay_strict = parts.config.replay_check() != Some(ReplayCheck::Report);
        *store.point_state().member() = Member::new(settings.crash_safe, is_replay_strict);
        let command_files = CommandFiles::beside(&settings.control);
        command_files.remove();
        let order = (Arc::clone(&parts.history), parts.port.chain.clone());
        let provided = parts.config.app.determinism.as_ref();
        Ok(Self {
            supervisor,
            command_files,
            readers,
            stops: Stops::new(settings, parts.behavior),
            store: Arc::clone(store),
            report: Arc::clone(&parts.snapshots),
            telemetry: Arc::clone(&parts.telemetry),
            placement: Placement::new(
                (settings, provided.map_or(0, |inputs| inputs.start)),
                order,
                Arc::clone(store),
                parts.port.due_point.clone(),
            ),
            started_after: 0,
            started_in: None,
            recovery: None,
            is_replay_strict,
            compare_after: None,
            captured: None,
            paused_at: None,
            rebuilds: RebuildBackoff::default(),
            fallbacks: 0,
            wants_snapshot: false,
            has_differed: false,
            is_muted: false,
            next_start: None,
            before_trial: awaited_after_trial(parts, store),
            returned: None,
        })
    }

    /// Stops the readers. Otherwise a reader's lock could keep the app from cleaning up its files
    /// as it stops, and a reader would keep files open that a restore replaces.
    pub(super) async fn stop_readers(&mut self) {
        if let Some(readers) = &mut self.readers {
            readers.stop().await;
        }
    }

    /// The last call that the running app may be sent, as far as the order is known here.
    pub(super) fn last_call(&self) -> u64 {
        let last = self.placement.finder().last_call();
        last.min(self.compare_after.unwrap_or(last))
    }

    /// Rule 86: whether the app's files must be compared with the kept files before the call after
    /// `applied`.
    pub(super) fn is_check_due(&self, applied: u64) -> bool {
        self.compare_after.is_some_and(|it| it <= applied)
    }

    /// Whether the running app may be sent `call`, the first call of `batch`, without a restart or
    /// a comparison of its files.
    pub(super) fn admits(&self, batch: Sequence, call: u64) -> bool {
        self.placement.schedule().admits(batch, call)
            && self.placement.finder().is_clear_through(call - 1)
            && !self.is_check_due(call - 1)
            && self
                .placement
                .renewals()
                .next
                .is_none_or(|end| batch <= end)
    }

    /// Whether the end of `sequence`, with `calls` calls executed, lies between the running app's
    /// start and its next restart point.
    pub(super) fn covers(&self, sequence: Sequence, calls: u64) -> bool {
        let has_started = calls > self.started_after || Some(sequence) > self.started_in;
        has_started
            && self.placement.schedule().covers(sequence, calls)
            && self.placement.finder().is_clear_through(calls)
            && !self.is_check_due(calls)
    }

    /// Takes note of a committed batch.
    pub(super) fn observe(&mut self, execution: &Execution) {
        self.placement.observe(execution);
        if let Some(call) = execution.items.iter().rev().find_map(ordinal) {
            self.point_state()
                .member()
                .observe(directory::Event::Committed(call));
        }
        if let Some((digest, point)) = self.placement.adoption_in(execution) {
            self.adopt(digest, point);
        }
    }

    /// The last call in the newest snapshot.
    pub(super) fn newest(&self) -> Option<u64> {
        self.store.newest().map(|point| point.ordinal)
    }

    pub(super) fn point_state(&self) -> &PointState {
        self.store.point_state()
    }

    /// Whether there is a snapshot later than the running app's start. If not, asks the peers for
    /// one.
    pub(super) fn has_later_snapshot(&self) -> bool {
        let has_one = self.newest() > Some(self.started_after);
        if !has_one {
            self.report.want(self.started_in.unwrap_or_default());
        }
        has_one
    }

    fn has_waited_after_trial(&self) -> bool {
        self.returned.is_some_and(|since| {
            let is_spare = self.store.view().is_spare();
            let limit = if is_spare {
                RETURN_WAIT
            } else {
                RETURN_WAIT_IF_NEEDED
            };
            self.has_later_snapshot() || since.elapsed() >= limit
        })
    }

    /// Discards the snapshots that no quorum has confirmed; true if there were any.
    pub(super) async fn discard_uncertified(&self) -> bool {
        let store = Arc::clone(&self.store);
        run_blocking(move || {
            let before = store.newest();
            store.discard_uncertified();
            store.newest() != before
        })
        .await
    }

    async fn note_shutdown(&self, shutdown: Shutdown) {
        let store = Arc::clone(&self.store);
        run_blocking(move || store.note_shutdown(shutdown)).await;
    }

    /// Tells the store that no restart point lies between the previous one and `point`.
    pub(super) fn note_interval(&self, point: u64) {
        let previous = self.placement.schedule().origin();
        self.store.note_interval(previous.saturating_add(1)..point);
    }

    pub(super) fn has_unclean_origin(&self) -> bool {
        !self.stops.is_crash_safe() && self.store.has_unclean_origin()
    }

    /// Rule 48: waits for a snapshot if this app version began with one. Such a version must never
    /// start from the base.
    pub(super) async fn await_floor(&self, health: &Health) {
        let Some(floor) = self.report.floor() else {
            return;
        };
        let mut changes = self.report.changes();
        while self.store.newest().is_none() {
            health.rebuilding("Waiting for a snapshot from the other replicas.");
            self.report.want(floor.sequence);
            // A timeout only leads to another round.
            let _ = tokio::time::timeout(LONGEST_PAUSE, changes.changed()).await;
        }
        self.report.satisfied();
    }

    /// Records that the app has passed `point`, and counts towards the next restart point from
    /// there.
    pub(super) fn count_from(&mut self, point: Option<RestartPoint>) {
        self.placement.count_from(point);
        let passed = point.map_or(0, |it| it.ordinal);
        if self.store.gave_up_at().is_some_and(|it| it <= passed) {
            self.store.set_gave_up_at(None);
        }
    }

    /// Rule 91: lets the state transfer compare the snapshot that was just taken at `point`, and settle
    /// its times.
    fn open_choice(&self, point: RestartPoint) {
        let differences = self.report.differences();
        if differences.is_active() && differences.lock().owed() <= point.ordinal {
            self.store.retiming().open(point);
        }
        differences.news.send_replace(());
    }

    /// Returns true if the app continues from its own snapshot at `point`. Otherwise another
    /// snapshot is now the newest, and the app must be rebuilt from it.
    pub(super) async fn keeps_files(&self, point: RestartPoint, health: &Health) -> bool {
        let Some((_, own)) = self.captured.filter(|it| it.0 == point.ordinal) else {
            return true;
        };
        let (differences, began, mut is_fetching) =
            (self.report.differences(), Instant::now(), false);
        let has = |snapshot: Digest| {
            let offers = self.store.clean_offers();
            offers.iter().any(|it| it.summary.digest() == snapshot)
        };
        let awaits_times =
            || differences.is_split(point) && self.store.retiming().open_at().is_some();
        let mut choice = Choice::Wait(false);
        while has(own) {
            choice = differences.choose(began.elapsed());
            is_fetching |= matches!(choice, Choice::Take(..));
            match choice {
                Choice::Take(snapshot, _) if has(snapshot) => break,
                Choice::Wait(true) | Choice::Take(_, true) => health.rebuilding(WAITING),
                Choice::Wait(_) | Choice::Take(..) => {}
                _ if began.elapsed() < TIMES_WAIT && awaits_times() => {}
                Choice::Keep => break,
            }
            tokio::time::sleep(REPORT_POLL).await;
        }
        // The peers may rely on a snapshot with common times that this replica has offered.
        let retimed = self.store.retiming().end().filter(|it| has(*it));
        let snapshot = match choice {
            Choice::Take(snapshot, _) if has(snapshot) => snapshot,
            _ if differences.is_certified(own) => own,
            _ => retimed.unwrap_or(own),
        };
        if is_fetching || retimed.is_some() {
            let store = Arc::clone(&self.store);
            differences.end_choice(snapshot);
            run_blocking(move || store.continue_from(point, snapshot)).await;
        }
        if snapshot != own {
            if retimed != Some(snapshot) {
                let ordinal = point.ordinal;
                tracing::warn!(
                    ordinal,
                    "the app continues from the files of other replicas"
                );
            }
            self.point_state().tell(directory::Event::Superseded);
        }
        snapshot == own
    }

    /// Records that the app's files were restored from the newest snapshot, which is at `point`, or
    /// from the base.
    pub(super) fn note_restored(&mut self, point: Option<RestartPoint>) {
        let restored = self
            .store
            .newest_summary()
            .filter(|it| Some(it.point) == point);
        let own = restored
            .as_ref()
            .map(|own| (own.point.ordinal, own.digest()));
        self.paused_at = self.paused_at.filter(|_| own == self.captured);
        if let Some(point) = self.paused_at {
            // No state was given up, so all that is known about the app's responses still holds.
            return self.open_choice(point);
        }
        // A sidecar that was killed while it chose between two snapshots may have left both.
        if let Some(it) = restored
            .as_ref()
            .filter(|_| self.report.differences().is_active())
        {
            self.store.continue_from(it.point, it.digest());
        }
        let digest = restored.map_or(Digest::of(&[]), |it| it.digest());
        let is_vouched = self.store.vouched().contains(&digest);
        // The replay sends the later writes again.
        let lacking = point
            .filter(|_| !is_vouched)
            .map_or(0, |point| point.ordinal);
        self.store.retain_failed_writes(|call| call <= lacking);
        let start = point.map(|it| (it.into(), digest, is_vouched));
        self.report
            .differences()
            .tell(differences::Event::Rebuilt(start));
    }

    /// Decides how the next restart point is passed, and skips it if it is one to skip.
    pub(crate) async fn approach(&mut self, point: RestartPoint, health: &Health) -> PointStep {
        if !self.store.skipped_points().contains(point.ordinal) {
            let step = if self.placement.are_skips_agreed_at(point) {
                self.agree(point, health).await
            } else if self.has_given_up() {
                PointStep::Skipped
            } else {
                PointStep::Restart
            };
            if step != PointStep::Skipped {
                return step;
            }
            if !self.record_skip(point).await && !self.placement.are_skips_agreed_at(point) {
                return PointStep::Restart;
            }
        }
        if !self.store.has_warning(Topic::Shutdown) {
            self.store
                .warn(Topic::Shutdown, self.stops.skipped_warning());
        }
        self.request_snapshot();
        self.count_from(Some(point));
        self.warn_of_old_randomness();
        PointStep::Skipped
    }

    /// Warns if the running app has passed a recovery without a restart.
    fn warn_of_old_randomness(&self) {
        if self.placement.renewals().last != self.recovery {
            self.store
                .warn(Topic::Randomness, OLD_RANDOMNESS.to_owned());
        }
    }

    /// Rule 83: waits until it is decided whether the members skip `point`. A replica that has
    /// given up stopping its app executes no later call until then.
    async fn agree(&self, point: RestartPoint, health: &Health) -> PointStep {
        let (point_state, began) = (self.store.point_state(), Instant::now());
        if self.has_given_up() {
            self.store.set_gave_up_at(Some(point.ordinal));
        }
        let (mut peers, mut snapshots) = (point_state.peers.subscribe(), self.report.changes());
        let step = loop {
            let waited = u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX);
            if let Some(step) = self.store.view().step_at(point.ordinal, waited) {
                break step;
            }
            if began.elapsed() >= SILENT_WAIT {
                health.rebuilding(Cause::AwaitsRestartPoint);
            }
            self.report.want(point.sequence);
            tokio::select! {
                _ = peers.changed() => {}
                _ = snapshots.changed() => {}
                () = tokio::time::sleep(SILENT_WAIT) => {}
            }
        };
        self.report.satisfied();
        step
    }

    /// Rule 83: if this replica has supported skipping `point`, waits until the other members have
    /// either skipped it or can no longer count on that support. Only then may the app start there.
    pub(super) async fn await_refusal(&self, point: u64, health: &Health) {
        let point_state = self.store.point_state();
        let (mut peers, began) = (point_state.peers.subscribe(), Instant::now());
        while !self.store.view().may_start_at(point) {
            if began.elapsed() >= SILENT_WAIT {
                health.rebuilding(Cause::AwaitsRestartPoint);
            }
            // A timeout only leads to another round.
            let _ = tokio::time::timeout(SILENT_WAIT, peers.changed()).await;
        }
    }

    /// Rule 83: whether the app was restarted at a point that the members have skipped.
    pub(crate) fn is_overruled(&self) -> bool {
        // This runs before every call, and most services exchange no point reports.
        let has_reports = self
            .store
            .point_state()
            .peers
            .borrow()
            .all()
            .next()
            .is_some();
        has_reports
            && self.started_in.is_some()
            && self.store.view().is_overruled(self.started_after)
    }

    /// Asks the peers for a certified snapshot that is later than this replica's newest. They may
    /// have restarted their apps at a point that this replica has skipped, or the reverse.
    pub(super) fn request_snapshot(&self) {
        if self.stops.is_strict() {
            self.store.note_missed();
        }
    }

    /// Records that the next restart point is skipped. False if that has failed.
    pub(super) async fn record_skip(&self, point: RestartPoint) -> bool {
        let (store, grace) = (Arc::clone(&self.store), self.stops.grace());
        let previous = self.placement.schedule().origin();
        let add = move || store.skipped_points().add(previous, point.ordinal, grace);
        let added = run_blocking(add).await;
        if let Err(error) = &added {
            tracing::warn!(%error, "cannot record a skipped restart point; check the disk");
        }
        added.is_ok()
    }

    fn has_given_up(&self) -> bool {
        let schedule = self.placement.schedule();
        let (last, grace) = (schedule.origin(), self.stops.grace());
        let first = self.store.skipped_points().skipped_since(last, grace);
        first.is_some_and(|first| {
            // A snapshot from the others shows that the app can stop cleanly.
            let is_hopeless = self.newest() < Some(first) && !self.stops.is_crash_safe();
            is_hopeless && last.saturating_sub(first) / schedule.every() + 1 >= TRIED_POINTS
        })
    }
}
