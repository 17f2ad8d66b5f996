//! Whether a `Durable` app can continue from a survivor's data, as far as the sidecar knows.

use std::path::{Path, PathBuf};

use byzantine_consensus::{Carried, Record};
use byzantine_proof::ReplicaId;

use super::report::Remains;
use super::{Plan, Result, snapshots};
use crate::storage::versions::{
    self, DIVERGED, FAILED_WRITES, LAST_FAILED, REPLAY_MISMATCH, RESTORING,
};

/// What a plan says unless its platform keeps the data.
pub(super) const SET_ASIDE: &str = "The data of the Durable apps is NOT used: it is set aside, and \
    every app is rebuilt. That is not rehearsed. If the app's code or settings have changed, the \
    replay may differ, and no replica is ready until you put a copy of that data in place.";

/// The app versions against whose data nothing is recorded.
pub(super) fn sound_versions(data: &Path) -> Result<Vec<String>> {
    let mut labels = snapshots::labels(data)?;
    labels.retain(|label| {
        let version = versions::directory(data, label);
        let mut marks = [DIVERGED, RESTORING, REPLAY_MISMATCH].into_iter();
        !marks.any(|it| version.join(it).exists())
    });
    Ok(labels)
}

impl Plan {
    /// The highest ordinal that the data of a survivor's `Durable` app may report, if members are to
    /// continue from it. Absent if that data has diverged, or is of no survivor.
    pub fn last_usable_call(&self, replica: ReplicaId) -> Option<u64> {
        self.usable_calls.get(&replica).copied()
    }

    /// The files in a data directory that belong with the data of its `Durable` app.
    pub fn app_records(&self) -> impl Iterator<Item = PathBuf> {
        let version = versions::directory(Path::new(""), self.chain.current().app());
        [LAST_FAILED, FAILED_WRITES]
            .into_iter()
            .map(move |it| version.join(it))
    }

    /// The same plan on a platform that keeps the data of `Durable` apps as `text` says.
    #[must_use]
    pub fn with_app_data(mut self, text: String, risk: Option<String>) -> Self {
        self.app_data = Some(text);
        self.risks.extend(risk);
        self
    }
}

/// The data may have the first call that is ordered again, because an app repeats its last response.
/// It repeats no earlier one, so those would be lost.
pub(super) fn last_usable_call(
    remains: &Remains,
    label: &str,
    (certified, carried): (u64, &Carried),
) -> Option<u64> {
    let has_requests = |it: &&Record| matches!(it, Record::Batch(_, all) if !all.is_empty());
    let first = carried.records.iter().find(has_requests);
    let is_carried = remains.remembers_votes && first.is_some_and(|it| remains.window.contains(it));
    let is_sound = remains.sound_versions.iter().any(|it| it == label);
    is_sound.then(|| certified.saturating_add(is_carried.into()))
}
