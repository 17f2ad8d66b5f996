//! Stops the old version of the app for a switch, and starts the new version from the old one's state.
//!
//! The pause is a restart point of a `Directory` app, which is passed in two halves. The app stops, and
//! its snapshot is stored, when the pause begins. If the switch is aborted, the app starts from that
//! snapshot, and only then do the members compare their files.
//!
//! A new version of a `Directory` app starts twice: first to migrate the old version's files, and then
//! from a snapshot of the result.

use std::sync::Arc;
use std::time::Duration;

use byzantine_base::runtime::tasks::run_blocking;
use byzantine_config::{Command, CommandResult};
use byzantine_consensus::Sequence;
use byzantine_proof::Digest;
use byzantine_recovery::PointCause;
use byzantine_recovery::replay::Event;
use byzantine_store::directory_snapshots::{DirectorySnapshots, RestartPoint, Summary};
use byzantine_store::snapshots::{Floor, Snapshots};
use tokio::time::Instant;

use super::Lifecycle;
use super::directory::{MAX_STARTS, READY_WHILE_STARTING, REPORT_POLL, SILENT_WAIT, StopFailure};
use super::kept_files::Purpose;
use super::stops::Occasion;
use crate::app::instance::Instance;

const NOT_A_DIRECTORY: &str = "The new version is not a Directory app (app.state.type).";

/// The parameters of one run of a command.
pub(crate) struct Run<'a> {
    pub(crate) command: &'a Command,
    /// The label of the app version that results from the command.
    pub(crate) label: &'a str,
    /// The snapshot on which the command runs, and its store.
    pub(crate) files: (Arc<DirectorySnapshots>, Summary),
    pub(crate) limit: Duration,
}

impl Lifecycle {
    pub(crate) fn snapshots(&self) -> Arc<Snapshots> {
        Arc::clone(&self.snapshots)
    }

    /// The batch being executed, or else the last one that was.
    pub(crate) const fn executing(&self) -> Sequence {
        self.executing
    }

    /// Records that the history has reached this batch and this call, which the app may not have
    /// executed yet.
    pub(crate) fn advance(&mut self, sequence: Sequence, call: u64) {
        self.executing = self.executing.max(sequence);
        self.due = self.due.max(call);
    }

    /// Rule 44: sets whether every write with a different response ends the replay, as it must for
    /// a new version.
    pub(crate) fn check_as_new_version(&mut self, on: bool) {
        self.replayer.plan(|it| it.set_new_version(on));
    }

    /// Why a replay has stopped at a differing write.
    pub(crate) fn mismatch(&self) -> Option<String> {
        self.mismatch.clone()
    }

    pub(crate) async fn set_floor(&self, floor: Floor) {
        let snapshots = self.snapshots();
        if let Err(error) = run_blocking(move || snapshots.set_floor(floor)).await {
            tracing::warn!(%error, "cannot record the first snapshot of this app version");
        }
    }

    /// Has the running `Memory` app restarted before its use, because it may have started with
    /// another key than a rebuild needs.
    pub(crate) const fn distrust_running_instance(&mut self) {
        self.distrusts_instance = true;
    }

    /// Stops a `Directory` app and keeps its files before the next version replaces them. Returns false
    /// if the files must not be used. Other apps keep running.
    pub(crate) async fn stop_app(&mut self, at: RestartPoint) -> bool {
        if self.is_directory() {
            self.forget_state();
            let Some(_stopped) = self.stop(at).await else {
                return false;
            };
            self.keep_files(Purpose::Handover).await;
        }
        true
    }

    /// Rule 46: stops a `Directory` app at the pause, and leaves the files to hand over in its
    /// directories. `None` if this must be tried again, because the app is not ready or has failed to stop.
    pub(crate) async fn stop_at_pause(
        &mut self,
        pause: RestartPoint,
    ) -> Option<Result<(), String>> {
        let Some(directory) = self.directory.get() else {
            return Some(Ok(()));
        };
        if directory.started_in == Some(pause.sequence) {
            return self.return_to(pause).await;
        }
        let finder = directory.placement.finder();
        if finder.point() == Some((pause.into(), PointCause::Pause)) {
            return self.begin_pause_point(pause).await;
        }
        // Without a point here, the last one follows the same call, or the behavior version is an
        // earlier one, whose abort is followed by a replay.
        (!finder.has_pause() && self.stop_app(pause).await).then_some(Ok(()))
    }

