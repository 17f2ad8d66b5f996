//! What the observed objects imply: desired revisions, the state of volumes, and which replica to
//! replace next. Both the plan and the status are derived from it.

mod claims;
mod desired;
mod replacement;

use crate::membership::Pinned;
use crate::observed::Observed;
use crate::pod::PodView;
use crate::render::Subject;
use crate::revisions::Revisions;

pub use claims::{ClaimTrouble, Claims};
pub use desired::{Desired, HeldBack};
pub(crate) use replacement::course;
pub use replacement::{Course, Step};

/// What the plan and the status are both made from.
pub struct Situation<'a> {
    /// What was observed.
    pub observed: &'a Observed,
    /// The revisions that replicas have.
    pub revisions: Revisions,
    /// What they should run.
    pub desired: Desired,
    /// Their pods.
    pub pods: std::collections::BTreeMap<u32, PodView>,
    /// Whose keys are pinned.
    pub pinned: Pinned,
}

impl<'a> Situation<'a> {
    /// Reads what was observed.
    pub fn new(observed: &'a Observed) -> Self {
        let revisions = Revisions::of(observed);
        let desired = Desired::new(observed, &revisions);
        Self {
            observed,
            revisions,
            desired,
            pods: observed.pods(),
            pinned: Pinned::of(observed),
        }
    }

    /// The service, for rendering.
    pub fn subject(&self) -> Subject<'a> {
        Subject {
            service: &self.observed.service,
            settings: &self.observed.settings,
        }
    }

    /// n.
    pub fn replicas(&self) -> u32 {
        self.observed.service.spec.replica_count()
    }
}
