//! Conditions Ready and `QuorumAvailable`.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;

use super::reconfiguration::is_reconnecting;
use super::wording::awaiting_keys;
use super::{Assessment, Reason, Verdict, conflicts, execution, losses, members};
use crate::crd::status::{Member, MemberState};
use crate::facts::count;
use crate::pod::Trouble;

/// Seconds for which an overloaded node, or a throttled operator, may explain missing reports.
const SILENCE: i64 = 30;

/// How the message of `NoReports` begins after that time.
const LASTING: &str = "still ";

/// Whether reports are missing, but not yet for long enough to alarm anybody.
pub(super) fn is_brief_silence(condition: &Condition) -> bool {
    Reason::NoReports.is(&condition.reason) && !condition.message.starts_with(LASTING)
}

/// Whether clients are answered.
pub(super) fn ready(assessment: &Assessment<'_>) -> Verdict {
    if !assessment.conflicts.is_empty() {
        if conflicts::awaits_collection(assessment) {
            let message = "waiting for the objects of a deleted service of this name to be removed";
            return Verdict::no(Reason::Starting, message);
        }
        return conflicts::verdict(assessment.conflicts);
    }
    if let Some(lost) = losses::quorum(assessment.situation) {
        return lost;
    }
    if let Some(outage) = execution::outage(assessment) {
        return Verdict::no(Reason::QuorumLost, outage);
    }
    let ready = assessment.situation.ready();
    let (quorum, n) = (assessment.quorum(), assessment.situation.sizes.replicas);
    if assessment.is_member() && voting(assessment) >= quorum && ready >= quorum {
        if assessment.situation.awaits_outcalls() && !was_serving(assessment) {
            let message = "the members have not agreed on spec.outbound yet, so outcalls would \
                           fail. Next: if this persists, see the Progressing condition";
            return Verdict::no(Reason::Starting, message);
        }
        let unwell = match ready.saturating_sub(assessment.active()) {
            0 => String::new(),
            some => format!(", {some} of them not in step with the others"),
        };
        let left = assessment.faults_left();
        let message =
            format!("{ready} of {n} replicas are serving requests{unwell}; {left} more may fail");
        return Verdict::yes(Reason::Serving, message);
    }
    // Only the sidecars know whether remote members complete the quorum.
    let is_distributed = assessment.situation.observed.service.spec.is_distributed();
    if let Some(unknown) = no_reports(assessment).filter(|_| is_distributed) {
        return unknown;
    }
    let recovery_hint = losses::recovery_hint(assessment.situation).unwrap_or_default();
    if let Some(verdict) = obstacle(assessment).or_else(|| super::remote::obstacle(assessment)) {
        let message = verdict.message + &recovery_hint;
        return Verdict { message, ..verdict };
    }
    if !assessment.is_member() {
        let members = assessment.members.iter();
        let pending = members.filter(|it| it.state == MemberState::Pending);
        let message = awaiting_keys(pending.map(|it| it.ordinal));
        return Verdict::no(Reason::Enrolling, message);
    }
    let state = if ready < quorum {
        format!("{ready} of {n} replicas are ready; {quorum} are needed")
    } else {
        let connected = voting(assessment);
        format!("{connected} of {n} replicas are connected to each other; {quorum} are needed")
    };
    if is_starting(assessment) {
        let cause = members::common_cause(assessment.situation, &troubles(assessment, |_| true));
        let cause = cause.map_or_else(String::new, |it| format!("; {}", it.message));
        return Verdict::no(Reason::Starting, state + &cause);
    }
    let message = format!("{state}. Next: see status.members for the cause{recovery_hint}");
    Verdict::no(Reason::QuorumLost, message)
}

/// Whether the replicas that are starting will complete a quorum, and none was lost by accident.
fn is_starting(assessment: &Assessment<'_>) -> bool {
    let members = assessment.members.iter();
    let hopeful =
        members.filter(|it| it.state == MemberState::Active || assessment.is_starting(it));
    (!was_serving(assessment) || assessment.situation.is_changing_versions())
        && count(hopeful) >= assessment.quorum()
}

fn was_serving(assessment: &Assessment<'_>) -> bool {
    let previous = assessment.previous("Ready");
    previous.is_some_and(|it| Reason::Serving.is(&it.reason) || Reason::QuorumLost.is(&it.reason))
}