    async fn begin_pause_point(&mut self, point: RestartPoint) -> Option<Result<(), String>> {
        self.forget_state();
        let stop = self.stop_at_point(Occasion::Handover, point).await;
        if !matches!(stop, Err(StopFailure::Crashed)) {
            self.replayer.observe(Event::Stopped);
        }
        let (stopped, shutdown) = stop.ok()?;
        if let Err(error) = self.capture(point, shutdown).await {
            // Only the app's own files have every write, so it goes on with them.
            if let Ok(instance) = self.start(stopped, Some(point), READY_WHILE_STARTING).await {
                self.phase.run(instance, point.ordinal);
            }
            return Some(Err(format!("The old version gave no snapshot: {error}.")));
        }
        self.directory.paused_at = Some(point);
        // This copies nothing unless the snapshot shares a corrupt chunk with an earlier one.
        self.keep_files(Purpose::Handover).await;
        Some(Ok(()))
    }

    /// Undoes what an app has written that was started again during the pause, as after a crash.
    async fn return_to(&mut self, pause: RestartPoint) -> Option<Result<(), String>> {
        if self.directory.store.newest() != Some(pause) {
            let trouble =
                "The old version gave no snapshot. Check this replica's disk and its log.";
            return Some(Err(trouble.to_owned()));
        }
        drop(self.kill().await);
        self.replayer.observe(Event::Stopped);
        (self.restore_files(self.due).await == Some(pause)).then_some(Ok(()))
    }

    /// Rule 91: if the app has just started from the snapshot that this process took at a pause,
    /// decides with which files it continues.
    pub(super) async fn end_pause_point(&mut self) {
        let Some(point) = self.directory.paused_at.take() else {
            return;
        };
        // Files that give way are kept only if they are recorded as those of a serving app.
        self.note_if_serving();
        // The abort begins a configuration, whose links are new and have carried no report yet.
        let (differences, began) = (self.snapshots.differences(), Instant::now());
        while !differences.has_quorum_at(point) && began.elapsed() < SILENT_WAIT {
            tokio::time::sleep(REPORT_POLL).await;
        }
        if !self.directory.keeps_files(point, &self.health).await {
            self.replayer.observe(Event::Stopped);
            self.forget_state();
        }
    }

    /// Rule 75: puts the first restart point after `call`, for an app that was converted from `Memory`.
    /// The earlier calls ran in a single process, so every replay must run them in one too.
    pub(crate) fn convert_after(&mut self, call: u64) {
        if self.is_directory() {
            self.directory.placement.begin_after(call);
        }
    }

    /// The point of a handover.
    pub(crate) fn point(&mut self, sequence: Sequence, ordinal: u64, time: u64) -> RestartPoint {
        let time = self.app.inputs().not_before_first_start(time);
        RestartPoint {
            sequence,
            ordinal,
            time,
        }
    }

