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
    /// The status code of the last certified response to a tick, since this process started.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_status: Option<u16>,
    /// The ticks whose response had a status code of 400 or more, since this process started.
    pub failed_ticks: u64,
}

impl ScheduleStatus {
    /// Notes the status code of the certified response to a tick.
    pub fn note_response(&mut self, status: u16) {
        self.last_status = Some(status);
        self.failed_ticks += u64::from(self.failure().is_some());
    }

    /// The status code of the last tick, if that has failed.
    pub fn failure(&self) -> Option<u16> {
        self.last_status.filter(|status| *status >= 400)
    }
}
