//! Stops a `Directory` app, takes or restores a snapshot of its files, and starts it again.
//!
//! A process holds caches and random numbers that it has drawn in advance, so an app that restarted
//! on one replica alone would differ from the others. Every replica therefore restarts its app
//! after the same calls, and a replay begins at such a restart point with the same time and key.

mod command;
mod conversion;
mod kept_files;
mod migration;
mod placement;
mod repair;
mod skips;
mod stops;

use std::sync::Arc;
use std::time::Duration;

use byzantine_base::config::{Behavior, ReplayCheck, StateDirectory};
use byzantine_base::error::{LedgerError, SidecarError};
use byzantine_base::runtime::tasks::run_blocking;
use byzantine_base::telemetry::Telemetry;
use byzantine_consensus::{Execution, Sequence};
use byzantine_proof::Digest;
use byzantine_recovery::directory::{Event, Member};
use byzantine_recovery::{PointCause, differences};
use byzantine_store::directory_snapshots::{
    DirectorySnapshots, PointState, RestartPoint, Shutdown, Topic,
};
use byzantine_store::snapshots::Snapshots;
pub(crate) use command::Run;
pub(crate) use kept_files::Checked;
pub(crate) use migration::MAX_STARTS;
pub use placement::Placement;
use stops::{Occasion, Stops, Verdict};
use tokio::time::Instant;

use crate::app::caller::Caller;
use crate::app::command::CommandFiles;
use crate::app::health::Health;
use crate::app::instance::Instance;
use crate::app::probe::LONGEST_PAUSE;
use crate::app::stamp::ordinal;
use crate::app::supervisor::{Ending, Stopped, Supervisor};
use crate::readers::Readers;

/// How long a replica stays ready while its app starts at a restart point. All replicas pause
/// together, and a load balancer must keep sending them requests, which wait.
const READY_WHILE_STARTING: Duration = Duration::from_mins(1);

/// The pause before a failed restore, or a stop whose outcome was not recorded, is tried again.
const RESTORE_PAUSE: Duration = Duration::from_secs(2);

/// Why the app must be rebuilt after a stop.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum StopFailure {
    /// The app exited by itself, perhaps because of its last call.
    Crashed,
    /// The app was stopped, but left no usable files or did not start again.
    Unusable,
}

/// The restart points of one replica's app.
pub struct RestartPoints {
    supervisor: Supervisor,
    command_files: CommandFiles,
    readers: Option<Readers>,
    stops: Stops,
    store: Arc<DirectorySnapshots>,
    report: Arc<Snapshots>,
    telemetry: Arc<Telemetry>,
    /// Finds the next restart point, counting from the running app's start or from the last skipped
    /// point after it.
    placement: Placement,
    /// The last call before the start of the running app.
    started_after: u64,
    /// The sequence of the restart point at which the running app started.
    started_in: Option<Sequence>,
    /// Whether a write that differs stops a replay.
    is_replay_strict: bool,
    /// The call after which the running app's files are compared with the kept files.
    compare_after: Option<u64>,
    /// The last call and the digest of the last snapshot that this replica took itself.
    captured: Option<(u64, Digest)>,
}

/// The ordinal that selects the random numbers for a stop after `call`. A handover may directly
/// follow a restart point after the same call (`is_repeated`), and must not reuse the numbers of
/// that stop.
pub(crate) const fn stop_ordinal(call: u64, is_repeated: bool) -> u64 {
    if is_repeated { u64::MAX - call } else { call }
}

impl RestartPoints {
    /// Listens for the app's supervisor.
    pub fn open(
        config: &StateDirectory,
        placement: Placement,
        (behavior, replay): (Behavior, Option<ReplayCheck>),
        store: Arc<DirectorySnapshots>,
        report: Arc<Snapshots>,
        telemetry: Arc<Telemetry>,
    ) -> Result<Self, SidecarError> {
        let supervisor = Supervisor::listen(&config.control).map_err(|source| {
            let path = config.control.clone();
            SidecarError::ControlSocket { path, source }
        })?;
        let is_replay_strict = replay.is_none_or(|it| it == ReplayCheck::Strict);
        *store.point_state().member() = Member::new(config.crash_safe, is_replay_strict);
        let command_files = CommandFiles::beside(&config.control);
        command_files.remove();
        Ok(Self {
            supervisor,
            command_files,
            readers: None,
            stops: Stops::new(config, behavior),
            store,
            report,
            telemetry,
            placement,
            started_after: 0,
            started_in: None,
            is_replay_strict,
            compare_after: None,
            captured: None,
        })
    }

