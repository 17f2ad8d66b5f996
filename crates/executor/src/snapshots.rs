//! Decides when a snapshot of the app's state is due, and takes it.
//!
//! Replicas can compare only snapshots of the same state, so all take them at fixed multiples of an
//! interval, between two calls. A snapshot is synced to disk while the next calls run.

use std::sync::Arc;

use byzantine_base::runtime::tasks::run_blocking;
use byzantine_consensus::{Execution, Sequence};
use byzantine_recovery::snapshot_due;
use byzantine_store::directory_snapshots::RestartPoint;
use byzantine_store::disk_space::DiskMonitor;
use byzantine_store::snapshots::{Manifest, SnapshotWriter, Snapshots};

use super::app::caller::Caller;
use super::app::instance::{Callee, Instance};
use super::app::snapshot_io::BulkFailure;
use super::app::stamp::ordinal;
use super::lifecycle::Lifecycle;

/// The checkpoint intervals between two snapshots. A snapshot costs much more than a journal
/// compaction, and replaying a few intervals is cheap.
pub(crate) const SNAPSHOT_CHECKPOINTS: u64 = 16;

/// Decides when the snapshots of a `Memory` or `Durable` app are taken.
pub(super) struct SnapshotSchedule {
    snapshots: Arc<Snapshots>,
    disk: Arc<DiskMonitor>,
    interval: u64,
    /// The last batch that called the app.
    last_called: Sequence,
}

impl SnapshotSchedule {
    pub(super) fn new(parts: &crate::ExecutorParts) -> Self {
        let checkpoint_interval = parts.config.consensus.checkpoint_interval;
        Self {
            snapshots: Arc::clone(&parts.snapshots),
            disk: Arc::clone(&parts.disk),
            interval: checkpoint_interval.saturating_mul(SNAPSHOT_CHECKPOINTS),
            last_called: parts.tip.0,
        }
    }

    /// Skips the batches up to `sequence`, which belong to another app version and need no
    /// snapshot.
    pub(super) fn skip_to(&mut self, sequence: Sequence) {
        self.last_called = self.last_called.max(sequence);
    }

    /// Takes a snapshot if one is due before this batch.
    pub(super) async fn before(&mut self, execution: &Execution, lifecycle: &mut Lifecycle) {
        let Some(first) = execution.items.iter().find_map(ordinal) else {
            return;
        };
        let last = std::mem::replace(&mut self.last_called, execution.sequence);
        if lifecycle.app.snapshot_path().is_none() || execution.recorded.is_some() {
            return;
        }
        let due = snapshot_due(last, execution.sequence, self.interval);
        if let Some(sequence) = due.filter(|it| !self.snapshots.is_verified_at(*it)) {
            self.take(sequence, first, lifecycle).await;
        }
    }

    /// Takes a snapshot while the disk is nearly full, so that all earlier bodies can be pruned.
    /// Nothing new is ordered then, so all replicas stop at the same state.
    pub(super) async fn while_idle(&self, lifecycle: &mut Lifecycle) {
        // The snapshot stands for the last batch, so the app must lack none of its calls.
        let Some((_, applied)) = lifecycle.up_to_date() else {
            return;
        };
        let last = self.last_called;
        let covered = self.snapshots.newest().is_some_and(|newest| newest >= last);
        if !self.disk.is_enough() && lifecycle.app.snapshot_path().is_some() && !covered {
            self.take(last, applied + 1, lifecycle).await;
        }
    }

    async fn take(&self, sequence: Sequence, next: u64, lifecycle: &mut Lifecycle) {
        let Some(instance) = lifecycle.bring_to(next).await else {
            return;
        };
        let Some(applied) = lifecycle.applied().filter(|applied| applied + 1 == next) else {
            return;
        };
        // `bring_to` may have fetched this snapshot from a peer.
        if self.snapshots.is_verified_at(sequence) {
            return;
        }
        match download(
            &self.snapshots,
            &lifecycle.app,
            &instance,
            sequence,
            applied,
        )
        .await
        {
            Ok(writer) => self.store(writer),
            Err(failure) => {
                let path = lifecycle.app.snapshot_path().unwrap_or_default();
                tracing::warn!(%failure, path, "the app returned no snapshot of its state");
                let why = format!("GET {path} (app.state.snapshotPath) gave none: {failure}.");
                self.snapshots.note_trouble(&why);
            }
        }
    }

    /// Syncs the snapshot in the background.
    fn store(&self, writer: SnapshotWriter) {
        let snapshots = Arc::clone(&self.snapshots);
        tokio::task::spawn_blocking(move || match writer.finish() {
            Ok(manifest) => {
                let (sequence, bytes) = (manifest.sequence.0, manifest.bytes);
                tracing::info!(sequence, bytes, "took a snapshot of the app's state");
            }
            Err(error) => {
                tracing::warn!(%error, "cannot store a snapshot of the app's state");
                snapshots.note_trouble(&error.to_string());
            }
        });
    }
}

/// Takes a snapshot outside the schedule, and syncs it. The error is for the administrator.
pub(super) async fn take_snapshot(
    store: &Arc<Snapshots>,
    app: &Caller,
    instance: &Instance,
    point: RestartPoint,
) -> Result<Manifest, String> {
    let path = app
        .snapshot_path()
        .ok_or("it has no app.state.snapshotPath")?;
    let writer = download(store, app, instance, point.sequence, point.ordinal).await;
    let writer = writer.map_err(|failure| format!("GET {path} failed: {failure}"))?;
    let stored = run_blocking(move || writer.finish()).await;
    stored.map_err(|error| error.to_string())
}

async fn download(
    store: &Arc<Snapshots>,
    app: &Caller,
    instance: &Instance,
    sequence: Sequence,
    ordinal: u64,
) -> Result<SnapshotWriter, BulkFailure> {
    app.wait_until_idle().await;
    app.mark_other_work().await;
    let mut writer = store.begin(sequence, ordinal)?;
    let path = app.snapshot_path().unwrap_or_default();
    let callee = Callee::new(app.instances(), instance);
    app.client().download(path, &mut writer, callee).await?;
    Ok(writer)
}
