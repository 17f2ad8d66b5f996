//! `spec.schedules`, and the one line in which a flag gives a schedule.

mod cron;

use std::fmt;
use std::str::FromStr;

use byzantine_proof::{ScheduleError, Schedules};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::problem::Problem;
use crate::text::DurationText;

const LINE: &str = "write 'NAME=CRON [METHOD] PATH [DEADLINE]', with the five fields of CRON, such \
                    as 'invoices=0 3 * * * /jobs/invoices'";

/// An element of `spec.schedules`: a request that the replicas send to the app at agreed times.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Schedule {
    /// The name that the app gets in `Byzantine-Schedule`.
    #[schemars(extend("format" = "name"))]
    pub name: String,
    /// Minute, hour, day of the month, month and day of the week, in UTC, such as `0 3 * * *`.
    #[schemars(extend("format" = "cron"))]
    pub cron: String,
    /// The method of the request, which has no body.
    #[serde(default = "default_method")]
    #[schemars(extend("enum" = ["POST", "PUT", "PATCH", "DELETE"]))]
    pub method: String,
    /// The path of the request. Clients can no longer reach it, or anything below it.
    #[schemars(extend("format" = "job"))]
    pub path: String,
    /// How long after its time a tick may still run, for example after an outage.
    #[serde(default = "default_deadline")]
    #[schemars(extend("format" = "duration from 1m to 24h"))]
    pub deadline: DurationText,
}

impl Schedule {
    /// One with the default method and deadline. Takes any texts; validation checks them.
    pub fn new(name: impl Into<String>, cron: impl Into<String>, path: impl Into<String>) -> Self {
        Self {
            name: name.into(),
            cron: cron.into(),
            method: default_method(),
            path: path.into(),
            deadline: default_deadline(),
        }
    }

    /// What a configuration says for these.
    ///
    /// # Errors
    /// The first thing that is wrong with them.
    pub fn agreed(all: &[Self]) -> Result<Schedules, ScheduleError> {
        Schedules::new(all.iter().map(Self::checked).collect::<Result<_, _>>()?)
    }

    /// What may surprise about the times of a valid schedule.
    pub fn warning(&self) -> Option<Problem> {
        let (why, next_step) = cron::surprise(&cron::parse(&self.cron).ok()?)?;
        let subject = format!("schedule {}", self.name);
        Some(Problem::new(subject, &self.cron, why, next_step))
    }

    pub(crate) fn checked(&self) -> Result<byzantine_proof::Schedule, ScheduleError> {
        let deadline = self.deadline.duration().ok_or(ScheduleError::Deadline)?;
        byzantine_proof::Schedule::new(&self.name, cron::parse(&self.cron)?, &self.path)?
            .with_method(&self.method)?
            .with_deadline_ms(u64::try_from(deadline.as_millis()).unwrap_or(u64::MAX))
    }
}

/// Reads `NAME=CRON [METHOD] PATH [DEADLINE]`. The error gives the cause and the next step.
impl FromStr for Schedule {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (name, rest) = text.split_once('=').ok_or(LINE)?;
        let words: Vec<_> = rest.split_ascii_whitespace().collect();
        let at = words.iter().rposition(|it| it.starts_with('/'));
        let at = at.filter(|it| *it > 0).ok_or(LINE)?;
        // Any other word before the path counts as a field, and the error then says so.
        let last = words[at - 1];
        let has_method = last.bytes().all(|it| it.is_ascii_alphabetic())
            && (matches!(last, "POST" | "PUT" | "PATCH" | "DELETE")
                || (at == 6 && !cron::continues_with(last)));
        let fields = &words[..at - usize::from(has_method)];
        let mut schedule = Self::new(name, fields.join(" "), words[at]);
        if has_method {
            last.clone_into(&mut schedule.method);
        }
        if at + 1 < words.len() {
            schedule.deadline = DurationText::new(words[at + 1..].join(" "));
        }
        schedule.checked().map_err(|error| error.to_string())?;
        Ok(schedule)
    }
}

/// The line that [`Schedule::from_str`] reads.
impl fmt::Display for Schedule {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (name, cron, method, path) = (&self.name, &self.cron, &self.method, &self.path);
        write!(formatter, "{name}={cron} {method} {path} {}", self.deadline)
    }
}

fn default_method() -> String {
    "POST".to_owned()
}

fn default_deadline() -> DurationText {
    DurationText::new("1h")
}

#[cfg(test)]
mod tests {
    use super::*;

    const WHOLE: &str = "sweep=*/5 * * * MON-FRI DELETE /sweep 10m";

    #[test]
    fn a_line_may_omit_the_method_and_the_deadline() {
        let short: Schedule = "a=0  3 * * * /jobs/a".parse().unwrap();
        assert_eq!(short, Schedule::new("a", "0 3 * * *", "/jobs/a"));
        let agreed = Schedule::agreed(&[WHOLE.parse().unwrap(), short]).unwrap();
        let lines: Vec<_> = agreed.iter().map(ToString::to_string).collect();
        let expected = [
            "a POST /jobs/a 3600000 0 3 * * *",
            "sweep DELETE /sweep 600000 */5 * * * MON-FRI",
        ];
        assert_eq!(lines, expected);
    }

    #[test]
    fn a_wrong_line_is_told_its_mistake() {
        for (line, said) in [
            ("0 3 * * * /a", "NAME=CRON"),
            ("a=0 3 * * /a", "five fields"),
            ("a=0 0 3 * * * /a", "does not have five fields"),
            ("a=0 3 * * * a", "NAME=CRON"),
            ("a=0 24 * * * /a", "not a cron expression"),
            ("a=0 3 * * * GET /a", "use POST"),
            ("a=0 3 * * * /a 2d", "from 1m to 24h"),
            ("A=0 3 * * * /a", "lower-case"),
        ] {
            let error = line.parse::<Schedule>().unwrap_err();
            assert!(error.contains(said), "{line}: {error}");
        }
    }

    #[test]
    fn an_edited_line_is_refused_or_read_back() {
        let (mut random, mut accepted) = (fastrand::Rng::with_seed(1), 0);
        for _ in 0..500 {
            let (mut line, at) = (WHOLE.to_owned(), random.usize(..WHOLE.len()));
            let new = random.choice(["", " ", "=", "/", "1", "a", "*", "é"]);
            line.replace_range(at..at + random.usize(..2), new.unwrap());
            if let Ok(read) = line.parse::<Schedule>() {
                assert_eq!(read.to_string().parse::<Schedule>(), Ok(read), "{line}");
                accepted += 1;
            }
        }
        assert!((25..400).contains(&accepted), "{accepted}");
    }
}
