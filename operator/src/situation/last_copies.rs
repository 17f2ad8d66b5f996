//! Finds the pods that must not restart because they have the last copies of a `Memory` app's
//! state.
//!
//! That is so while any replica's replay differs, because the replay after their own restart would
//! probably differ too. One report is enough: a faulty replica can hold up a rollout anyway, by not
//! becoming ready.

use byzantine_resource::StateType;

use super::Situation;
use crate::observe::pod::Trouble;

impl Situation<'_> {
    /// The replicas whose pods must stay. A switch has its own rules: a new version's replay says
    /// nothing about the one that serves.
    pub(crate) fn last_copies(&self) -> Vec<u32> {
        let reports = &self.observed.reports;
        let differs = |it: &u32| reports.get(it).is_some_and(|it| it.app.replay_mismatch);
        if self.desired.settings.old.state.kind != StateType::Memory
            || !reports.keys().any(differs)
            || self.is_changing_versions()
        {
            return Vec::new();
        }
        // An app can have the state although its pod is not ready.
        let copies = self.pods.iter().filter(|(ordinal, pod)| {
            let is_rebuilt = matches!(pod.trouble, Some(Trouble::Replaying { .. }));
            (pod.ready || pod.running) && !pod.going && !is_rebuilt && !differs(ordinal)
        });
        copies.map(|(ordinal, _)| *ordinal).collect()
    }

    pub(crate) fn is_last_copy(&self, ordinal: u32) -> bool {
        self.last_copies().contains(&ordinal)
    }
}
