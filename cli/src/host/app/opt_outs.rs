//! The options that keep an app from getting the common port, the common process ID or a private
//! home directory.

use std::path::Path;

use byzantine_resource::LocalApp;
use clap::Args;
use serde::{Deserialize, Serialize};

use super::AppError;
use crate::files::{self, FileError, paths::LAST_RUN_FILE};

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

/// The options for the three booleans of `spec.app.local`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Args, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct OptOuts {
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
    pub(crate) const fn of(local: &LocalApp) -> Self {
        Self {
            own_ports: local.own_ports,
            own_pids: local.own_pids,
            shared_home: local.shared_home,
        }
    }

    /// Those that were turned on in the last run of the service in `directory`.
    pub(crate) fn recorded(directory: &Path) -> Result<Self, FileError> {
        let recorded: Option<Recorded> = files::read_record(&directory.join(LAST_RUN_FILE))?;
        let all = recorded.map_or_else(Self::default, |it| Self::of(&it.additions.local));
        Ok(Self::from_values(
            all.values().map(|it| it.filter(|on| *on)),
        ))
    }

    /// These, with each that is not given taken from `other`.
    pub(crate) fn or(self, other: Self) -> Self {
        let (own, other) = (self.values(), other.values());
        Self::from_values(std::array::from_fn(|i| own[i].or(other[i])))
    }

    /// These, completed from the service in `directory`. Says what it has added.
    pub(crate) fn or_recorded(self, directory: &Path) -> Result<Self, FileError> {
        let all = self.or(Self::recorded(directory)?);
        for (i, [flag, ..]) in NAMES.into_iter().enumerate() {
            if all.values()[i] != self.values()[i] {
                note_recorded(flag);
            }
        }
        Ok(all)
    }

    /// The field of each that is turned on.
    pub(crate) fn enabled(self) -> impl Iterator<Item = &'static str> {
        let all = NAMES.into_iter().zip(self.values());
        all.filter_map(|([_, field, _], value)| value?.then_some(field))
    }

    /// Refuses the variables that the options have replaced.
    pub(crate) fn refuse_variables() -> Result<(), AppError> {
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

    pub(super) fn has_own_ports(self) -> bool {
        self.own_ports == Some(true)
    }

    pub(super) fn has_own_pids(self) -> bool {
        self.own_pids == Some(true)
    }

    pub(super) fn shares_home(self) -> bool {
        self.shared_home == Some(true)
    }

    /// In the order of [`NAMES`].
    const fn values(self) -> [Option<bool>; 3] {
        [self.own_ports, self.own_pids, self.shared_home]
    }

    const fn from_values([own_ports, own_pids, shared_home]: [Option<bool>; 3]) -> Self {
        Self {
            own_ports,
            own_pids,
            shared_home,
        }
    }
}

/// Says that `flag` is turned on because the last run had it.
pub(crate) fn note_recorded(flag: &str) {
    crate::output::note(format_args!(
        "using the service's recorded {flag} ({flag}=false ends that)"
    ));
}
