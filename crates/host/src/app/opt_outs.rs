//! The options that keep an app from getting the common port, the common process ID or a private
//! home directory, and the paths that it may write outside its project.

use std::path::{Path, PathBuf};

use byzantine_cli_base::files::{self, FileError, paths::LAST_RUN_FILE};
use byzantine_resource::LocalApp;
use clap::Args;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::AppError;
use crate::project::home;

/// Each flag, its field, and the variable that they have replaced.
const NAMES: [[&str; 3]; 3] = [
    [
        "--own-ports",
        "spec.app.local.ownPorts",
        "BYZANTINE_OWN_PORTS",
    ],
    ["--own-pids", "spec.app.local.ownPids", "BYZANTINE_OWN_PIDS"],
    [
        "--shared-home",
        "spec.app.local.sharedHome",
        "BYZANTINE_SHARED_HOME",
    ],
];

/// The options for `spec.app.local`, apart from the command.
#[derive(Debug, Clone, Default, PartialEq, Eq, Args, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct OptOuts {
    /// Let each replica's app see its real port, instead of one that is the same for all; a service
    /// keeps this until --own-ports=false
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true)]
    #[arg(default_missing_value = "true", hide_possible_values = true)]
    own_ports: Option<bool>,
    /// Let each replica's app see its real process ID, instead of one that is the same for all; a
    /// service keeps this until --own-pids=false
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true)]
    #[arg(default_missing_value = "true", hide_possible_values = true)]
    own_pids: Option<bool>,
    /// Let the apps of all replicas write to your home directory, instead of a private view of it; a
    /// service keeps this until --shared-home=false
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true)]
    #[arg(default_missing_value = "true", hide_possible_values = true)]
    shared_home: Option<bool>,
    /// Let the apps of all replicas write to this file or directory outside the project, which is
    /// otherwise read-only; every replica and every replay repeats each write; may be repeated
    #[arg(long, value_name = "PATH", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    shared_path: Vec<String>,
}

/// The part of a service's recorded options that has these.
#[derive(Deserialize)]
struct Recorded {
    additions: RecordedFields,
}

#[derive(Deserialize)]
struct RecordedFields {
    #[serde(default, rename = "app.local")]
    local: LocalApp,
}

impl OptOuts {
    /// Those of a manifest.
    pub fn of(local: &LocalApp) -> Self {
        Self {
            own_ports: local.own_ports,
            own_pids: local.own_pids,
            shared_home: local.shared_home,
            shared_path: local.shared_paths.clone(),
        }
    }

    /// Those that were turned on in the last run of the service in `directory`.
    pub fn recorded(directory: &Path) -> Result<Self, FileError> {
        let recorded: Option<Recorded> = files::read_record(&directory.join(LAST_RUN_FILE))?;
        let all = recorded.map_or_else(Self::default, |it| Self::of(&it.additions.local));
        let values = all.values().map(|it| it.filter(|on| *on));
        Ok(all.with_values(values))
    }

    /// These, with each that is not given taken from `other`.
    #[must_use]
    pub fn or(self, other: Self) -> Self {
        let (own, others) = (self.values(), other.values());
        let with_paths = if self.shared_path.is_empty() {
            other
        } else {
            self
        };
        with_paths.with_values(std::array::from_fn(|i| own[i].or(others[i])))
    }

    /// These, completed from the service in `directory`. Says what it has added.
    pub fn or_recorded(self, directory: &Path) -> Result<Self, FileError> {
        let all = self.clone().or(Self::recorded(directory)?);
        for (i, [flag, ..]) in NAMES.into_iter().enumerate() {
            if all.values()[i] != self.values()[i] {
                note_recorded(flag);
            }
        }
        if all.shared_path != self.shared_path {
            let paths = byzantine_cli_base::output::summary(&all.shared_path);
            byzantine_cli_base::output::note(format_args!(
                "using the service's recorded --shared-path, so the app writes to {paths}"
            ));
        }
        Ok(all)
    }

    /// The field and the value of each that is in use.
    pub fn enabled(&self) -> impl Iterator<Item = (&'static str, Value)> {
        let all = NAMES.into_iter().zip(self.values());
        let on = all.filter_map(|([_, field, _], value)| value?.then_some((field, json!(true))));
        let paths = Some(&self.shared_path).filter(|it| !it.is_empty());
        on.chain(paths.map(|it| ("spec.app.local.sharedPaths", json!(it))))
    }

    /// Whether the app may write any path outside its project.
    pub const fn shares_paths(&self) -> bool {
        !self.shared_path.is_empty()
    }

    /// The canonical paths below which the app of `project` may write the machine's own files.
    pub fn shared_paths(&self, project: Option<&Path>) -> Result<Vec<PathBuf>, AppError> {
        let resolve = |given: &String| {
            let path = project.unwrap_or(Path::new("")).join(given);
            let canonical = path.canonicalize();
            canonical.map_err(|source| AppError::SharedPath { path, source })
        };
        let home = home::of_user().filter(|_| self.shares_home());
        let all = self.shared_path.iter().map(resolve);
        home.map(Ok).into_iter().chain(all).collect()
    }

    /// Refuses the variables that the options have replaced.
    pub fn refuse_variables() -> Result<(), AppError> {
        let mut all = NAMES.into_iter();
        let set = all.find(|[.., variable]| std::env::var_os(variable).is_some());
        set.map_or(Ok(()), |[flag, field, variable]| {
            Err(AppError::ReplacedVariable {
                field,
                flag,
                variable,
            })
        })
    }

    pub(super) fn has_own_ports(&self) -> bool {
        self.own_ports == Some(true)
    }

    pub(super) fn has_own_pids(&self) -> bool {
        self.own_pids == Some(true)
    }

    pub(super) fn shares_home(&self) -> bool {
        self.shared_home == Some(true)
    }

    /// In the order of [`NAMES`].
    const fn values(&self) -> [Option<bool>; 3] {
        [self.own_ports, self.own_pids, self.shared_home]
    }

    fn with_values(self, [own_ports, own_pids, shared_home]: [Option<bool>; 3]) -> Self {
        Self {
            own_ports,
            own_pids,
            shared_home,
            ..self
        }
    }
}

/// Says that `flag` is turned on because the last run had it.
pub fn note_recorded(flag: &str) {
    byzantine_cli_base::output::note(format_args!(
        "using the service's recorded {flag} ({flag}=false ends that)"
    ));
}
