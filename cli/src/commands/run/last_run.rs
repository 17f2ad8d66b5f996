//! The file in which the settings and the archive of a run outlast it.

use std::path::{Path, PathBuf};

use byzantine_resource::{Additions, ByzantineService, History};
use serde::{Deserialize, Serialize};

use super::options::ServiceOptions;
use crate::error::CliError;
use crate::files::paths::LAST_RUN_FILE;
use crate::{files, output};

/// What the last run used.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct LastRun {
    pub(super) additions: Additions,
    archive: Option<PathBuf>,
    /// Whether the schedules in `additions` have yet to be put into effect.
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
        let is_bounded = service.view().storage.ledger.history == History::Bounded;
        if self.additions.history == History::Bounded && options.history.is_none() && !is_bounded {
            let next = if self.additions.archive.is_some() {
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
        additions: &Additions,
        archive: Option<&Path>,
        no_schedules: bool,
    ) -> Result<(), CliError> {
        // They are for the operator, and a command may hold personal data.
        let mut additions = additions.clone();
        (additions.exec, additions.purge) = (None, None);
        let before = Self::read(directory, false)?;
        let schedules_pending = no_schedules
            || before.schedules_pending
            || before.additions.schedules != additions.schedules;
        let is_empty = additions.is_empty() && archive.is_none() && !schedules_pending;
        if is_empty && !directory.join(LAST_RUN_FILE).exists() {
            return Ok(());
        }
        let last = Self {
            additions,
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
    use byzantine_resource::Schedule;

    use super::*;

    /// The earlier run may have ordered its schedule just before it was killed.
    #[test]
    fn a_change_of_schedules_is_pending_until_a_run_has_completed_it() {
        let directory = tempfile::tempdir().unwrap();
        let run = |additions: &Additions, no_schedules| {
            LastRun::write(directory.path(), additions, None, no_schedules).unwrap();
            LastRun::read(directory.path(), false).unwrap()
        };
        let (none, mut one) = (Additions::default(), Additions::default());
        one.schedules.push(Schedule::new("a", "0 3 * * *", "/a"));
        assert!(!run(&none, false).schedules_pending);
        for additions in [&one, &one, &none, &none] {
            assert!(run(additions, false).schedules_pending);
        }
        LastRun::default().store(directory.path()).unwrap();
        assert!(!run(&none, false).schedules_pending);
        assert!(run(&none, true).schedules_pending);
    }
}