    /// The app's readers, which run only while its main process does.
    pub(crate) const fn readers(&mut self) -> &mut Option<Readers> {
        &mut self.readers
    }

    /// Stops the readers. Otherwise a reader's lock could keep the app from cleaning up its files
    /// as it stops, and a reader would keep files open that a restore replaces.
    async fn stop_readers(&mut self) {
        if let Some(readers) = &mut self.readers {
            readers.stop().await;
        }
    }

    /// Kills all processes of the app.
    async fn kill(&mut self) -> Stopped {
        self.stop_readers().await;
        self.supervisor.kill().await
    }

    /// The last call that the running app may be sent, as far as the order is known here.
    pub(crate) fn last_call(&self) -> u64 {
        let last = self.placement.finder().last_call();
        last.min(self.compare_after.unwrap_or(last))
    }

    /// Rule 86: whether the app's files must be compared with the kept files before the call after
    /// `applied`.
    pub(crate) fn is_check_due(&self, applied: u64) -> bool {
        self.compare_after.is_some_and(|it| it <= applied)
    }

    /// Whether the running app may be sent `call`, the first call of `batch`, without a restart or
    /// a comparison of its files.
    pub(crate) fn admits(&self, batch: Sequence, call: u64) -> bool {
        self.placement.schedule().admits(batch, call)
            && self.placement.finder().is_clear_through(call - 1)
            && !self.is_check_due(call - 1)
    }

    /// Whether the end of `sequence`, with `calls` calls executed, lies between the running app's
    /// start and its next restart point.
    pub(crate) fn covers(&self, sequence: Sequence, calls: u64) -> bool {
        let has_started = calls > self.started_after || Some(sequence) > self.started_in;
        has_started
            && self.placement.schedule().covers(sequence, calls)
            && self.placement.finder().is_clear_through(calls)
            && !self.is_check_due(calls)
    }

    /// Takes note of a committed batch.
    pub(crate) fn observe(&mut self, execution: &Execution) {
        self.placement.observe(execution);
        if let Some(call) = execution.items.iter().rev().find_map(ordinal) {
            self.point_state().member().observe(Event::Committed(call));
        }
        if let Some((digest, point)) = self.placement.adoption_in(execution) {
            self.adopt(digest, point);
        }
    }

    /// Whether an idle app whose last call is `applied` may have reached its next restart point.
    pub(crate) fn may_have_reached(&self, applied: u64) -> bool {
        self.placement.may_have_reached(applied)
    }

    /// The next restart point, if the history has reached it.
    pub(crate) async fn find(&mut self) -> Result<Option<(RestartPoint, PointCause)>, LedgerError> {
        let found = self.placement.find().await?;
        Ok(found.map(|(place, cause)| (place.into(), cause)))
    }

    /// Rule 75: puts the first restart point after `call`. The earlier calls ran in a single
    /// process, so every replay must run them in one too.
    pub(crate) fn convert_after(&mut self, call: u64) {
        self.placement.begin_after(call);
    }

    /// The last call in the newest snapshot.
    pub(crate) fn newest(&self) -> Option<u64> {
        self.store.newest().map(|point| point.ordinal)
    }

    pub(crate) fn point_state(&self) -> &PointState {
        self.store.point_state()
    }

    /// Whether there is a snapshot later than the running app's start. If not, asks the peers for
    /// one.
    pub(crate) fn has_later_snapshot(&self) -> bool {
        let has_one = self.newest() > Some(self.started_after);
        if !has_one {
            self.report.want(self.started_in.unwrap_or_default());
        }
        has_one
    }

    /// Discards the snapshots that no quorum has confirmed; true if there were any.
    pub(crate) async fn discard_uncertified(&self) -> bool {
        let store = Arc::clone(&self.store);
        run_blocking(move || {
            let before = store.newest();
            store.discard_uncertified();
            store.newest() != before
        })
        .await
    }

