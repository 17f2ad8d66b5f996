//! The behavior version with which the operator creates a service.

use byzantine_behavior::{COMMON, Feature, LATEST, adopted, of_release};

use crate::problem::Problem;
use crate::spec::Spec;

impl Spec {
    /// The latest version that the sidecars are known to have. `default` is the operator's image.
    #[doc(hidden)]
    pub fn known_behavior(&self, default: Option<&str>) -> Option<u32> {
        let Some(image) = self.sidecar.image.as_deref() else {
            return Some(LATEST);
        };
        // The operators of other clusters may know other images, and all must decide alike.
        let known = released(image).or((Some(image) == default).then_some(LATEST));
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
            "spec.sidecar.image without spec.http.behavior can leave a service at behavior version \
             {version}, which can lose writes when a Directory app fails to stop"
        );
        let place = if self.members.is_empty() {
            ""
        } else {
            " in every cluster"
        };
        let next_step = format!(
            "set spec.http.behavior{place} to {LATEST} if the image is of this release, or else to \
             the version of its release. An existing service keeps its handling of failed stops \
             even then; see FallbackBehavior in docs/runbook.md"
        );
        let is_fallback = self.http.behavior.is_none() && !Feature::CleanStops.is_in(version);
        is_fallback.then(|| Problem::new("spec.sidecar.image", image, why, next_step))
    }

    /// A warning if the sidecars would refuse the version that the spec names.
    pub(crate) fn unsupported_behavior(&self) -> Option<Problem> {
        let (has, wanted) = (released(self.sidecar.image.as_ref()?)?, self.http.behavior?);
        let why = format!("the release in spec.sidecar.image has only the versions up to {has}");
        let next_step = format!("upgrade that image first, or set spec.http.behavior to {has}");
        let problem = Problem::new("spec.http.behavior", wanted.to_string(), why, next_step);
        (adopted(has, Some(wanted)) != has).then_some(problem)
    }
}

/// The latest version of the release that an image's name and tag identify.
fn released(image: &str) -> Option<u32> {
    let name = image.split('@').next()?.rsplit('/').next()?;
    name.strip_prefix("sidecar:").and_then(of_release)
}
