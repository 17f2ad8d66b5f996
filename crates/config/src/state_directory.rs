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

/// How long no call must have come before a due restart point is placed: at least and at most.
const MIN_QUIET_TIME: Duration = Duration::from_millis(10);
const MAX_QUIET_TIME: Duration = Duration::from_hours(1);

/// How long the app may take to exit after SIGTERM: at least and at most.
const MIN_STOP_GRACE: Duration = Duration::from_millis(100);
const MAX_STOP_GRACE: Duration = Duration::from_mins(10);

/// Where a `Directory` app keeps its files, and how it is stopped and started.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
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
    /// The calls after which a restart point is due; equal on all replicas.
    #[serde(default = "default_restart_every")]
    pub restart_every: u64,
    /// The calls after which a restart point waits no longer for an idle moment; equal on all replicas.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restart_at_most: Option<u64>,
    /// How long no call must have come before this replica, as the primary, places a due point.
    #[serde(default = "default_quiet_time", with = "crate::duration_text")]
    #[serde(skip_serializing_if = "is_default_quiet_time")]
    pub quiet_time: Duration,
    /// How long the app may take to exit after SIGTERM before it is killed.
    #[serde(default = "default_stop_grace", with = "crate::duration_text")]
    #[serde(skip_serializing_if = "is_default_stop_grace")]
    pub stop_grace: Duration,
    /// Whether the files hold every acknowledged write at every moment, however the app ends.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub crash_safe: bool,
    /// Paths whose responses to GET must survive a restart, in the trial of a conversion.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub compare_paths: Vec<String>,
    /// The label of a converted version whose earlier requests may be pruned.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub confirmed_conversion: Option<String>,
}

/// One directory of the app's state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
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
            restart_at_most: None,
            quiet_time: Self::DEFAULT_QUIET_TIME,
            stop_grace: Self::DEFAULT_STOP_GRACE,
            crash_safe: false,
            compare_paths: Vec::new(),
            confirmed_conversion: None,
        }
    }
}

impl StateDirectory {
    /// The name of a file beside the secret. Whoever creates a service may write a number to it: the
    /// default of `restart_at_most` while `restart_every` has its own default.
    pub const AT_MOST_RECORD: &str = "restart-at-most";

    /// The number that a new service gets there.
    pub const DEFAULT_RESTART_AT_MOST: u64 = 10 * DEFAULT_RESTART_EVERY;

    /// Precedes the exact path of a database in `logs`, which otherwise never counts as a log.
    pub const LOG_DATABASE: &str = "database:";

    /// The endings of the files that `SQLite` keeps beside such a database.
    pub const DATABASE_FILES: [&str; 3] = ["-wal", "-shm", "-journal"];

    const DEFAULT_QUIET_TIME: Duration = Duration::from_secs(30);
    const DEFAULT_STOP_GRACE: Duration = Duration::from_secs(10);

    /// The calls after which a restart point is forced, given the number that the service was
    /// created with; `None` under the exact rule.
    pub fn forced_after(&self, recorded: Option<u64>) -> Option<u64> {
        let default = recorded.filter(|_| self.restart_every == DEFAULT_RESTART_EVERY);
        let calls = self.restart_at_most.or(default);
        calls.filter(|calls| *calls > self.restart_every)
    }

    fn check_restart_rule(&self) -> Result<(), ConfigError> {
        if self.restart_every < MIN_RESTART_EVERY {
            let rule = "at least 10 calls must lie between two restart points";
            return Err(refused("directory.restartEvery", &self.restart_every, rule));
        }
        if let Some(calls) = self.restart_at_most.filter(|it| *it < self.restart_every) {
            let rule = "it must be at least directory.restartEvery";
            return Err(refused("directory.restartAtMost", &calls, rule));
        }
        if !(MIN_QUIET_TIME..=MAX_QUIET_TIME).contains(&self.quiet_time) {
            let found = humantime::format_duration(self.quiet_time);
            let rule = "10ms to 1h are supported";
            return Err(refused("directory.quietTime", &found, rule));
        }
        Ok(())
    }

    pub(crate) fn check(&self) -> Result<(), ConfigError> {
        self.check_restart_rule()?;
        if !(MIN_STOP_GRACE..=MAX_STOP_GRACE).contains(&self.stop_grace) {
            let found = humantime::format_duration(self.stop_grace);
            return Err(refused(
                "directory.stopGrace",
                &found,
                "100ms to 10m are supported",
            ));
        }
        if let Some(path) = self.compare_paths.iter().find(|it| !it.starts_with('/')) {
            let rule = "a path must start with /";
            return Err(refused("directory.comparePaths", path, rule));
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

const fn default_quiet_time() -> Duration {
    StateDirectory::DEFAULT_QUIET_TIME
}

fn is_default_quiet_time(time: &Duration) -> bool {
    *time == default_quiet_time()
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

    fn with(settings: &str) -> StateDirectory {
        let text =
            format!("{{roots: [{{name: a, path: a}}], control: c, displaced: d, {settings}}}");
        serde_yaml::from_str(&text).unwrap()
    }

    #[test]
    fn the_recorded_limit_applies_only_to_the_default_interval() {
        for (settings, recorded, forced) in [
            ("", None, None),
            ("", Some(50_000), Some(50_000)),
            ("restartEvery: 100", Some(50_000), None),
            ("restartAtMost: 5000", Some(50_000), None),
            ("restartAtMost: 6000", Some(50_000), Some(6000)),
            ("restartEvery: 100, restartAtMost: 101", None, Some(101)),
        ] {
            assert_eq!(with(settings).forced_after(recorded), forced, "{settings}");
        }
    }

    #[test]
    fn an_impossible_restart_rule_is_refused() {
        with("restartAtMost: 5000, quietTime: 10ms")
            .check()
            .unwrap();
        for (settings, field) in [
            ("restartAtMost: 4999", "restartAtMost"),
            ("quietTime: 0s", "quietTime"),
            ("quietTime: 2h", "quietTime"),
        ] {
            let error = with(settings).check().unwrap_err().to_string();
            assert!(error.contains(field), "{error}");
        }
    }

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
