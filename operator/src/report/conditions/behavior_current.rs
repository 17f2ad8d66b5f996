//! The condition `BehaviorCurrent`: what keeps a service from the current behavior version.

use byzantine_behavior::LATEST;

use crate::crd::reason::CurrentReason;
use crate::observe::pod::UPGRADE_SIDECAR;
use crate::report::{Inputs, Verdict};

/// The condition, while the service has an earlier version.
pub(in crate::report) fn current(inputs: &Inputs<'_>) -> Option<Verdict<CurrentReason>> {
    let (situation, facts) = (inputs.situation, inputs.situation.observed.facts());
    let version = situation
        .behavior()
        .filter(|_| situation.has_earlier_behavior())?;
    let has_new_image = |ordinal| {
        let assigned = situation.revisions.assigned(ordinal).map(|it| &it.revision);
        let both = assigned.zip(situation.desired.revision(ordinal));
        both.is_some_and(|(has, (_, wanted))| has.sidecar_image() != wanted.sidecar_image())
    };
    let has_default_image = situation.observed.service.spec.sidecar.image.is_none();
    let is_upgrading = situation.local().any(has_new_image)
        || has_default_image && situation.upgrade.stage.is_waiting()
        || situation.withheld_adoption(inputs.course).is_some();
    let pending = |cause: &str, step: &str| {
        (
            CurrentReason::AdoptionPending,
            format!("{cause}. Next: {step}"),
        )
    };
    let (reason, why) = if is_upgrading {
        pending(
            "the sidecar image is being replaced",
            "wait for the rollout; see the Progressing condition",
        )
    } else if facts.has_old_sidecars() == Some(true) {
        let why = "its sidecars are older than 0.4.0. Next: see the SidecarsCurrent condition";
        (CurrentReason::VersionUnsupported, why.to_owned())
    } else if situation.lacks_current_behavior() {
        let why = format!("its sidecars lack version {LATEST}. Next: {UPGRADE_SIDECAR}");
        (CurrentReason::VersionUnsupported, why)
    } else if let Some(delay) = facts.adoption_delay() {
        pending(&delay.cause, &delay.next_step)
    } else {
        pending(
            "fewer than f+1 sidecars report on an adoption",
            "if this persists, see status.members",
        )
    };
    let message = format!("the service has behavior version {version}; {why}");
    Some(Verdict::no(reason, message))
}
