//! What the executor tells the driver about the next restart point.

use std::time::Duration;

/// A restart point that waits for an idle moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DuePoint {
    /// The call from which on it is due.
    pub call: u64,
    /// How long no call must have come for a moment to count as idle.
    pub quiet_time: Duration,
}
