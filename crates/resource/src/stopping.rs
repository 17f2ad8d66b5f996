//! The annotations that say when and how a `Directory` app stops.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;

use crate::application::StateType;
use crate::problem::Problem;
use crate::text::DurationText;

/// How long a `Directory` app may take to exit after SIGTERM, such as `30s`.
pub const STOP_GRACE_ANNOTATION: &str = "byzantine.dev/stop-grace";

/// `true` if a `Directory` app's files hold every acknowledged write at every moment.
pub const CRASH_SAFE_ANNOTATION: &str = "byzantine.dev/crash-safe";

/// How long no request must have come before a due restart point is placed, such as `5s`.
pub const QUIET_TIME_ANNOTATION: &str = "byzantine.dev/quiet-time";

const QUIET_TIME: RangeInclusive<Duration> = Duration::from_millis(10)..=Duration::from_hours(1);
const GRACE: RangeInclusive<Duration> = Duration::from_millis(100)..=Duration::from_mins(10);

pub(crate) fn grace(annotations: &BTreeMap<String, String>) -> Option<DurationText> {
    annotations
        .get(STOP_GRACE_ANNOTATION)
        .map(DurationText::new)
}

pub(crate) fn quiet_time(annotations: &BTreeMap<String, String>) -> Option<DurationText> {
    annotations
        .get(QUIET_TIME_ANNOTATION)
        .map(DurationText::new)
}

pub(crate) fn is_crash_safe(annotations: &BTreeMap<String, String>) -> bool {
    let value = annotations.get(CRASH_SAFE_ANNOTATION);
    value.is_some_and(|it| it == "true")
}

pub(crate) fn problems(annotations: &BTreeMap<String, String>, state: StateType) -> Vec<Problem> {
    let is_in = |range: RangeInclusive<Duration>, text| {
        humantime::parse_duration(text).is_ok_and(|it| range.contains(&it))
    };
    let problems = annotations.iter().filter_map(|(name, value)| {
        let (why, next) = match name.as_str() {
            STOP_GRACE_ANNOTATION | CRASH_SAFE_ANNOTATION | QUIET_TIME_ANNOTATION
                if state != StateType::Directory =>
            {
                (
                    "only an app whose state is a directory has this setting",
                    "remove it, or choose Directory",
                )
            }
            QUIET_TIME_ANNOTATION if !is_in(QUIET_TIME, value) => (
                "the quiet time must be a duration from 10ms to 1h",
                "write a duration such as 30s",
            ),
            STOP_GRACE_ANNOTATION if !is_in(GRACE, value) => (
                "the grace period must be a duration from 100ms to 10m",
                "write a duration such as 30s",
            ),
            CRASH_SAFE_ANNOTATION if !matches!(value.as_str(), "true" | "false") => (
                "it is neither true nor false",
                "write \"true\" in quotes, or remove it",
            ),
            _ => return None,
        };
        let path = format!("metadata.annotations[{name}]");
        Some(Problem::new(path, format!("\"{value}\""), why, next))
    });
    problems.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_quiet_time_is_checked() {
        for (text, state, found) in [
            ("10ms", StateType::Directory, 0),
            ("9ms", StateType::Directory, 1),
            ("2h", StateType::Directory, 1),
            ("30", StateType::Directory, 1),
            ("30s", StateType::Memory, 1),
        ] {
            let annotations = BTreeMap::from([(QUIET_TIME_ANNOTATION.to_owned(), text.to_owned())]);
            assert_eq!(problems(&annotations, state).len(), found, "{text}");
        }
    }

    #[test]
    fn annotations_are_checked_and_passed_on_only_when_set() {
        let annotations = |grace: &str, safe: &str| {
            let pairs = [
                (STOP_GRACE_ANNOTATION, grace),
                (CRASH_SAFE_ANNOTATION, safe),
            ];
            BTreeMap::from(pairs.map(|(name, value)| (name.to_owned(), value.to_owned())))
        };
        let valid = annotations("30s", "true");
        assert_eq!(problems(&valid, StateType::Directory), []);
        assert_eq!(problems(&valid, StateType::Memory).len(), 2);
        for (grace, safe) in [("30", "yes"), ("0s", ""), ("11m", "True")] {
            let found = problems(&annotations(grace, safe), StateType::Directory);
            assert_eq!(found.len(), 2, "{grace} {safe}");
        }
        assert_eq!(grace(&BTreeMap::new()), None);
        assert_eq!(grace(&valid), Some(DurationText::new("30s")));
        assert!(is_crash_safe(&valid) && !is_crash_safe(&annotations("30s", "false")));
    }
}
