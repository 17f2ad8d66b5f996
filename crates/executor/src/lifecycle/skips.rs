//! Skips restart points for an app that does not stop cleanly, and whose files may therefore lack
//! writes.
//!
//! Only the running process of such an app has every write. No snapshot is taken, and the history
//! is not pruned.

use std::sync::Arc;
use std::time::Duration;

use byzantine_base::runtime::tasks::run_blocking;
use byzantine_recovery::directory::PointStep;
use byzantine_status::Cause;
use byzantine_store::directory_snapshots::{RestartPoint, Topic};
use tokio::time::Instant;

use super::directory::Directory;
use crate::app::health::Health;

/// After failed stops at this many restart points in a row, or at fewer that span as many calls,
/// the app is no longer stopped. Each attempt costs a replay of all calls since the last snapshot.
const TRIED_POINTS: u64 = 4;

/// How long a replica waits for the other members before its health reports the wait.
const SILENT_WAIT: Duration = Duration::from_secs(2);

impl Directory {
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
        PointStep::Skipped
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
