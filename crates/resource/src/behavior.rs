//! The behavior version with which the operator creates a service.

use byzantine_behavior::{COMMON, Feature, LATEST, of_release};

use crate::problem::Problem;
use crate::spec::Spec;

impl Spec {
    /// The latest version that the sidecars are known to have. `default` is the operator's image.
    #[doc(hidden)]
    pub fn known_behavior(&self, default: Option<&str>) -> Option<u32> {
        let Some(image) = self.sidecar.image.as_deref() else {
            return Some(LATEST);
        };
        let name = image.split('@').next()?.rsplit('/').next()?;
        let released = name.strip_prefix("sidecar:").and_then(of_release);
        // The operators of other clusters may know other images, and all must decide alike.
        let known = released.or((Some(image) == default).then_some(LATEST));
        known.filter(|_| self.members.is_empty())
    }

    /// The version of a new service. A sidecar refuses one that it does not have.
    #[doc(hidden)]
    pub fn first_behavior(&self, default: Option<&str>) -> u32 {
        let chosen = self.http.behavior.or(self.known_behavior(default));
        chosen.unwrap_or(COMMON)
    }

    /// A warning if a service with this spec has a version that can lose writes, and nobody chose it.
    #[doc(hidden)]
    pub fn behavior_warning(&self, version: u32) -> Option<Problem> {
        let image = self.sidecar.image.as_ref()?;
        let why = format!(
            "with a sidecar image that the operator does not recognize, a new service gets behavior \
             version {COMMON}, which can lose writes when a Directory app fails to stop"
        );
        let next_step = format!(
            "set spec.http.behavior to {LATEST} if the image is of this release, or else to the \
             version of its release; an existing service then adopts the HTTP rules, but keeps its \
             handling of failed stops"
        );
        let is_fallback = self.http.behavior.is_none() && !Feature::CleanStops.is_in(version);
        is_fallback.then(|| Problem::new("spec.sidecar.image", image, why, next_step))
    }
}
