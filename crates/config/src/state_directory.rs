//! The settings of an app whose state is a directory.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::error::{ConfigError, refused};

/// The calls between two restart points, by default.
pub(crate) const DEFAULT_RESTART_EVERY: u64 = 5000;

/// The fewest calls between two restart points.
const MIN_RESTART_EVERY: u64 = 10;

/// How long the app may take to exit after SIGTERM: at least and at most.
const MIN_STOP_GRACE: Duration = Duration::from_millis(100);
const MAX_STOP_GRACE: Duration = Duration::from_mins(10);

/// Where a `Directory` app keeps its files, and how it is stopped and started.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[non_exhaustive]
pub struct StateDirectory {
    /// The directories that hold the app's state.
    pub roots: Vec<StateRoot>,
    /// The Unix socket on which the sidecar waits for the app's supervisor.
    pub control: PathBuf,
    /// Receives the files that a restore displaces, in `first` and `latest`.
    pub displaced: PathBuf,
    /// Patterns of disposable files. They are in no snapshot, and are deleted at every start.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub exclude: Vec<String>,
    /// Patterns of log files. They are in no snapshot, and stay where they are.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub logs: Vec<String>,
    /// The calls between two restart points; equal on all replicas, for the life of the service.
    #[serde(default = "default_restart_every")]
    pub restart_every: u64,
    /// How long the app may take to exit after SIGTERM before it is killed.
    #[serde(default = "default_stop_grace", with = "crate::duration_text")]
    #[serde(skip_serializing_if = "is_default_stop_grace")]
    pub stop_grace: Duration,
    /// Whether the files hold every acknowledged write at every moment, however the app ends.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub crash_safe: bool,
}

/// One directory of the app's state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[non_exhaustive]
pub struct StateRoot {
    /// Its name in snapshots; equal on all replicas.
    pub name: String,
    /// Where the sidecar finds it.
    pub path: PathBuf,
    /// A copy of its content before the app's first start. Without one it starts empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub base: Option<PathBuf>,
}

impl StateRoot {
    /// The root with these values.
    pub fn new(name: impl Into<String>, path: PathBuf, base: Option<PathBuf>) -> Self {
        let name = name.into();
        Self { name, path, base }
    }
}

/// Every setting has its default. `roots`, `control` and `displaced` have none, and are empty.
impl Default for StateDirectory {
    fn default() -> Self {
        Self {
            roots: Vec::new(),
            control: PathBuf::new(),
            displaced: PathBuf::new(),
            exclude: Vec::new(),
            logs: Vec::new(),
            restart_every: DEFAULT_RESTART_EVERY,
            stop_grace: Self::DEFAULT_STOP_GRACE,
            crash_safe: false,
        }
    }
}

impl StateDirectory {
    const DEFAULT_STOP_GRACE: Duration = Duration::from_secs(10);

    pub(crate) fn check(&self) -> Result<(), ConfigError> {
        if self.restart_every < MIN_RESTART_EVERY {
            let rule = "at least 10 calls must lie between two restart points";
            return Err(refused("directory.restartEvery", &self.restart_every, rule));
        }
        if !(MIN_STOP_GRACE..=MAX_STOP_GRACE).contains(&self.stop_grace) {
            let found = humantime::format_duration(self.stop_grace);
            return Err(refused(
                "directory.stopGrace",
                &found,
                "100ms to 10m are supported",
            ));
        }
        if self.roots.is_empty() {
            let rule = "name at least one directory";
            return Err(refused("directory.roots", &"[]", rule));
        }
        if let Some(pattern) = pattern_for_everything(&self.exclude) {
            let rule = "excluded files are deleted at every start, and this pattern matches all \
                        of the app's data; name only disposable files, such as *.pid";
            return Err(refused("directory.exclude", pattern, rule));
        }
        if let Some(pattern) = pattern_for_everything(&self.logs) {
            let rule = "log files are in no snapshot, and this pattern matches all of the app's \
                        data; name only logs, such as *.log";
            return Err(refused("directory.logs", pattern, rule));
        }
        let mut names = BTreeSet::new();
        for root in &self.roots {
            let is_word = root.name.bytes().all(|byte| byte.is_ascii_lowercase());
            if !is_word || root.name.is_empty() || !names.insert(&root.name) {
                let rule = "each root needs its own name, in lowercase letters";
                return Err(refused("directory.roots", &root.name, rule));
            }
        }
        Ok(())
    }
}

/// A pattern that matches every file, unless a later one makes an exception.
fn pattern_for_everything(patterns: &[String]) -> Option<&String> {
    let mut last = patterns.iter().rev().take_while(|it| !it.starts_with('!'));
    last.find(|it| {
        matches!(
            it.trim_start_matches("./").trim_start_matches('/'),
            "*" | "**" | "**/*"
        )
    })
}

const fn default_stop_grace() -> Duration {
    StateDirectory::DEFAULT_STOP_GRACE
}

fn is_default_stop_grace(grace: &Duration) -> bool {
    *grace == default_stop_grace()
}

const fn default_restart_every() -> u64 {
    DEFAULT_RESTART_EVERY
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_that_would_delete_all_data_is_refused() {
        let check = |patterns: &str| {
            let text = format!(
                "{{roots: [{{name: a, path: a}}], control: c, displaced: d, exclude: {patterns}}}"
            );
            serde_yaml::from_str::<StateDirectory>(&text)
                .unwrap()
                .check()
        };
        for patterns in ["['*']", "['/**', a]", "['!db', '**/*']"] {
            assert!(check(patterns).is_err(), "{patterns}");
        }
        for patterns in ["[]", "['*.log', 'cache/*']", "['*', '!db']"] {
            check(patterns).unwrap();
        }
    }
}
