//! The lifecycle's part in a switch: stops the old version of the app for the handover, and starts
//! the new version from the old one's state.

use std::sync::Arc;

use byzantine_base::runtime::tasks::run_blocking;
use byzantine_config::CommandResult;
use byzantine_consensus::Sequence;
use byzantine_proof::Digest;
use byzantine_recovery::replay::Event;
use byzantine_store::directory_snapshots::{DirectorySnapshots, RestartPoint, Summary};
use byzantine_store::snapshots::{Floor, Snapshots};

use super::Lifecycle;
use super::strategy::Strategy;
use crate::app::app_state::AppState;
use crate::app::caller::Caller;
use crate::app::health::Health;
use crate::app::instance::Instance;
use crate::lifecycle::restart_points::Run;

const NOT_A_DIRECTORY: &str = "The new version is not a Directory app (app.state.type).";

impl Lifecycle {
    pub(crate) const fn health(&self) -> &Health {
        &self.tracker.health
    }

    pub(crate) fn snapshots(&self) -> Arc<Snapshots> {
        Arc::clone(&self.tracker.snapshots)
    }

    /// The batch being executed, or else the last one that was.
    pub(crate) const fn executing(&self) -> Sequence {
        self.tracker.executing
    }

    /// Records that the history has reached this batch and this call, which the app may not have
    /// executed yet.
    pub(crate) fn advance(&mut self, sequence: Sequence, call: u64) {
        self.tracker.executing = self.tracker.executing.max(sequence);
        self.tracker.due = self.tracker.due.max(call);
    }

    /// The running instance and its last call, if it has executed every call and none is in flight.
    pub(crate) fn up_to_date(&self, app: &Caller) -> Option<(Instance, u64)> {
        let AppState::Current { instance, applied } = &self.tracker.state else {
            return None;
        };
        let runs = app.instances().current().as_ref() == Some(instance);
        (runs && *applied >= self.tracker.due && !app.has_late_call())
            .then(|| (instance.clone(), *applied))
    }

    /// Rule 44: sets whether every write with a different response ends the replay, as it must for
    /// a new version.
    pub(crate) fn check_as_new_version(&mut self, on: bool) {
        self.tracker.replayer.plan(|it| it.set_new_version(on));
    }

    /// Why a replay has stopped at a differing write.
    pub(crate) fn mismatch(&self) -> Option<String> {
        self.tracker.mismatch.clone()
    }

    /// Has the running `Memory` app restarted before its use, because it may have started with
    /// another key than a rebuild needs.
    pub(crate) const fn distrust_running_instance(&mut self) {
        if let Strategy::Memory(memory) = &mut self.strategy {
            memory.distrust_running_instance();
        }
    }

    pub(crate) async fn set_floor(&self, floor: Floor) {
        let snapshots = self.snapshots();
        if let Err(error) = run_blocking(move || snapshots.set_floor(floor)).await {
            tracing::warn!(%error, "cannot record the first snapshot of this app version");
        }
    }

    /// Lets a `Directory` app shut down; false if it crashed instead. Other apps keep running.
    pub(crate) async fn stop_app(&mut self, app: &mut Caller, at: RestartPoint) -> bool {
        let Strategy::Directory(directory) = &mut self.strategy else {
            return true;
        };
        self.tracker.state = AppState::Unknown;
        directory.points().hand_over(at, app).await
    }

    /// Runs a command in place of a `Directory` app that [was stopped](Self::stop_app).
    pub(crate) async fn run_command(
        &mut self,
        app: &mut Caller,
        run: &Run<'_>,
    ) -> Result<CommandResult, String> {
        let Strategy::Directory(directory) = &mut self.strategy else {
            return Err(NOT_A_DIRECTORY.to_owned());
        };
        directory
            .points()
            .run_command(run, app, &self.tracker.health)
            .await
    }

    /// Runs a `Directory` app once on the old version's files, and takes a snapshot of the result.
    pub(crate) async fn migrate_files(
        &mut self,
        app: &mut Caller,
        source: &Arc<DirectorySnapshots>,
        summary: Summary,
    ) -> Result<Digest, String> {
        let Strategy::Directory(directory) = &mut self.strategy else {
            return Err(NOT_A_DIRECTORY.to_owned());
        };
        let points = directory.points();
        points
            .migrate(source, summary, app, &self.tracker.health)
            .await
    }

    /// Puts the first restart point after `call`, for an app that was converted from `Memory` to
    /// `Directory`.
    pub(crate) fn convert_after(&mut self, call: u64) {
        if let Strategy::Directory(directory) = &mut self.strategy {
            directory.points().convert_after(call);
        }
    }

    /// Restarts a `Directory` app from a snapshot in `scratch`. It must be rebuilt afterwards.
    pub(crate) async fn rehearse(
        &mut self,
        app: &mut Caller,
        scratch: &Snapshots,
        point: RestartPoint,
    ) -> Result<Instance, String> {
        let (Strategy::Directory(directory), Some(scratch)) =
            (&mut self.strategy, scratch.directories().cloned())
        else {
            return Err(NOT_A_DIRECTORY.to_owned());
        };
        self.tracker.state = AppState::Unknown;
        self.tracker.replayer.observe(Event::Stopped);
        let points = directory.points();
        points
            .rehearse(scratch, point, app, &self.tracker.health)
            .await
    }

    /// Starts a `Directory` app from the snapshot that [`Self::migrate_files`] has taken.
    pub(crate) async fn start_migrated(&mut self, app: &mut Caller) -> Result<(), String> {
        let Strategy::Directory(directory) = &mut self.strategy else {
            return Err(NOT_A_DIRECTORY.to_owned());
        };
        let points = directory.points();
        let (instance, applied) = points.start_migrated(app, &self.tracker.health).await?;
        self.tracker.state.set_applied(instance, applied);
        Ok(())
    }
}
