//! The annotation that names the log files of a `Directory` app.

use std::collections::BTreeMap;

use byzantine_config::StateDirectory;

use crate::application::StateType;
use crate::format::Format;
use crate::problem::Problem;

/// Patterns of files that are kept but not compared, separated by commas or line breaks.
pub const STATE_LOGS_ANNOTATION: &str = "byzantine.dev/state-logs";

/// As for `state.exclude`.
const MAX_PATTERNS: usize = 64;

pub(crate) fn problem(annotations: &BTreeMap<String, String>, state: StateType) -> Option<Problem> {
    let patterns = patterns(annotations);
    let format = Format::named("pattern").expect("it is one of the formats");
    let is_everything = |pattern: &&&str| {
        let relative = pattern.trim_start_matches("./").trim_start_matches('/');
        matches!(relative.trim_end_matches('/'), "*" | "**" | "**/*")
    };
    let is_vague_database = |pattern: &&&str| {
        let path = pattern.strip_prefix(StateDirectory::LOG_DATABASE);
        path.is_some_and(|it| {
            !it.starts_with('/') || it.ends_with('/') || it.contains(['*', '?', '['])
        })
    };
    let (pattern, why, next) = if state != StateType::Directory {
        let why = "only an app whose state is a directory has this setting";
        (patterns.first()?, why, "remove it, or choose Directory")
    } else if let Some(pattern) = patterns.iter().find(|it| !format.fits(it)) {
        let next = "write a pattern such as `*.log` or `logs/`";
        (pattern, format.why, next)
    } else if let Some(pattern) = patterns.iter().find(is_vague_database) {
        let why = "a database of logs is in no snapshot, so it must be named exactly";
        (
            pattern,
            why,
            "write its whole path, such as `database:/data/logs.db`",
        )
    } else if let Some(pattern) = patterns.iter().find(is_everything) {
        let why = "log files are in no snapshot, and this pattern matches the app's data too";
        (pattern, why, "name only logs, such as `*.log` or `logs/`")
    } else {
        let next = "combine them with wildcards";
        (
            patterns.get(MAX_PATTERNS)?,
            "there are more than 64 patterns",
            next,
        )
    };
    let path = format!("metadata.annotations[{STATE_LOGS_ANNOTATION}]");
    Some(Problem::new(path, format!("{pattern:?}"), why, next))
}

pub(crate) fn patterns(annotations: &BTreeMap<String, String>) -> Vec<&str> {
    let text = annotations.get(STATE_LOGS_ANNOTATION);
    let patterns = text.into_iter().flat_map(|it| it.split([',', '\n']));
    patterns
        .map(str::trim)
        .filter(|it| !it.is_empty())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_are_checked_and_passed_on_only_when_set() {
        let with = |text: &str| BTreeMap::from([(STATE_LOGS_ANNOTATION.into(), text.into())]);
        let valid = with("*.log, logs/\r\n!logs/state\n");
        assert_eq!(problem(&valid, StateType::Directory), None);
        assert!(problem(&valid, StateType::Memory).is_some());
        for text in [
            "a, ../b",
            "a[",
            "*",
            "/**/",
            "database:/*.db",
            "database:a.db",
            &"a,".repeat(MAX_PATTERNS + 1),
        ] {
            assert!(
                problem(&with(text), StateType::Directory).is_some(),
                "{text}"
            );
        }
        assert_eq!(patterns(&with(" ")), [""; 0]);
        assert_eq!(patterns(&valid), ["*.log", "logs/", "!logs/state"]);
    }
}
