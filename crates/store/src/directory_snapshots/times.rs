//! Tells the modification times that all replicas share from those that the kernel wrote.
//!
//! The decision must not depend on when a replica executes a call, because a replay happens later.
//! So it never consults the local clock.

use super::listing::FileTime;
use super::summary::RestartPoint;

/// No replica's clock is earlier than 2025, nor more than a day behind the agreed time.
const EARLIEST_CLOCK_MS: u64 = 1_735_689_600_000;
const CLOCK_SLACK_MS: u64 = 24 * 60 * 60 * 1000;

/// The rule for the files of one restart point.
pub(super) struct Times {
    point: FileTime,
    /// The kernel wrote no earlier time since the previous restart point.
    earliest_kernel_time: FileTime,
}

impl Times {
    pub(super) fn new(point: RestartPoint, previous: Option<RestartPoint>) -> Self {
        let started = previous.map_or(0, |previous| previous.time);
        let earliest = started
            .saturating_sub(CLOCK_SLACK_MS)
            .max(EARLIEST_CLOCK_MS);
        Self {
            point: FileTime::from_millis(point.time),
            earliest_kernel_time: FileTime::from_millis(earliest),
        }
    }

    /// The time that a file has from this point on. The library's stamps are whole milliseconds,
    /// and differ from the status change time; the kernel sets both times at once.
    pub(super) fn agreed(&self, modified: FileTime, changed: FileTime) -> FileTime {
        let stamped = modified.nanoseconds.is_multiple_of(1_000_000) && modified != changed;
        if stamped || modified < self.earliest_kernel_time {
            modified
        } else {
            self.point
        }
    }
}
