//! Time limits that hold on a slow or busy machine.

use std::time::Duration;

/// Only a defect makes anything take this long.
pub(crate) const DEADLINE: Duration = Duration::from_mins(5);

/// With these options, a call that waits for an attempt to time out misses the deadline and fails.
#[cfg(target_os = "linux")]
pub(crate) const WITHOUT_TIMEOUTS: &str = "--timeout=1h --max-time=5m";

/// For a call whose timeout must expire at a stalled gateway. A correct one needs milliseconds.
pub(crate) const STALL: &str = "8s";