    fn require_directory(&self) -> Result<(), &'static str> {
        self.is_directory().then_some(()).ok_or(NOT_A_DIRECTORY)
    }

    /// Rule 94: runs the command in place of the stopped app, until all of its processes have ended. It runs on
    /// restored
    /// files, which are never recorded as those of a serving app, so its changes reach neither the
    /// kept files nor a replay.
    pub(crate) async fn run_command(&mut self, run: &Run<'_>) -> Result<CommandResult, String> {
        self.require_directory()?;
        let stopped = self.kill().await;
        let health = self.health.clone();
        let restored = self.replace_files((&health, 0), Some(run.files.clone()));
        let restored = restored.await;
        restored
            .map_err(|error| format!("Preparing the files for the command failed: {error}."))?;
        self.health
            .rebuilding("Running an administrator's command.");
        let confined = self
            .app
            .inputs()
            .start_command(run.label, run.files.1.point.time);
        confined
            .map_err(|error| format!("The command's connections cannot be blocked: {error}."))?;
        let files = &self.directory.command_files;
        let result = files.run(stopped, run.command, run.limit).await;
        // The supervisor connects again once it has ended all processes of the command.
        drop(self.kill().await);
        result.map_err(|error| format!("The command could not be started: {error}."))
    }

    /// Restarts the app in the trial of a conversion, to find out whether its files hold its state. It must be
    /// rebuilt afterwards. The snapshot goes to `scratch`, so that
    /// no rebuild starts from it, not even after a crash.
    pub(crate) async fn rehearse(
        &mut self,
        scratch: &Snapshots,
        point: RestartPoint,
    ) -> Result<Instance, String> {
        self.require_directory()?;
        let scratch = scratch.directories().cloned().ok_or(NOT_A_DIRECTORY)?;
        self.forget_state();
        self.replayer.observe(Event::Stopped);
        let stopped = self.stop(point).await.ok_or(
            "The app did not stop cleanly, so its files may lack acknowledged writes. Make it exit \
             with status 0 on SIGTERM, or declare it crash-safe.",
        )?;
        let capture = move || {
            scratch.clear();
            let captured = scratch.capture(point).map(|()| scratch.newest_summary());
            scratch.clear();
            scratch.collect_garbage().and(captured)
        };
        let summary = run_blocking(capture).await;
        let summary = summary.map_err(|error| format!("The app gave no snapshot: {error}."))?;
        if summary.is_none_or(|it| it.bytes == 0) {
            return Err(
                "The app has written nothing to its directory, so a restart would lose all its \
                 state. Check where it keeps its files, or keep the state type Memory."
                    .to_owned(),
            );
        }
        let started = self.start(stopped, Some(point), Duration::ZERO);
        let failed = "The app exited while it started on its own files. See its log.";
        started.await.map_err(|_| failed.to_owned())
    }

    /// Starts the app on a copy of the old version's files, stops it once it is up, and returns the
    /// digest of its snapshot.
    pub(crate) async fn migrate_files(
        &mut self,
        source: &Arc<DirectorySnapshots>,
        summary: Summary,
    ) -> Result<Digest, String> {
        self.require_directory()?;
        let point = summary.point;
        for _ in 0..MAX_STARTS {
            let stopped = self.kill().await;
            let old = Some((Arc::clone(source), summary.clone()));
            let health = self.health.clone();
            let imported = self.replace_files((&health, 0), old).await;
            imported
                .map_err(|error| format!("Copying the old version's files failed: {error}."))?;
            self.app.inputs().start_migration(point.time);
            let instance = self.launch(stopped);
            let up = self
                .app
                .prober()
                .wait_for_start(&instance, &self.health, Duration::ZERO);
            if !up.await {
                continue;
            }
            let Ok(_stopped) = self.stop_for(Occasion::Migration, point).await else {
                continue;
            };
            let store = Arc::clone(&self.directory.store);
            let captured = run_blocking(move || store.capture(point)).await;
            captured.map_err(|error| format!("The new version gave no snapshot: {error}."))?;
            if let Some(own) = self.directory.store.summary_at(point.sequence) {
                return Ok(own.digest());
            }
        }
        Err(format!(
            "The new version exited {MAX_STARTS} times while it started on the old version's \
             files. See its log."
        ))
    }

    /// Starts the app from the newest snapshot.
    pub(crate) async fn start_migrated(&mut self) -> Result<(), String> {
        self.require_directory()?;
        for _ in 0..MAX_STARTS {
            let stopped = self.kill().await;
            let point = self.restore_files(0).await;
            let point = point.ok_or("The new version's snapshot is corrupt; check the disk.")?;
            let started = self.start(stopped, Some(point), Duration::ZERO);
            if let Ok(instance) = started.await {
                if let Some(readers) = &mut self.directory.readers {
                    readers.prove(&self.app).await?;
                }
                self.phase.run(instance, point.ordinal);
                return Ok(());
            }
        }
        Err(format!(
            "The new version exited {MAX_STARTS} times while it started on the files that it had \
             migrated. See its log."
        ))
    }
}
