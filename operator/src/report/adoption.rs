//! What the status says while a Deployment is being adopted or released.

use super::conditions::{Conditions, RECONCILING, STALLED};
use super::{Reason, Verdict};
use crate::crd::Status;
use crate::crd::adoption::AdoptionStage;
use crate::crd::status::Phase;
use crate::observe::observed::Observed;

/// What an adoption or a release is doing, or why it is stalled.
pub(crate) enum Activity {
    Working(String),
    Stalled(Reason, String),
}

/// The status of a service that does not serve because its Deployment is being adopted, or is being
/// or has been released.
pub(crate) fn in_transit(
    observed: &Observed,
    mut status: Status,
    stage: AdoptionStage,
    activity: Activity,
) -> Status {
    let reason = match stage {
        AdoptionStage::Released => Reason::Released,
        _ if stage > AdoptionStage::Adopted => Reason::Releasing,
        _ => Reason::Adopting,
    };
    let old = observed.status();
    let mut conditions = Conditions::new(observed, &old);
    let (kind, verdict) = match activity {
        Activity::Working(message) if reason == Reason::Released => {
            (None, Verdict::no(reason, message))
        }
        Activity::Working(message) => (Some(RECONCILING), Verdict::yes(reason, message)),
        Activity::Stalled(reason, message) => (Some(STALLED), Verdict::no(reason, message)),
    };
    conditions.set("Ready", &Verdict::no(verdict.reason, &verdict.message));
    conditions.set("Progressing", &verdict);
    if let Some(kind) = kind {
        conditions.set(kind, &Verdict::yes(verdict.reason, &verdict.message));
    }
    status.conditions = conditions.done();
    // Drop the other conditions, which describe replicas that serve.
    let current = [Some("Ready"), Some("Progressing"), kind];
    status
        .conditions
        .retain(|it| current.contains(&Some(&it.type_)));
    if stage > AdoptionStage::Pausing {
        (status.ready_replicas, status.primary) = (0, None);
    }
    status.observed_generation = observed.service.metadata.generation;
    status.phase = Some(Phase::Unavailable);
    status.change = format!("{stage:?}");
    status.adoption = Some(stage);
    status
}