    /// Passes a restart point. Returns the new instance.
    pub(crate) async fn pass(
        &mut self,
        (point, cause): (RestartPoint, PointCause),
        app: &mut Caller,
        health: &Health,
    ) -> Result<Instance, StopFailure> {
        let began = Instant::now();
        self.note_interval(point.ordinal);
        let occasion = match cause {
            PointCause::Votes => Occasion::RequestedPoint,
            _ if self.placement.are_skips_agreed_at(point) => Occasion::AgreedPoint,
            _ => Occasion::RestartPoint,
        };
        let stop = self.stop_for(occasion, point, app).await;
        let (stopped, mut shutdown) = stop.inspect_err(|_| self.request_snapshot())?;
        if self.store.view().is_bound_to_skip(point.ordinal) {
            return Err(StopFailure::Unusable);
        }
        if shutdown == Shutdown::Clean && self.has_unclean_origin() {
            self.store.warn(Topic::Shutdown, Stops::descent_warning());
            shutdown = Shutdown::Unclean;
        }
        self.store.withdraw_warning(Topic::ReplacedFiles);
        let stop = began.elapsed();
        let store = Arc::clone(&self.store);
        match run_blocking(move || store.capture_after(point, shutdown)).await {
            Ok(own) => {
                if shutdown == Shutdown::Clean {
                    app.serving().note_in_snapshot();
                }
                self.captured = Some((point.ordinal, own.digest()));
                let differences = self.report.differences();
                differences.tell(differences::Event::Captured(point.into(), own.digest()));
                if differences.is_active() && differences.lock().owed() <= point.ordinal {
                    self.store.retiming().open(point);
                }
                differences.news.send_replace(());
            }
            Err(error) => {
                tracing::warn!(%error, "cannot store a snapshot of the app's files");
                self.report.note_trouble(&error.to_string());
            }
        }
        let snapshot = began.elapsed().saturating_sub(stop);
        let instance = self
            .start(stopped, Some(point), app, health, READY_WHILE_STARTING)
            .await
            .map_err(|_| StopFailure::Unusable)?;
        let pause = began.elapsed();
        let start = pause.saturating_sub(stop + snapshot);
        let (ordinal, metrics) = (point.ordinal, self.telemetry.metrics());
        let awaited = self.placement.has_call_after(ordinal).await;
        metrics.restart_point(stop, snapshot, start, awaited);
        tracing::info!(ordinal, ?pause, ?start, awaited, "passed a restart point");
        Ok(instance)
    }

    /// Tells the store that no restart point lies between the previous one and `point`.
    fn note_interval(&self, point: u64) {
        let previous = self.placement.schedule().origin();
        self.store.note_interval(previous.saturating_add(1)..point);
    }

    /// Lets the app shut down for a handover. `None` if its files must not be used.
    async fn stop(&mut self, point: RestartPoint, app: &mut Caller) -> Option<Stopped> {
        let stop = self.stop_for(Occasion::Handover, point, app).await;
        stop.ok().map(|(stopped, _)| stopped)
    }

    async fn stop_for(
        &mut self,
        mut occasion: Occasion,
        point: RestartPoint,
        app: &mut Caller,
    ) -> Result<(Stopped, Shutdown), StopFailure> {
        let is_repeated = occasion == Occasion::Handover
            && point.ordinal == self.started_after
            && !self.placement.schedule().is_exact();
        let ordinal = stop_ordinal(point.ordinal, is_repeated);
        self.stop_readers().await;
        app.prepare_stop(RestartPoint { ordinal, ..point }).await;
        let ended = self.supervisor.terminate(self.stops.grace()).await;
        let (stopped, ending) = ended.ok_or(StopFailure::Crashed)?;
        app.serving().note_terminated();
        if ending != Ending::Orderly
            && matches!(occasion, Occasion::AgreedPoint | Occasion::RequestedPoint)
            && self
                .placement
                .has_acknowledged_write_after(point.ordinal)
                .await
        {
            occasion = Occasion::PastPoint;
        }
        let shutdown = match self
            .stops
            .judge(ending, occasion, self.store.last_shutdown())
        {
            Verdict::Clean => {
                self.store.withdraw_warning(Topic::Shutdown);
                Shutdown::Clean
            }
            Verdict::Unclean { warning } => {
                self.store.warn(Topic::Shutdown, warning);
                Shutdown::Unclean
            }
            Verdict::Skip { warning } => {
                self.store.warn(Topic::Shutdown, warning);
                drop(stopped);
                let store = Arc::clone(&self.store);
                run_blocking(move || store.note_shutdown(Shutdown::Unclean)).await;
                if occasion != Occasion::RestartPoint {
                    self.store.set_gave_up_at(Some(point.ordinal));
                } else if !self.record_skip(point).await {
                    tokio::time::sleep(RESTORE_PAUSE).await;
                }
                return Err(StopFailure::Unusable);
            }
            Verdict::Retry { warning, pause } => {
                self.store.warn(Topic::Shutdown, warning);
                drop(stopped);
                tokio::time::sleep(pause).await;
                return Err(StopFailure::Unusable);
            }
        };
        // An app that has served no call may stop cleanly even if it otherwise never does.
        let has_served = point.ordinal > self.started_after;
        let is_typical = shutdown == Shutdown::Unclean || (has_served && ending == Ending::Orderly);
        if is_typical && occasion != Occasion::Migration {
            let store = Arc::clone(&self.store);
            run_blocking(move || store.note_shutdown(shutdown)).await;
        }
        Ok((stopped, shutdown))
    }

