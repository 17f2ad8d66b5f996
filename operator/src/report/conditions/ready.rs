//! The condition `Ready`: whether the service answers clients.

use super::members_agree;
use super::quorum_available::{no_reports, voting};
use crate::crd::status::{Member, MemberState};
use crate::observe::facts::count;
use crate::observe::pod::Trouble;
use crate::report::wording::awaiting_keys;
use crate::report::{Inputs, Reason, Verdict, app_failures, losses, members, name_conflicts};

/// Computes the condition.
pub(super) fn ready(inputs: &Inputs<'_>) -> Verdict {
    if !inputs.conflicts.is_empty() {
        if name_conflicts::awaits_collection(inputs) {
            let message = "waiting for the objects of a deleted service of this name to be removed";
            return Verdict::no(Reason::Starting, message);
        }
        return name_conflicts::verdict(inputs.conflicts);
    }
    if let Some(lost) = losses::quorum(inputs.situation) {
        return lost;
    }
    if let Some(outage) = app_failures::outage(inputs) {
        return Verdict::no(Reason::QuorumLost, outage);
    }
    let ready = inputs.situation.ready();
    let (quorum, n) = (inputs.quorum(), inputs.situation.sizes.replicas);
    if inputs.is_member() && voting(inputs) >= quorum && ready >= quorum {
        if inputs.situation.awaits_outcalls() && !was_serving(inputs) {
            let message = "the members have not agreed on spec.outbound yet, so outcalls would \
                           fail. Next: if this persists, see the conditions RelayReady and Progressing";
            return Verdict::no(Reason::Starting, message);
        }
        let unwell = match ready.saturating_sub(inputs.active()) {
            0 => String::new(),
            some => format!(", {some} of them not in step with the others"),
        };
        let left = inputs.faults_left();
        let message =
            format!("{ready} of {n} replicas are serving requests{unwell}; {left} more may fail");
        return Verdict::yes(Reason::Serving, message);
    }
    // Only the sidecars know whether remote members complete the quorum.
    let is_distributed = inputs.situation.observed.service.spec.is_distributed();
    if let Some(unknown) = no_reports(inputs).filter(|_| is_distributed) {
        return unknown;
    }
    let recovery_hint = losses::recovery_hint(inputs.situation).unwrap_or_default();
    if let Some(verdict) = obstacle(inputs).or_else(|| members_agree::obstacle(inputs)) {
        let message = verdict.message + &recovery_hint;
        return Verdict { message, ..verdict };
    }
    if !inputs.is_member() {
        let members = inputs.members.iter();
        let pending = members.filter(|it| it.state == MemberState::Pending);
        let message = awaiting_keys(pending.map(|it| it.ordinal));
        return Verdict::no(Reason::Enrolling, message);
    }
    let state = if ready < quorum {
        format!("{ready} of {n} replicas are ready; {quorum} are needed")
    } else {
        let connected = voting(inputs);
        format!("{connected} of {n} replicas are connected to each other; {quorum} are needed")
    };
    if is_starting(inputs) {
        let cause = members::common_cause(inputs.situation, &troubles(inputs, |_| true));
        let cause = cause.map_or_else(String::new, |it| format!("; {}", it.message));
        return Verdict::no(Reason::Starting, state + &cause);
    }
    let message = format!("{state}. Next: see status.members for the cause{recovery_hint}");
    Verdict::no(Reason::QuorumLost, message)
}

/// Whether the service is starting or switching versions, as opposed to having lost its quorum, and
/// enough replicas are active or starting to form one.
fn is_starting(inputs: &Inputs<'_>) -> bool {
    let members = inputs.members.iter();
    let hopeful = members.filter(|it| it.state == MemberState::Active || inputs.is_starting(it));
    (!was_serving(inputs) || inputs.situation.is_changing_versions())
        && count(hopeful) >= inputs.quorum()
}

fn was_serving(inputs: &Inputs<'_>) -> bool {
    let previous = inputs.previous("Ready");
    previous.is_some_and(|it| Reason::Serving.is(&it.reason) || Reason::QuorumLost.is(&it.reason))
}

/// What keeps replicas from being ready, apart from the steps of a normal start.
fn obstacle(inputs: &Inputs<'_>) -> Option<Verdict> {
    let is_obstacle = |member: &Member| {
        let pod = inputs.situation.pods.get(&member.ordinal);
        let trouble = pod.and_then(|pod| pod.trouble.as_ref());
        !inputs.is_starting(member) || matches!(trouble, Some(Trouble::Replaying { .. }))
    };
    let cause = members::common_cause(inputs.situation, &troubles(inputs, is_obstacle))?;
    Some(app_failures::naming_stopped_write(inputs, cause))
}

fn troubles(inputs: &Inputs<'_>, of: impl Fn(&Member) -> bool) -> Vec<(u32, Trouble)> {
    let trouble = |member: &Member| {
        let pod = inputs.situation.pods.get(&member.ordinal)?;
        let unexplained = inputs
            .is_stuck(member.ordinal, pod)
            .then_some(Trouble::PodNotStarted);
        Some((member.ordinal, pod.trouble.clone().or(unexplained)?))
    };
    let members = inputs.members.iter();
    members.filter(|it| of(it)).filter_map(trouble).collect()
}
