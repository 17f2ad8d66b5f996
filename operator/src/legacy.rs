//! The public paths of earlier releases. The library itself uses none of them.
//!
//! The exception is `report`, which was the sidecars' status and is now a stage. That module has to
//! re-export the released types itself.

pub use crate::apply::refusals;
pub use crate::observe::{facts, membership, observed, pod, record, revisions, sidecars, sizes};
pub use crate::runtime::{environment, health, metrics, program, upgrade_queue as fleet};
pub use crate::shared::{digest, names, object, settings};

/// The report stage, and the validation of the spec.
pub mod assess {
    use crate::crd::Status;
    use crate::situation::{Claims, Course, Situation};

    pub use crate::crd::reason::{
        BehaviorReason, IsolationReason, OutboundReason, PruningReason, Reason, TicketReason,
    };
    pub use crate::plan::validation::problems;
    pub use crate::report::conditions::reconciling::is_first_start;
    pub use crate::report::events::{notes, shortened};
    pub use crate::report::invalid_spec::refused;
    pub use crate::report::phase::is_unsettled;
    pub use crate::report::refused_writes::after;

    /// Returns the status of a service.
    pub fn status(
        situation: &Situation<'_>,
        claims: &Claims,
        course: &Course,
        conflicts: &[String],
    ) -> Status {
        crate::plan::status(situation, claims, course, conflicts)
    }
}

/// Reads from and writes to the API server.
pub mod cluster {
    pub use crate::apply::cluster::Service;
    pub use crate::observe::cluster::{Cluster, Listings};
}

/// The controller.
pub mod controller {
    pub use crate::apply::events::Events;
    pub use crate::runtime::controller::{Context, Memories, Memory, run, track_readiness};
}

/// The apply stage.
pub mod reconcile {
    pub use crate::apply::Target;
    pub use crate::runtime::controller::carry_out;
}
