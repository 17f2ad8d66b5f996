//! Why a schedule is refused.

/// What is wrong with a schedule.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
#[allow(missing_docs, reason = "the messages say it")]
pub enum ScheduleError {
    #[error(
        "{0:?} cannot name a schedule; use up to 63 lower-case letters, digits and hyphens, and \
         begin with a letter"
    )]
    Name(String),
    #[error(
        "{expression:?} is not a cron expression: {reason}; write minute, hour, day of the month, \
         month and day of the week, as in \"0 3 * * MON-FRI\""
    )]
    Cron { expression: String, reason: String },
    #[error("{path:?} cannot be the path of a job: {reason}; use a path such as /jobs/invoices")]
    Path { path: String, reason: &'static str },
    #[error("{0:?} cannot be the method of a job; use POST, PUT, PATCH or DELETE")]
    Method(String),
    #[error("the deadline is out of range; use one from 1m to 24h")]
    Deadline,
    #[error("two schedules are named {0:?}; rename one")]
    Duplicate(String),
    #[error(
        "there are {count} schedules, and the limit is {limit}; let one job do the work of several"
    )]
    TooMany { count: usize, limit: usize },
}

/// As much of an input as a message quotes.
pub(super) fn excerpt(text: &str) -> String {
    text.chars().take(100).collect()
}
