//! The service's behavior version, which the sidecars raise by themselves.

use byzantine_behavior::{LATEST, adopted};
use byzantine_proof::{Change, Configuration, HttpSettings};
use byzantine_status::Status as Report;

use super::{Course, Situation};

impl Situation<'_> {
    /// The version that f+1 sidecars report, or reported last.
    pub(crate) fn behavior(&self) -> Option<u32> {
        let configured = self.pinned.configuration.as_ref();
        let reported = || self.observed.facts().behavior();
        let known = configured.map(|it| it.http().behavior).or_else(reported);
        known.or(self.observed.service.status.as_ref()?.behavior)
    }

    /// Whether the service has yet to adopt the current version.
    pub(crate) fn has_earlier_behavior(&self) -> bool {
        self.behavior().is_some_and(is_earlier)
    }

    /// Whether f+1 sidecars neither have the current version nor prepare to adopt it.
    pub(crate) fn lacks_current_behavior(&self) -> bool {
        let lacks = |it: &Report| is_earlier(it.behavior) && it.behavior_adoption.is_none();
        let facts = self.observed.facts();
        facts.claimed(|it| lacks(it).then_some(())).is_some()
    }

    /// The adoption, while the last steps of a rollout change the sidecar image. The members get it
    /// as a successor that is not approved, and so do not adopt by themselves.
    ///
    /// They would do so as soon as the last sidecar links, before its app has started. If that app
    /// then failed, the earlier image could not open the replica's data any more.
    pub(crate) fn withheld_adoption(&self, course: &Course) -> Option<Configuration> {
        let current = self.pinned.configuration.as_ref()?;
        let ordinal = course.replacing.as_ref()?.ordinal;
        let wanted = self.desired.revision(ordinal)?.1.sidecar_image();
        // The revision that it has, and the one that it comes from or returns to.
        let mut recent = self.revisions.history(ordinal).iter().take(2);
        let is_due = self.has_earlier_behavior()
            && recent.any(|it| it.revision.sidecar_image() != wanted)
            && !self.lacks_current_behavior()
            // The repair for which the rollout waits may need a later version.
            && self.observed.remedy().is_none();
        let http = HttpSettings {
            behavior: LATEST,
            ..current.http().clone()
        };
        is_due.then(|| current.successor(Change::Http(http)).ok())?
    }
}

/// Whether adopting the current version would change this one.
fn is_earlier(version: u32) -> bool {
    adopted(version, Some(LATEST)) != version
}
