//! Passes restart points without a restart, for an app whose files cannot be relied on.
//!
//! Only the running process has every write then. No snapshot is taken, and the whole history stays.

use std::sync::Arc;

use super::RestartPoints;
use crate::runtime::tasks::beside;
use crate::storage::directory_snapshots::Topic;

const LOG_TARGET: &str = "byzantine_sidecar::executor::restart_points::skipping";

/// After failed stops at so many points in a row, or at fewer that span as many calls, the app is not
/// stopped any more: each attempt costs a replay of all calls since the last snapshot.
const TRIED_POINTS: u64 = 4;

impl RestartPoints {
    /// Lets the running app continue past the next restart point, if that is one to skip.
    pub(in crate::executor) async fn skip(&mut self) -> bool {
        let point = self.last_call();
        let is_recorded = self.store.skipped_points().contains(point);
        if !(is_recorded || self.has_given_up() && self.record_skip().await) {
            return false;
        }
        if !self.store.has_warning(Topic::Shutdown) {
            self.store
                .warn(Topic::Shutdown, self.stops.skipped_warning());
        }
        self.request_snapshot();
        self.placing.count_from(point);
        true
    }

    /// Asks for a snapshot that the others have certified since this replica's newest. They
    /// may have restarted their apps where this replica has not, or the reverse.
    pub(in crate::executor) fn request_snapshot(&self) {
        if self.stops.is_strict() {
            self.store.note_missed();
        }
    }

    /// Whether such a snapshot has arrived.
    pub(in crate::executor) fn has_requested_snapshot(&self) -> bool {
        self.store.has_missed() && self.newest() > Some(self.started_after)
    }

    /// Records that the next restart point is skipped. False if it must be tried again instead.
    pub(super) async fn record_skip(&self) -> bool {
        let (store, grace) = (Arc::clone(&self.store), self.stops.grace());
        let (previous, point) = (self.placing.schedule().origin(), self.last_call());
        let added = beside(move || store.skipped_points().add(previous, point, grace)).await;
        if let Err(error) = &added {
            tracing::warn!(target: LOG_TARGET, %error, "cannot record a skipped restart point; check the disk");
        }
        added.is_ok()
    }

    fn has_given_up(&self) -> bool {
        let schedule = self.placing.schedule();
        let (last, grace) = (schedule.origin(), self.stops.grace());
        let first = self.store.skipped_points().skipped_since(last, grace);
        first.is_some_and(|first| {
            // A snapshot from the others shows that the app can stop cleanly.
            let is_hopeless = self.newest() < Some(first) && !self.stops.is_crash_safe();
            is_hopeless && last.saturating_sub(first) / schedule.every() + 1 >= TRIED_POINTS
        })
    }
}
