//! Remembers what failed on this replica during a pause.
//!
//! The failure itself ends the pause, and with it the phase `Failed`. An orchestrator may look only
//! after that, or after a restart of the sidecar.

use std::path::{Path, PathBuf};

use byzantine_proof::{Chain, Configuration};

/// In the data directory: the number of the paused configuration, a space, and the cause.
const FILE: &str = "failed-in-pause";

/// The latest failure in a pause.
pub(super) struct FailureRecord {
    path: PathBuf,
    last: Option<(u64, String)>,
}

impl FailureRecord {
    /// An unreadable record counts as none, since it decides nothing.
    pub(super) fn open(data: &Path) -> Self {
        let path = data.join(FILE);
        let text = std::fs::read_to_string(&path).unwrap_or_default();
        let fields = text.split_once(' ');
        let last = fields.and_then(|(number, cause)| Some((number.parse().ok()?, cause.into())));
        Self { path, last }
    }

    pub(super) fn note(&mut self, paused: &Configuration, cause: &str) {
        let number = paused.number();
        if self.cause_in(paused) == Some(cause) {
            return;
        }
        let text = format!("{number} {cause}");
        if let Err(error) = byzantine_files::write_atomically(&self.path, text.as_bytes()) {
            tracing::warn!(%error, "cannot record why the switch failed, so a restart forgets it");
        }
        self.last = Some((number, cause.to_owned()));
    }

    /// The new version's label and the cause, if the latest pause had a failure and was aborted.
    pub(super) fn of_abort<'a>(&'a self, chain: &'a Chain) -> Option<(&'a str, &'a str)> {
        let mut newest_first = chain.configurations().rev();
        let (paused, switch) = newest_first.find_map(|it| Some((it, it.switch()?)))?;
        let current = chain.current();
        let was_aborted = current.switch().is_none() && current.app() != switch.version;
        let cause = self.cause_in(paused).filter(|_| was_aborted)?;
        Some((switch.version.as_str(), cause))
    }

    fn cause_in(&self, paused: &Configuration) -> Option<&str> {
        let (number, cause) = self.last.as_ref()?;
        (*number == paused.number()).then_some(cause.as_str())
    }
}
