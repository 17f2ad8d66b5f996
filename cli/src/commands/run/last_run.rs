//! The file in which the settings and the archive of a run outlast it.

use std::path::{Path, PathBuf};

use byzantine_cli_base::files::paths::LAST_RUN_FILE;
use byzantine_cli_base::{files, output};
use byzantine_resource::{ByzantineService, History, Spec};
use serde::{Deserialize, Serialize};

use super::options::ServiceOptions;
use crate::error::CliError;
use crate::local::stored_fields::StoredFields;

/// What the last run used.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct LastRun {
    #[serde(rename = "additions")]
    pub(super) fields: StoredFields,
    archive: Option<PathBuf>,
    /// Whether the schedules in `fields` have yet to be put into effect.
    #[serde(default, rename = "schedulesPending")]
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) schedules_pending: bool,
}

impl LastRun {
    /// The last run of the service in `directory`, unless the service is about to be deleted.
    pub(super) fn read(directory: &Path, is_fresh: bool) -> Result<Self, CliError> {
        if is_fresh {
            return Ok(Self::default());
        }
        Ok(files::read_record(&directory.join(LAST_RUN_FILE))?.unwrap_or_default())
    }

    pub(super) fn archive(&self) -> Option<&Path> {
        self.archive.as_deref()
    }

    /// `--archive` of this run or the last. Warns if `service` ends a bounded history unasked,
    /// which would fill the disk.
    pub(super) fn next_archive(
        self,
        options: &ServiceOptions,
        service: &ByzantineService,
    ) -> Result<Option<PathBuf>, CliError> {
        let is_bounded = service.spec.storage.ledger.history == History::Bounded;
        if self.fields.history == History::Bounded && options.history.is_none() && !is_bounded {
            let next = if self.fields.archive.is_some() {
                "add --history bounded --archive DIR, or name a manifest that sets both"
            } else {
                "add --history bounded, or set spec.storage.ledger.history"
            };
            output::warn(format_args!(
                "the last run had a bounded history, and this one prunes nothing; {next}"
            ));
        }
        match (&options.archive, self.archive) {
            _ if options.no_archive => Ok(None),
            (Some(given), _) if !is_bounded => Err(CliError::Option {
                option: "--archive",
                given: given.display().to_string(),
                why: "only entries that are deleted are archived".to_owned(),
                next: "add --history bounded, or remove the option".to_owned(),
            }),
            (Some(given), _) => {
                let absolute = std::path::absolute(given).map_err(files::write_error(given))?;
                Ok(Some(absolute))
            }
            (None, Some(earlier)) if is_bounded => {
                let path = earlier.display();
                output::note(format_args!(
                    "using the service's recorded --archive {path}"
                ));
                Ok(Some(earlier))
            }
            (None, earlier) => Ok(earlier),
        }
    }

    /// Only `--no-schedules`, or schedules that differ from the last run's, ask for a change. So a
    /// restart does not undo `byz reconfigure`.
    pub(super) fn write(
        directory: &Path,
        spec: &Spec,
        archive: Option<&Path>,
        no_schedules: bool,
    ) -> Result<(), CliError> {
        let fields = StoredFields::of(spec);
        let before = Self::read(directory, false)?;
        let schedules_pending =
            no_schedules || before.schedules_pending || before.fields.schedules != fields.schedules;
        let is_empty = fields.is_empty() && archive.is_none() && !schedules_pending;
        if is_empty && !directory.join(LAST_RUN_FILE).exists() {
            return Ok(());
        }
        let last = Self {
            fields,
            archive: archive.map(Path::to_owned),
            schedules_pending,
        };
        last.store(directory)
    }

    pub(super) fn store(&self, directory: &Path) -> Result<(), CliError> {
        Ok(files::write_record(&directory.join(LAST_RUN_FILE), self)?)
    }
}

#[cfg(test)]
mod tests {
    use byzantine_resource::{Application, Schedule};

    use super::*;

    /// The earlier run may have ordered its schedule just before it was killed.
    #[test]
    fn a_change_of_schedules_is_pending_until_a_run_has_completed_it() {
        let directory = tempfile::tempdir().unwrap();
        let run = |spec: &Spec, no_schedules| {
            LastRun::write(directory.path(), spec, None, no_schedules).unwrap();
            LastRun::read(directory.path(), false).unwrap()
        };
        let none = Spec::new(Application::new("a"));
        let mut one = none.clone();
        one.schedules.push(Schedule::new("a", "0 3 * * *", "/a"));
        assert!(!run(&none, false).schedules_pending);
        for spec in [&one, &one, &none, &none] {
            assert!(run(spec, false).schedules_pending);
        }
        LastRun::default().store(directory.path()).unwrap();
        assert!(!run(&none, false).schedules_pending);
        assert!(run(&none, true).schedules_pending);
    }
}
