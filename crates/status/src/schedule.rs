//! What `/status` says about scheduled jobs.

use serde::{Deserialize, Serialize};

/// An element of `schedules` in `/status`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ScheduleStatus {
    /// The schedule's name.
    pub name: String,
    /// Its cron expression, in UTC.
    pub cron: String,
    /// The method of its requests.
    pub method: String,
    /// The path of its requests.
    pub path: String,
    /// The last tick that this replica knows to have run, in milliseconds since 1970.
    pub last_tick_ms: Option<u64>,
    /// The next tick, likewise.
    pub next_tick_ms: Option<u64>,
    /// The ticks that did not run, since this process started or the service was last reconfigured.
    pub missed_ticks: u64,
}
