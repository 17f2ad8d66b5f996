//! Starts a new version of a `Directory` app twice: first to migrate the old version's files, and
//! then from a snapshot of the result.

use std::sync::Arc;
use std::time::Duration;

use byzantine_base::runtime::tasks::run_blocking;
use byzantine_proof::Digest;
use byzantine_store::directory_snapshots::{DirectorySnapshots, Summary};

use super::RestartPoints;
use super::stops::Occasion;
use crate::app::caller::Caller;
use crate::app::health::Health;
use crate::app::instance::Instance;

/// How often a new version may exit during its start before it counts as failed.
pub(crate) const MAX_STARTS: usize = 3;

impl RestartPoints {
    /// Starts the app on a copy of the old version's files, stops it once it is up, and returns the
    /// digest of its snapshot.
    pub(crate) async fn migrate(
        &mut self,
        source: &Arc<DirectorySnapshots>,
        summary: Summary,
        app: &mut Caller,
        health: &Health,
    ) -> Result<Digest, String> {
        let point = summary.point;
        for _ in 0..MAX_STARTS {
            let stopped = self.kill().await;
            let old = Some((Arc::clone(source), summary.clone()));
            let imported = self.replace_files(app, (health, 0), old).await;
            imported
                .map_err(|error| format!("Copying the old version's files failed: {error}."))?;
            app.inputs().start_migration(point.time);
            let instance = self.supervisor.start(stopped, app.shared_instances()).await;
            let up = app
                .prober()
                .wait_for_start(&instance, health, Duration::ZERO);
            if !up.await {
                continue;
            }
            let Ok(_stopped) = self.stop_for(Occasion::Migration, point, app).await else {
                continue;
            };
            let store = Arc::clone(&self.store);
            let captured = run_blocking(move || store.capture(point)).await;
            captured.map_err(|error| format!("The new version gave no snapshot: {error}."))?;
            if let Some(own) = self.store.summary_at(point.sequence) {
                return Ok(own.digest());
            }
        }
        Err(format!(
            "The new version exited {MAX_STARTS} times while it started on the old version's \
             files. See its log."
        ))
    }

    /// Starts the app from the newest snapshot. Returns the instance and the last call in the
    /// snapshot.
    pub(crate) async fn start_migrated(
        &mut self,
        app: &mut Caller,
        health: &Health,
    ) -> Result<(Instance, u64), String> {
        for _ in 0..MAX_STARTS {
            let stopped = self.kill().await;
            let point = self.restore_files(app, health, 0).await;
            let point = point.ok_or("The new version's snapshot is corrupt; check the disk.")?;
            let started = self.start(stopped, Some(point), app, health, Duration::ZERO);
            if let Ok(instance) = started.await {
                if let Some(readers) = &mut self.readers {
                    readers.prove(app).await?;
                }
                return Ok((instance, point.ordinal));
            }
        }
        Err(format!(
            "The new version exited {MAX_STARTS} times while it started on the files that it had \
             migrated. See its log."
        ))
    }
}
