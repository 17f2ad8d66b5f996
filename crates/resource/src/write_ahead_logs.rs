//! Refuses patterns of `state.exclude` that would delete a database's committed writes.

use glob::{MatchOptions, Pattern};

use crate::problem::Problem;

/// Files that hold committed writes, and that a pattern for disposable files matches by accident.
const WRITE_AHEAD_LOGS: [(&str, &str); 8] = [
    ("000003.log", "LevelDB and RocksDB"),
    ("000005.ldb", "LevelDB"),
    ("000005.sst", "RocksDB"),
    ("any.db-wal", "SQLite"),
    ("any.db-journal", "SQLite"),
    ("any.sqlite3-wal", "SQLite"),
    ("any.db.wal", "DuckDB"),
    ("any.aof", "Redis"),
];

const DISPOSABLE: [&str; 6] = ["log", "logs", "tmp", "temp", "cache", "run"];

pub(crate) fn problem(patterns: &[String]) -> Option<Problem> {
    let named = patterns.iter().filter_map(|it| directory(it));
    let directories: Vec<_> = ["", "any/"].into_iter().chain(named).collect();
    WRITE_AHEAD_LOGS.into_iter().find_map(|(name, databases)| {
        let index = directories.iter().find_map(|directory| {
            let path = format!("{directory}{name}");
            let last = patterns.iter().rposition(|it| matches(it, &path));
            last.filter(|index| !patterns[*index].starts_with('!'))
        })?;
        Some(Problem::new(
            format!("spec.app.state.exclude[{index}]"),
            format!("{:?}", patterns[index]),
            format!(
                "excluded files are deleted at every start, and this pattern matches files such \
                 as {name}, which hold the committed writes of {databases}"
            ),
            "for logs, use --state-logs or the annotation byzantine.dev/state-logs, which spares \
             databases; name other disposable files exactly, such as `app.pid`",
        ))
    })
}

/// The directory in which a pattern looks, unless its name says that its files are disposable.
fn directory(pattern: &str) -> Option<&str> {
    let relative = pattern.trim_start_matches("./").trim_start_matches('/');
    let (directory, name) = relative.split_at(relative.rfind('/')? + 1);
    let is_disposable = |word: &str| DISPOSABLE.iter().any(|it| it.eq_ignore_ascii_case(word));
    let mut words = directory.split(|it: char| !it.is_ascii_alphabetic());
    // Whoever excludes all of a directory does not match a database by accident.
    (name.contains(|it| it != '*') && !words.any(is_disposable)).then_some(directory)
}

/// Whether a line of `.gitignore` matches a file, as an exception or not.
fn matches(pattern: &str, path: &str) -> bool {
    let pattern = pattern.strip_prefix('!').unwrap_or(pattern);
    let name = path.rsplit('/').next().filter(|_| !pattern.contains('/'));
    let options = MatchOptions {
        require_literal_separator: true,
        ..MatchOptions::new()
    };
    let relative = pattern.trim_start_matches("./").trim_start_matches('/');
    Pattern::new(relative).is_ok_and(|it| it.matches_with(name.unwrap_or(path), options))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_that_match_a_write_ahead_log_are_found() {
        let found = |patterns: &str| {
            let patterns: Vec<_> = patterns.split(' ').map(String::from).collect();
            problem(&patterns).is_some()
        };
        for patterns in ["*.log", "**/*.log", "*/*.log", "*-wal", "a *.db-*"] {
            assert!(found(patterns), "{patterns}");
        }
        for patterns in ["db/*.log", "/data/orders/*.log", "**/db/*.log", "*.ldb"] {
            assert!(found(patterns), "{patterns}");
        }
        for patterns in ["db/LOG", "db/*.pid", "var/log/*", "uploads/*", "tmp/"] {
            assert!(!found(patterns), "{patterns}");
        }
        for patterns in ["app.log", "logs/*.log", "*.pid", "*.log ![0-9]*.log"] {
            assert!(!found(patterns), "{patterns}");
        }
    }
}
