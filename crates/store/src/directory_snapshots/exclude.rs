//! The patterns of `state.exclude` and of log files, with the rules of `.gitignore`.

use std::path::Path;

use byzantine_base::error::SnapshotError;
use glob::{MatchOptions, Pattern};

/// Python rewrites these whenever it likes, and they contain absolute paths.
const ALWAYS: &str = "__pycache__";

const OPTIONS: MatchOptions = MatchOptions {
    case_sensitive: true,
    require_literal_separator: true,
    require_literal_leading_dot: false,
};

/// Decides which paths are disposable.
pub struct Exclude(Patterns);

/// The last one that matches counts.
pub(super) struct Patterns(Vec<Rule>);

struct Rule {
    pattern: Pattern,
    /// Begins with `!`.
    negated: bool,
    /// Contains a `/` before its end, so it is matched against the whole path.
    anchored: bool,
    /// Ends with `/`.
    directories_only: bool,
}

impl Exclude {
    /// Fails if one of the patterns of `state.exclude` is invalid.
    pub fn new(patterns: &[String]) -> Result<Self, SnapshotError> {
        Patterns::new(patterns.iter().map(String::as_str).chain([ALWAYS])).map(Self)
    }

    /// Whether a path below a root matches, or one of its directories does.
    pub fn covers(&self, path: &Path, is_directory: bool) -> bool {
        let mut paths = path.ancestors().filter(|it| !it.as_os_str().is_empty());
        paths.any(|it| {
            self.matches(
                it.as_os_str().as_encoded_bytes(),
                is_directory || it != path,
            )
        })
    }

    /// Whether `path` itself matches. The caller skips what is below an excluded directory.
    pub(super) fn matches(&self, path: &[u8], is_directory: bool) -> bool {
        self.0.verdict(path, is_directory) == Some(true)
    }
}

impl Patterns {
    pub(super) fn new<'a>(texts: impl Iterator<Item = &'a str>) -> Result<Self, SnapshotError> {
        texts.map(Rule::parse).collect::<Result<_, _>>().map(Self)
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// True if `path` itself is selected, and false if it is an exception.
    pub(super) fn verdict(&self, path: &[u8], is_directory: bool) -> Option<bool> {
        let path = String::from_utf8_lossy(path);
        let name = path.rsplit('/').next().unwrap_or_default();
        let last = self.0.iter().rfind(|rule| {
            let subject = if rule.anchored { &path } else { name };
            (is_directory || !rule.directories_only) && rule.pattern.matches_with(subject, OPTIONS)
        });
        last.map(|rule| !rule.negated)
    }
}

impl Rule {
    fn parse(text: &str) -> Result<Self, SnapshotError> {
        let invalid = |problem| SnapshotError::Exclude {
            pattern: text.to_owned(),
            problem,
        };
        let positive = text.strip_prefix('!').unwrap_or(text);
        let path = positive.strip_suffix('/').unwrap_or(positive);
        let relative = path
            .strip_prefix("./")
            .or_else(|| path.strip_prefix('/'))
            .unwrap_or(path);
        if relative
            .split('/')
            .any(|name| matches!(name, "" | "." | ".."))
        {
            return Err(invalid("it does not name a path inside the directory"));
        }
        Ok(Self {
            pattern: Pattern::new(relative).map_err(|error| invalid(error.msg))?,
            negated: positive.len() < text.len(),
            anchored: path.contains('/'),
            directories_only: path.len() < positive.len(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_follow_gitignore() {
        let patterns = [
            "*.log",
            "!keep.log",
            "cache/**",
            "/top.pid",
            "tmp/",
            "a/**/z",
            "./dot",
        ];
        let exclude = Exclude::new(&patterns.map(String::from)).unwrap();
        let file = |path: &str| exclude.matches(path.as_bytes(), false);
        for path in [
            "x.log",
            "d/.x.log",
            "cache/a",
            "cache/a/b",
            "top.pid",
            "a/z",
            "a/b/c/z",
            "dot",
        ] {
            assert!(file(path), "{path}");
        }
        for path in [
            "d/keep.log",
            "x.logs",
            "cache",
            "d/cache/a",
            "d/top.pid",
            "tmp",
            "d/dot",
        ] {
            assert!(!file(path), "{path}");
        }
        assert!(exclude.matches(b"d/tmp", true) && exclude.matches(b"d/__pycache__", true));
        assert!(exclude.matches(b"\xff.log", false) && !exclude.matches(b"cache", true));
    }

    #[test]
    fn an_invalid_pattern_is_named() {
        for pattern in ["", "/", "../x", "a[", "a**b"] {
            let error = Exclude::new(&[pattern.to_owned()])
                .err()
                .unwrap()
                .to_string();
            assert!(error.contains(&format!("{pattern:?}")), "{error}");
        }
    }
}
