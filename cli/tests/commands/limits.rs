//! Time limits that hold on a slow or busy machine.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

/// Only a defect makes anything take this long.
pub(crate) const DEADLINE: Duration = Duration::from_mins(5);

/// With these options, a call that waits for an attempt to time out misses the deadline and fails.
#[cfg(target_os = "linux")]
pub(crate) const WITHOUT_TIMEOUTS: &str = "--timeout=1h --max-time=5m";

/// For a `check` in which a limit must expire in one step and suffice for the others. Tries it with
/// so many `seconds` first, and with more if it fails.
pub(crate) fn with_growing_limit(seconds: u64, check: impl Fn(u64)) {
    let passes = |limit| catch_unwind(AssertUnwindSafe(|| check(limit))).is_ok();
    if !passes(seconds) && !passes(4 * seconds) {
        check(16 * seconds);
    }
}
