//! Exports the state of the replica's volumes, as metrics and for its status.

use std::sync::Arc;
use std::time::Duration;

use byzantine_base::telemetry::integer;
use byzantine_store::app_volume::AppVolume;
use tokio::time::Instant;

use super::Stores;

const INTERVAL: Duration = Duration::from_secs(1);

/// Runs until it is dropped. It does not depend on the driver, which a full disk pauses.
pub(super) async fn export(stores: Stores) {
    loop {
        let (metrics, disk) = (stores.telemetry.metrics(), stores.disk.recent_space());
        let free = disk.free.saturating_add(stores.ledger.spare());
        metrics.set_volume("ledger", [disk.total, free, disk.low()]);
        if stores
            .growth
            .observe(Instant::now(), disk.total.saturating_sub(free))
        {
            let growth = Arc::clone(&stores.growth);
            tokio::task::spawn_blocking(move || growth.save());
        }
        if let Some(app) = stores.app_volume.space() {
            metrics.set_volume("app", [app.total, app.free, AppVolume::reserve(app)]);
        }
        stores.disk.note_app_volume(stores.app_volume.is_low());
        let damaged = stores.blobs.damage().all().len();
        metrics.damaged_bodies.set(integer(damaged));
        tokio::time::sleep(INTERVAL).await;
    }
}
