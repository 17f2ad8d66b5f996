//! Recovery of an app version that begins in the middle of the log, or hands over its state there.

use std::sync::Arc;

use byzantine_consensus::Sequence;
use byzantine_proof::Digest;

use super::Recovery;
use crate::config::StateKind;
use crate::executor::app_state::AppState;
use crate::executor::caller::Caller;
use crate::executor::health::Health;
use crate::executor::instance::Instance;
use crate::runtime::tasks::beside;
use crate::storage::directory_snapshots::{DirectorySnapshots, RestartPoint, Summary};
use crate::storage::snapshots::{Floor, Snapshots};

const NOT_A_DIRECTORY: &str = "The new version is not a Directory app (app.state.type).";

impl Recovery {
    pub(in crate::executor) const fn health(&self) -> &Health {
        &self.health
    }

    pub(in crate::executor) fn snapshots(&self) -> Arc<Snapshots> {
        Arc::clone(&self.snapshots)
    }

    /// The batch being executed, or else the last one that was.
    pub(in crate::executor) const fn executing(&self) -> Sequence {
        self.executing
    }

    /// The history has reached this batch and this call, which the app may lack.
    pub(in crate::executor) fn advance(&mut self, sequence: Sequence, call: u64) {
        self.executing = self.executing.max(sequence);
        self.due = self.due.max(call);
    }

    /// The running instance and its last call, if it lacks no call and works on none.
    pub(in crate::executor) fn up_to_date(&self, app: &Caller) -> Option<(Instance, u64)> {
        let AppState::Current { instance, applied } = &self.state else {
            return None;
        };
        let runs = app.instances().current().as_ref() == Some(instance);
        (runs && *applied >= self.due && !app.has_late_call()).then(|| (instance.clone(), *applied))
    }

    /// Rule 44: while this is on, every differing write ends the replay.
    pub(in crate::executor) const fn check_as_new_version(&mut self, on: bool) {
        self.replayer.check_as_new_version(on);
    }

    /// Why a replay has stopped at a differing write.
    pub(in crate::executor) fn mismatch(&self) -> Option<String> {
        self.mismatch.clone()
    }

    /// The running `Memory` app may have started with another key than a rebuild needs.
    pub(in crate::executor) const fn distrust_running_instance(&mut self) {
        self.distrusts_instance = true;
    }

    pub(in crate::executor) async fn set_floor(&self, floor: Floor) {
        let snapshots = self.snapshots();
        if let Err(error) = beside(move || snapshots.set_floor(floor)).await {
            tracing::warn!(%error, "cannot record the first snapshot of this app version");
        }
    }

    /// Rule 48: the floor, unless the app has executed a later call. An app that reports the floor's
    /// own last call may hold the data of a trial, or of a migration that no quorum shared.
    pub(super) fn unmet_floor(&self, app: &Caller) -> Option<Floor> {
        let floor = self
            .snapshots
            .floor()
            .filter(|_| app.kind() != StateKind::None)?;
        (self.applied()? <= floor.ordinal).then_some(floor)
    }

    /// Lets a `Directory` app shut down; false if it crashed instead. Other apps keep running.
    pub(in crate::executor) async fn stop_app(
        &mut self,
        app: &mut Caller,
        at: RestartPoint,
    ) -> bool {
        let Some(points) = &mut self.restart_points else {
            return true;
        };
        self.state = AppState::Unknown;
        points.stop(at, app).await.is_some()
    }

    /// Runs a `Directory` app once on the old version's files, and takes a snapshot of the result.
    pub(in crate::executor) async fn migrate_files(
        &mut self,
        app: &mut Caller,
        source: &Arc<DirectorySnapshots>,
        summary: Summary,
    ) -> Result<Digest, String> {
        let points = self.restart_points.as_mut().ok_or(NOT_A_DIRECTORY)?;
        points.migrate((source, summary), app, &self.health).await
    }

    /// Starts a `Directory` app from that snapshot.
    pub(in crate::executor) async fn start_migrated(
        &mut self,
        app: &mut Caller,
    ) -> Result<(), String> {
        let points = self.restart_points.as_mut().ok_or(NOT_A_DIRECTORY)?;
        let (instance, applied) = points.start_migrated(app, &self.health).await?;
        self.state.set_applied(instance, applied);
        Ok(())
    }
}