    fn has_unclean_origin(&self) -> bool {
        !self.stops.is_crash_safe() && self.store.has_unclean_origin()
    }

    /// Kills the app, restores the newest snapshot or else the base (the app's initial files), and
    /// starts the app again. `due` is the last call in the ledger. Returns the new instance and the
    /// last call in the restored files. If the app keeps failing to start while there are kept
    /// files, its last instance is returned as the error.
    pub(crate) async fn restore(
        &mut self,
        app: &mut Caller,
        health: &Health,
        due: u64,
    ) -> (Result<Instance, Instance>, u64) {
        let mut starts = 0;
        loop {
            health.unhealthy("The app is not running. Waiting for its launcher to connect.");
            let stopped = self.kill().await;
            let point = self.restore_files(app, health, due).await;
            if point.is_none() && self.report.floor().is_some() {
                continue;
            }
            health.rebuilding("The app is starting.");
            let started = self
                .start(stopped, point, app, health, Duration::ZERO)
                .await;
            starts += 1;
            if started.is_ok() || (starts >= MAX_STARTS && self.store.kept().is_some()) {
                return (started, self.started_after);
            }
        }
    }

    /// Rule 48: waits for a snapshot if this app version began with one. Such a version must never
    /// start from the base.
    async fn await_floor(&self, health: &Health) {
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

    async fn restore_files(
        &self,
        app: &mut Caller,
        health: &Health,
        due: u64,
    ) -> Option<RestartPoint> {
        loop {
            match self.replace_files(app, (health, due), None).await {
                Ok(point) => {
                    if let Some(point) = point {
                        self.report.note_restored(point.sequence);
                    }
                    self.note_restored(point);
                    return point;
                }
                Err(error) => {
                    tracing::error!(%error, "cannot restore the app's files; retrying");
                    health.unhealthy(format!("Restoring the app's files failed: {error}."));
                    tokio::time::sleep(RESTORE_PAUSE).await;
                }
            }
        }
    }

    /// Records that the app has passed `point`, and counts towards the next restart point from
    /// there.
    fn count_from(&mut self, point: Option<RestartPoint>) {
        self.placement.count_from(point);
        let passed = point.map_or(0, |it| it.ordinal);
        if self.store.gave_up_at().is_some_and(|it| it <= passed) {
            self.store.set_gave_up_at(None);
        }
    }

    /// Starts the app at `point` and waits until it is healthy. If the app exits instead, the error
    /// is the instance that is current until the next start.
    async fn start(
        &mut self,
        stopped: Stopped,
        point: Option<RestartPoint>,
        app: &mut Caller,
        health: &Health,
        silent_for: Duration,
    ) -> Result<Instance, Instance> {
        self.started_after = point.map_or(0, |point| point.ordinal);
        self.await_refusal(self.started_after, health).await;
        self.started_in = point.map(|point| point.sequence);
        self.count_from(point);
        self.point_state().tell(Event::Started(self.started_after));
        let mut kept = self.store.kept_copy();
        // A single response that varies outvotes nearly every app, and does not show that the files
        // are wrong.
        if let Some(copy) = kept
            .as_mut()
            .filter(|_| self.report.differences().is_active())
        {
            copy.is_outvoted = false;
        }
        self.compare_after = self.store.point_state().member().compare_after(kept);
        app.inputs().start_at(point);
        let instance = self.supervisor.start(stopped, app.shared_instances()).await;
        let began = tokio::time::Instant::now();
        let up = app.prober().wait_for_start(&instance, health, silent_for);
        if up.await {
            if let Some(readers) = &mut self.readers {
                readers.expect_starts_like(began.elapsed());
            }
            Ok(instance)
        } else {
            Err(app.instances().current().unwrap_or(instance))
        }
    }
}
