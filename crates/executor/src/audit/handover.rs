//! Repeats a switch by snapshot in an audit by replay, with the same steps as the replicas.

use std::path::Path;
use std::sync::Arc;

use byzantine_base::config::StateDirectory;
use byzantine_recovery::Pause;
use byzantine_recovery::directory::Permit;
use byzantine_store::directory_snapshots::{DirectorySnapshots, RestartPoint};
use byzantine_store::snapshots::Snapshots;

use super::Rerun;
use crate::app::instance::Instance;
use crate::lifecycle::directory::stop_ordinal;
use crate::lifecycle::upload::upload;
use crate::snapshots::take_snapshot;

/// The snapshot that an old version has taken at a pause.
pub struct HandedOver {
    store: Arc<Snapshots>,
    point: RestartPoint,
}

impl Rerun {
    /// Uses the keys of the version with this label. A version that began with a snapshot starts
    /// with keys of its own.
    #[must_use]
    pub fn with_keys_of(mut self, label: &str) -> Self {
        self.app.inputs().use_keys_of(Some(label));
        self
    }

    /// As [`Rerun::stop_before`], for a point that the app passed while it was idle before a pause.
    pub async fn stop_before_pause(&mut self, pause: &Pause) -> Option<RestartPoint> {
        let (_, points) = self.directory.as_mut()?;
        let point = points.before_pause(pause)?;
        self.prepare_stop(point).await;
        Some(point)
    }

    /// Sets the time and randomness for a `Directory` app's shutdown at a pause, and returns the
    /// pause as a restart point.
    pub async fn stop_at(&mut self, pause: &Pause) -> RestartPoint {
        let point = self.point_of(pause);
        let is_idle = self.directory.as_ref().is_some_and(|it| !it.1.is_exact());
        let is_repeated = is_idle && point.ordinal == self.started_after;
        let ordinal = stop_ordinal(point.ordinal, is_repeated);
        self.prepare_stop(RestartPoint { ordinal, ..point }).await;
        point
    }

    /// Like `stop_at`, for the run in which a new version has migrated the old one's files.
    pub async fn end_migration(&mut self, pause: &Pause) -> RestartPoint {
        let point = self.point_of(pause);
        self.prepare_stop(point).await;
        point
    }

    /// Takes the old version's snapshot, in the empty directory `place`. For a `Directory` app,
    /// pass its `settings`, and stop it first.
    pub async fn hand_over(
        &mut self,
        pause: &Pause,
        settings: Option<&StateDirectory>,
        place: &Path,
    ) -> Result<HandedOver, String> {
        self.check_saves()?;
        let point = self.point_of(pause);
        let store = Snapshots::open(place.join("snapshots")).map_err(|it| it.to_string())?;
        let Some(settings) = settings else {
            let store = Arc::new(store);
            take_snapshot(&store, &self.app, &self.running()?, point).await?;
            return Ok(HandedOver { store, point });
        };
        let files = DirectorySnapshots::open(place, settings).map_err(|it| it.to_string())?;
        files.export(point).map_err(|it| it.to_string())?;
        let store = Arc::new(store.with_directories(Arc::new(files)));
        Ok(HandedOver { store, point })
    }

    /// Gives a new version of a `Directory` app the old version's files. The app must then be
    /// started, stopped at the pause, and started again after [`Rerun::pass`].
    pub fn import(&mut self, old: &HandedOver) -> Result<(), String> {
        let stores = self.directory.as_ref().zip(old.store.directories());
        let ((own, _), source) = stores.ok_or("the versions have different state types")?;
        let summary = source.newest_summary().ok_or("the snapshot is gone")?;
        let replaced = own.replace_roots(Permit::for_scratch_files(), Some((source, &summary)));
        replaced.map_err(|it| it.to_string())?;
        self.app.inputs().start_migration(old.point.time);
        Ok(())
    }

    /// Uploads the old version's snapshot to a running `Memory` or `Durable` app of the new
    /// version. Then takes a snapshot of the result, and uploads that too.
    ///
    /// # Errors
    /// Why an upload or the new snapshot has failed.
    pub async fn load(&mut self, old: HandedOver) -> Result<(), String> {
        let (HandedOver { store, point }, instance) = (old, self.running()?);
        self.app.inputs().migrate_now(point.time);
        self.upload(&store, point, &instance).await?;
        store.clear();
        take_snapshot(&store, &self.app, &instance, point).await?;
        self.upload(&store, point, &instance).await
    }

    async fn upload(
        &self,
        store: &Arc<Snapshots>,
        point: RestartPoint,
        instance: &Instance,
    ) -> Result<(), String> {
        let stored = store.stored_at(point.sequence);
        let stored = stored.ok_or("the snapshot is gone")?;
        let uploaded = upload(store, &stored, &self.app, instance).await;
        uploaded.map_err(|failure| failure.why)
    }

    fn running(&self) -> Result<Instance, &'static str> {
        self.instance.clone().ok_or("the app has not started")
    }

    fn point_of(&mut self, pause: &Pause) -> RestartPoint {
        RestartPoint {
            sequence: pause.sequence,
            ordinal: pause.ordinal,
            time: self.app.inputs().not_before_first_start(pause.time),
        }
    }
}
