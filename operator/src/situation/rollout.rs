//! Replica states that hold up a rollout: a repair in progress, or a new app version that diverges.

use super::Situation;
use crate::observe::pod::{PodView, Trouble, is_automatic};

/// Seconds that a repair may take beyond `rollout.timeout`. It may wait two minutes for its restart point.
const REPAIR: i64 = 300;

impl Situation<'_> {
    /// Whether the other replicas are repairing a pod's replica, and have not taken too long.
    pub(crate) fn awaits_repair(&self, ordinal: u32, pod: &PodView) -> bool {
        let unready = pod
            .timeline
            .changed
            .map(|it| self.observed.now.saturating_sub(it));
        matches!(pod.trouble, Some(Trouble::ReplayMismatch { .. }))
            && self.observed.remedy_for(ordinal).is_some_and(is_automatic)
            && unready.is_none_or(|it| it < self.timeout().saturating_add(REPAIR))
    }

    /// Finds a diverged replica that already runs the app version being rolled out. One more such
    /// replica could leave responses without a quorum. A response that differs on all replicas
    /// makes none diverged, and so stops no rollout.
    pub(crate) fn outvoted(&self) -> Option<u32> {
        let has_wanted_app = |ordinal: u32| {
            let (_, desired) = self.desired.revision(ordinal)?;
            Some(self.revisions.assigned(ordinal)?.revision.app == desired.app)
        };
        let is_rolling = (0..self.replicas()).any(|it| has_wanted_app(it) == Some(false));
        let mut diverged = self.observed.facts().diverged().into_iter();
        diverged.find(|it| is_rolling && has_wanted_app(*it) == Some(true))
    }
}
