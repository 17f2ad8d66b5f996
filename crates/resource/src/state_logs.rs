//! Rules for the patterns of a `Directory` app's log files.

use byzantine_config::StateDirectory;

use crate::application::StateType;
use crate::format::Format;
use crate::problem::Problem;

/// As for `state.exclude`.
pub(crate) const MAX_PATTERNS: usize = 64;

pub(crate) fn problem(patterns: &[&str], state: StateType) -> Option<Problem> {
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
    Some(Problem::new(
        "spec.app.state.logs",
        format!("{pattern:?}"),
        why,
        next,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_are_checked() {
        let valid = ["*.log", "logs/", "!logs/state"];
        assert_eq!(problem(&valid, StateType::Directory), None);
        assert!(problem(&valid, StateType::Memory).is_some());
        for text in ["../b", "a[", "*", "/**/", "database:/*.db", "database:a.db"] {
            let found = problem(&["a", text], StateType::Directory);
            assert!(found.is_some(), "{text}");
        }
        assert!(problem(&["a"; MAX_PATTERNS + 1], StateType::Directory).is_some());
    }
}
