//! Scheduled jobs: requests that the replicas send to their own app at agreed times.

mod cron;
mod error;
pub(crate) mod path;
mod set;
mod tick;

use std::fmt;
use std::ops::RangeInclusive;

use crate::text::decimal;

pub use cron::Cron;
pub use error::ScheduleError;
pub use set::{MAX_SCHEDULES, Schedules};
pub(crate) use tick::is_name;
pub use tick::{SCHEDULE_HEADER, Tick};

/// How long after its time a tick becomes due. A primary's clock may be this far ahead.
pub const TICK_DELAY_MS: u64 = 1000;

/// How long after its time a tick is remembered. It exceeds every deadline, so no change of a
/// schedule can make a tick due again.
pub const TICK_MEMORY_MS: u64 = 25 * HOUR_MS;

const HOUR_MS: u64 = 3_600_000;

/// The shortest deadline outlasts the replacement of a primary that omits the tick.
const DEADLINES_MS: RangeInclusive<u64> = 60_000..=24 * HOUR_MS;

/// GET and HEAD are missing, because a replay may skip them.
const METHODS: [&str; 4] = ["POST", "PUT", "PATCH", "DELETE"];

/// One job, and when it runs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Schedule {
    name: String,
    method: &'static str,
    path: String,
    deadline_ms: u64,
    cron: Cron,
}

impl Schedule {
    /// A schedule with the method POST and a deadline of one hour.
    ///
    /// # Errors
    /// [`ScheduleError::Name`] or [`ScheduleError::Path`].
    pub fn new(name: &str, cron: Cron, path: &str) -> Result<Self, ScheduleError> {
        if !tick::is_name(name) {
            return Err(ScheduleError::Name(error::excerpt(name)));
        }
        path::check(path)?;
        Ok(Self {
            name: name.to_owned(),
            method: METHODS[0],
            path: path.to_owned(),
            deadline_ms: HOUR_MS,
            cron,
        })
    }

    /// Sets the method of the schedule's request.
    ///
    /// # Errors
    /// [`ScheduleError::Method`].
    pub fn with_method(self, method: &str) -> Result<Self, ScheduleError> {
        let known = METHODS.into_iter().find(|it| *it == method);
        let method = known.ok_or_else(|| ScheduleError::Method(error::excerpt(method)))?;
        Ok(Self { method, ..self })
    }

    /// Sets the schedule's deadline.
    ///
    /// # Errors
    /// [`ScheduleError::Deadline`].
    pub fn with_deadline_ms(self, deadline_ms: u64) -> Result<Self, ScheduleError> {
        if !DEADLINES_MS.contains(&deadline_ms) {
            return Err(ScheduleError::Deadline);
        }
        Ok(Self {
            deadline_ms,
            ..self
        })
    }

    /// Its name, which is unique in its service.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The method of its requests.
    pub const fn method(&self) -> &'static str {
        self.method
    }

    /// The path of its requests.
    pub fn path(&self) -> &str {
        &self.path
    }

    /// How long after its time a tick may still run.
    pub const fn deadline_ms(&self) -> u64 {
        self.deadline_ms
    }

    /// The times of its ticks.
    pub const fn cron(&self) -> &Cron {
        &self.cron
    }

    /// Its tick at a time, if it has one then.
    pub fn tick(&self, at_ms: u64) -> Option<Tick> {
        (self.cron.latest(at_ms) == Some(at_ms)).then(|| Tick::new(&self.name, at_ms))
    }

    /// Rule 78: the only tick that may run at an agreed time.
    pub fn due(&self, time_ms: u64) -> Option<Tick> {
        let at_ms = self.cron.latest(time_ms.checked_sub(TICK_DELAY_MS)?)?;
        (time_ms - at_ms <= self.deadline_ms).then(|| Tick::new(&self.name, at_ms))
    }

    /// Whether an app may route a request for `path` to this job.
    pub fn reserves(&self, path: &str) -> bool {
        path::covers(&self.path, path)
    }

    /// Reads exactly what `Display` writes.
    fn parse(text: &str) -> Option<Self> {
        let [name, method, path, deadline, cron] = text.splitn(5, ' ').collect::<Vec<_>>()[..]
        else {
            return None;
        };
        let cron = Cron::parse(cron).ok().filter(|it| it.as_str() == cron)?;
        let schedule = Self::new(name, cron, path).ok()?.with_method(method).ok()?;
        schedule.with_deadline_ms(decimal(deadline)?).ok()
    }
}

/// The value of its line in a configuration.
impl fmt::Display for Schedule {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            name,
            method,
            path,
            deadline_ms,
            cron,
        } = self;
        write!(formatter, "{name} {method} {path} {deadline_ms} {cron}")
    }
}
