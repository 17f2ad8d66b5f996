//! `status.phase`, which summarizes the conditions in one word.

use super::conditions::RELAY_READY;
use super::{Inputs, Reason};
use crate::crd::Status;
use crate::crd::status::Phase;

/// Whether the service is unhealthy or changing, so that its status is likely to change soon.
pub(crate) fn is_unsettled(status: &Status) -> bool {
    let well = status.phase == Some(Phase::Ready) || status.phase == Some(Phase::Paused);
    // No watch reports the changes of the relay's pod.
    let well = well
        && status
            .condition(RELAY_READY)
            .is_none_or(|it| it.status == "True");
    !well || status.ready_replicas < status.replicas || status.successor().is_some()
}

pub(super) fn phase(inputs: &Inputs<'_>, status: &Status) -> Phase {
    let is = |kind: &str, value: &str| {
        let mut conditions = status.conditions.iter();
        conditions.any(|condition| condition.type_ == kind && condition.status == value)
    };
    if inputs.situation.observed.service.spec.paused {
        Phase::Paused
    } else if !inputs.is_member() {
        Phase::Enrolling
    } else if is("Ready", "False") {
        Phase::Unavailable
    } else if status.replacing.is_some() || is_reconfiguring(status) {
        Phase::Updating
    } else if is("Degraded", "True") {
        Phase::Degraded
    } else {
        Phase::Ready
    }
}

fn is_reconfiguring(status: &Status) -> bool {
    let reasons = [Reason::Reconfiguring, Reason::Switching].map(|it| format!("{it:?}"));
    status
        .conditions
        .iter()
        .any(|it| reasons.contains(&it.reason))
}
