//! Cron expressions of five fields, in UTC.
//!
//! Their meaning is part of the protocol, and `vectors/cron.txt` pins it. The library's extensions
//! are refused, because their meaning has changed between its versions.

use std::fmt;

use chrono::{DateTime, NaiveDateTime};
use croner::parser::{CronParser, Seconds, Year};

use super::error::{ScheduleError, excerpt};

/// The longest expression, in bytes.
const MAX_BYTES: usize = 128;

/// The place of the month, the first field that has names.
const MONTH: usize = 3;

/// A set of whole minutes, which is never empty.
#[derive(Debug, Clone)]
pub struct Cron {
    text: String,
    pattern: Box<croner::Cron>,
}

impl Cron {
    /// Reads an expression. Letter case and the amount of white space do not matter.
    ///
    /// # Errors
    /// [`ScheduleError::Cron`].
    pub fn parse(text: &str) -> Result<Self, ScheduleError> {
        let invalid = |reason: &str| ScheduleError::Cron {
            expression: excerpt(text),
            reason: reason.to_owned(),
        };
        if text.len() > MAX_BYTES {
            return Err(invalid(&format!("it has more than {MAX_BYTES} bytes")));
        }
        let fields: Vec<_> = text.split_ascii_whitespace().collect();
        if fields.len() != 5 {
            return Err(invalid("it does not have five fields"));
        }
        if !(0..).zip(&fields).all(|(at, it)| is_plain(it, at >= MONTH)) {
            let reason =
                "a field is neither `*` nor a list of values, ranges and ranges with steps";
            return Err(invalid(reason));
        }
        let parser = CronParser::builder().seconds(Seconds::Disallowed);
        let text = fields.join(" ").to_ascii_uppercase();
        let pattern = parser.year(Year::Disallowed).build().parse(&text);
        let pattern = pattern.map_err(|error| invalid(error.to_string().trim_end_matches('.')))?;
        let pattern = Box::new(pattern);
        let cron = Self { text, pattern };
        match cron.next(0) {
            Some(_) => Ok(cron),
            None => Err(invalid("no date matches it")),
        }
    }

    /// The expression in upper case, with single spaces.
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// Its latest time at or before `time_ms`. Times are in milliseconds since 1970.
    pub fn latest(&self, time_ms: u64) -> Option<u64> {
        let found = self.pattern.find_previous_occurrence(&utc(time_ms)?, true);
        milliseconds(found.ok()?)
    }

    /// Its first time after `time_ms`.
    pub fn next(&self, time_ms: u64) -> Option<u64> {
        let found = self.pattern.find_next_occurrence(&utc(time_ms)?, false);
        milliseconds(found.ok()?)
    }
}

impl PartialEq for Cron {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Eq for Cron {}

impl fmt::Display for Cron {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.text)
    }
}

/// Whether a field has only the syntax that all cron programs share. The library checks the values.
fn is_plain(field: &str, has_names: bool) -> bool {
    let number = |it: &str| matches!(it.len(), 1 | 2) && it.bytes().all(|b| b.is_ascii_digit());
    let name = |it: &str| has_names && it.len() == 3 && it.bytes().all(|b| b.is_ascii_alphabetic());
    let value = |it: &str| number(it) || name(it);
    let range = |it: &str| {
        it.split_once('-')
            .is_some_and(|(a, b)| value(a) && value(b))
    };
    let item = |it: &str| match it.split_once('/') {
        Some((values, step)) => (values == "*" || range(values)) && number(step),
        None => value(it) || range(it),
    };
    field == "*" || field.split(',').all(item)
}

fn utc(time_ms: u64) -> Option<NaiveDateTime> {
    let seconds = i64::try_from(time_ms / 1000).ok()?;
    Some(DateTime::from_timestamp(seconds, 0)?.naive_utc())
}

fn milliseconds(time: NaiveDateTime) -> Option<u64> {
    u64::try_from(time.and_utc().timestamp_millis()).ok()
}
