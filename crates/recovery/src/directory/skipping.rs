//! Rule 83: how a member gets past a restart point at which apps have failed to stop.

use super::View;
use crate::skips::Skips;

/// How long a member waits for the others to agree on a skip before it tries the stop again.
const AGREEMENT_MS: u64 = 30_000;

/// How an app gets past a restart point.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PointStep {
    /// It is stopped, and started again after a snapshot.
    Restart,
    /// The point is skipped, and the running app continues.
    Skipped,
    /// The app is rebuilt from a snapshot that has arrived.
    Restore,
}

impl View {
    /// The way past a point after so many milliseconds. `None` while a member that has given up does
    /// not know the others' way; it executes nothing behind the point until then.
    pub fn step_at(&self, point: u64, waited: u64) -> Option<PointStep> {
        if self.asks(|it| it.is_agreed(point, self.skips.supports)) {
            Some(PointStep::Skipped)
        } else if self.skips.supports != Some(point) || waited > AGREEMENT_MS {
            Some(PointStep::Restart)
        } else {
            (self.skips.restarted >= point).then_some(PointStep::Restore)
        }
    }

    /// Whether the others may have counted this member's support while its app stopped at a point.
    pub fn is_bound_to_skip(&self, point: u64) -> bool {
        self.skips.supports == Some(point) && self.step_at(point, 0) == Some(PointStep::Skipped)
    }

    /// Whether the app may start at a point. A member that has supported skipping it must wait until
    /// the others can no longer count on that support, or have done so.
    pub fn may_start_at(&self, point: u64) -> bool {
        self.skips.supports != Some(point)
            || self.certified >= Some(point)
            || self.asks(|it| it.is_refused(point) || it.is_skipped(point))
    }

    /// Whether an app that has started at a point must be rebuilt, since the members skip that point.
    pub fn is_overruled(&self, point: u64) -> bool {
        self.asks(|it| it.is_skipped(point)) && self.certified < Some(point)
    }

    fn asks(&self, question: impl FnOnce(&Skips<'_>) -> bool) -> bool {
        let reports = self.reports().map(|it| &it.skips);
        let skips = |it: super::Seat| Skips::new(reports, (it.weak_quorum, it.quorum));
        self.seat.map(skips).is_some_and(|it| question(&it))
    }
}