/// What keeps replicas from being ready, apart from the steps of a normal start.
fn obstacle(assessment: &Assessment<'_>) -> Option<Verdict> {
    let is_obstacle = |member: &Member| {
        let pod = assessment.situation.pods.get(&member.ordinal);
        let trouble = pod.and_then(|pod| pod.trouble.as_ref());
        !assessment.is_starting(member) || matches!(trouble, Some(Trouble::Replaying { .. }))
    };
    let cause = members::common_cause(assessment.situation, &troubles(assessment, is_obstacle))?;
    Some(execution::naming_stopped_write(assessment, cause))
}

fn troubles(assessment: &Assessment<'_>, of: impl Fn(&Member) -> bool) -> Vec<(u32, Trouble)> {
    let trouble = |member: &Member| {
        let pod = assessment.situation.pods.get(&member.ordinal)?;
        let unexplained = assessment
            .is_stuck(member.ordinal, pod)
            .then_some(Trouble::PodNotStarted);
        Some((member.ordinal, pod.trouble.clone().or(unexplained)?))
    };
    let members = assessment.members.iter();
    members.filter(|it| of(it)).filter_map(trouble).collect()
}

/// Replicas that f+1 others reach. Around a reconfiguration, ready ones count too.
pub(super) fn voting(assessment: &Assessment<'_>) -> u32 {
    let facts = assessment.situation.observed.facts();
    let all = 0..assessment.situation.sizes.replicas;
    let (pods, reconnecting) = (&assessment.situation.pods, is_reconnecting(assessment));
    let is_excused = |ordinal: &u32| {
        let is_ready = pods.get(ordinal).is_some_and(|it| it.ready);
        reconnecting && (is_ready || assessment.situation.is_remote(*ordinal))
            || members::is_presumed_well(assessment.situation, *ordinal)
    };
    count(all.filter(|ordinal| facts.participates(*ordinal) || is_excused(ordinal)))
}

/// A mesh or a network policy may keep the operator from sidecars that serve normally.
pub(super) fn no_reports(assessment: &Assessment<'_>) -> Option<Verdict> {
    let situation = assessment.situation;
    let is_ready = situation.pods.values().any(|pod| pod.ready);
    let lasts = assessment.duration_of("QuorumAvailable", "Unknown") >= SILENCE;
    let lasting = if lasts { LASTING } else { "" };
    let message = format!(
        "{lasting}no sidecar answers the operator, so only the pods' readiness is known and rollouts wait. \
         Next: allow the operator to reach the pods on port {}, in network policies and in a \
         service mesh",
        crate::names::ADMIN_PORT
    );
    (assessment.is_member() && is_ready && situation.observed.reports.is_empty())
        .then(|| Verdict::unknown(Reason::NoReports, message))
}

/// Whether requests can be ordered, and whether another fault would stop that.
pub(super) fn quorum(assessment: &Assessment<'_>) -> Verdict {
    let (voting, quorum, n) = (
        voting(assessment),
        assessment.quorum(),
        assessment.situation.sizes.replicas,
    );
    let f = assessment.situation.sizes.faults;
    if let Some(lost) = losses::quorum(assessment.situation) {
        return Verdict::no(Reason::TooFewReplicas, lost.message);
    }
    if let Some(unknown) = no_reports(assessment) {
        return unknown;
    }
    if let Some(outage) = execution::outage(assessment) {
        return Verdict::no(Reason::TooFewReplicas, outage);
    }
    // A sidecar without a working app has links, but cannot certify a response.
    let pods = assessment.situation.pods.range(..n);
    let voting = voting.min(n - count(pods.filter(|(_, pod)| !pod.ready)));
    if !assessment.is_member() || voting < quorum {
        let message = format!(
            "{voting} of {n} replicas are participating in consensus; {quorum} are needed. Next: \
             check status.members and restore the unhealthy replicas"
        );
        return Verdict::no(Reason::TooFewReplicas, message);
    }
    if n == 1 {
        let message = "the only replica is serving; as a single provider, it tolerates no fault";
        return Verdict::yes(Reason::QuorumHealthy, message);
    }
    if assessment.unwell() >= f {
        let message = format!(
            "requests are being ordered, but {} of {n} replicas are unhealthy and faultTolerance \
             is {f}: one more fault can stop the service. Next: check status.members and restore \
             the unhealthy \
             replicas",
            assessment.unwell()
        );
        return Verdict::yes(Reason::BudgetSpent, message);
    }
    Verdict::yes(
        Reason::QuorumHealthy,
        format!("{voting} of {n} replicas are participating in consensus"),
    )
}
