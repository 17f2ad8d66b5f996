//! Restarts the app during the trial of a conversion from `Memory` to `Directory`, to find out
//! whether its files hold its state.

use std::sync::Arc;
use std::time::Duration;

use byzantine_base::runtime::tasks::run_blocking;
use byzantine_store::directory_snapshots::{DirectorySnapshots, RestartPoint};

use super::RestartPoints;
use crate::app::caller::Caller;
use crate::app::health::Health;
use crate::app::instance::Instance;

impl RestartPoints {
    /// Restarts the app where the log has no restart point. The snapshot goes to `scratch`, so that
    /// no rebuild starts from it, not even after a crash.
    pub(crate) async fn rehearse(
        &mut self,
        scratch: Arc<DirectorySnapshots>,
        point: RestartPoint,
        app: &mut Caller,
        health: &Health,
    ) -> Result<Instance, String> {
        let stopped = self.stop(point, app).await.ok_or(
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
        let started = self.start(stopped, Some(point), app, health, Duration::ZERO);
        let failed = "The app exited while it started on its own files. See its log.";
        started.await.map_err(|_| failed.to_owned())
    }
}
