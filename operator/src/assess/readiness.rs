//! Conditions Ready and `QuorumAvailable`.

use super::reconfiguration::is_reconnecting;
use super::{Picture, Reason, Verdict, conflicts, execution, losses, members};
use crate::crd::status::{Member, MemberState};
use crate::facts::count;
use crate::pod::Trouble;

/// Whether clients are answered.
pub(super) fn ready(picture: &Picture<'_>) -> Verdict {
    if !picture.conflicts.is_empty() {
        if conflicts::awaits_collection(picture) {
            let message = "waiting for the objects of a deleted service of this name to be removed";
            return Verdict::no(Reason::Starting, message);
        }
        return conflicts::verdict(picture.conflicts);
    }
    if let Some(lost) = losses::quorum(picture.situation) {
        return lost;
    }
    if let Some(outage) = execution::outage(picture) {
        return Verdict::no(Reason::QuorumLost, outage);
    }
    let ready = picture.situation.ready();
    let (quorum, n) = (picture.quorum(), picture.situation.sizes.replicas);
    if picture.is_member() && voting(picture) >= quorum && ready >= quorum {
        let unwell = match ready.saturating_sub(picture.active()) {
            0 => String::new(),
            some => format!(", {some} of them not in step with the others"),
        };
        let left = picture.faults_left();
        let message =
            format!("{ready} of {n} replicas are serving requests{unwell}; {left} more may fail");
        return Verdict::yes(Reason::Serving, message);
    }
    // Only the sidecars know whether remote members complete the quorum.
    let is_distributed = picture.situation.observed.service.spec.is_distributed();
    if let Some(unknown) = no_reports(picture).filter(|_| is_distributed) {
        return unknown;
    }
    let way_back = losses::way_back(picture.situation).unwrap_or_default();
    if let Some(verdict) = obstacle(picture).or_else(|| super::remote::obstacle(picture)) {
        let message = verdict.message + &way_back;
        return Verdict { message, ..verdict };
    }
    if !picture.is_member() {
        return Verdict::no(Reason::Enrolling, enrolling(picture));
    }
    let state = if ready < quorum {
        format!("{ready} of {n} replicas are ready; {quorum} are needed")
    } else {
        let connected = voting(picture);
        format!("{connected} of {n} replicas are connected to each other; {quorum} are needed")
    };
    if is_starting(picture) {
        let cause = members::common_cause(&troubles(picture, |_| true));
        let cause = cause.map_or_else(String::new, |it| format!("; {}", it.message));
        return Verdict::no(Reason::Starting, state + &cause);
    }
    let message = format!("{state}. Next: see status.members for the cause{way_back}");
    Verdict::no(Reason::QuorumLost, message)
}

/// Whether the replicas that are starting will complete a quorum, and none was lost by accident.
fn is_starting(picture: &Picture<'_>) -> bool {
    let was_serving = picture
        .previous("Ready")
        .is_some_and(|it| Reason::Serving.is(&it.reason) || Reason::QuorumLost.is(&it.reason));
    let members = picture.members.iter();
    let hopeful = members.filter(|it| it.state == MemberState::Active || picture.is_starting(it));
    (!was_serving || picture.situation.is_changing_versions()) && count(hopeful) >= picture.quorum()
}

/// What keeps replicas from being ready, apart from the steps of a normal start.
fn obstacle(picture: &Picture<'_>) -> Option<Verdict> {
    let is_obstacle = |member: &Member| {
        let pod = picture.situation.pods.get(&member.ordinal);
        let trouble = pod.and_then(|pod| pod.trouble.as_ref());
        !picture.is_starting(member) || matches!(trouble, Some(Trouble::Replaying { .. }))
    };
    let cause = members::common_cause(&troubles(picture, is_obstacle))?;
    Some(execution::naming_stopped_write(picture, cause))
}

fn troubles(picture: &Picture<'_>, of: impl Fn(&Member) -> bool) -> Vec<(u32, Trouble)> {
    let trouble = |member: &Member| {
        let pod = picture.situation.pods.get(&member.ordinal)?;
        let unexplained = picture.is_stuck(pod).then_some(Trouble::PodNotStarted);
        Some((member.ordinal, pod.trouble.clone().or(unexplained)?))
    };
    let members = picture.members.iter();
    members.filter(|it| of(it)).filter_map(trouble).collect()
}

fn enrolling(picture: &Picture<'_>) -> String {
    let pending = picture.members.iter();
    let missing: Vec<String> = pending
        .filter(|member| member.state == MemberState::Pending)
        .map(|member| member.ordinal.to_string())
        .collect();
    format!(
        "waiting for the keys of replicas {}. Next: if this persists, see status.members",
        missing.join(", ")
    )
}

/// Replicas that f+1 others reach. Around a reconfiguration, ready ones count too.
pub(super) fn voting(picture: &Picture<'_>) -> u32 {
    let facts = picture.situation.observed.facts();
    let all = 0..picture.situation.sizes.replicas;
    let (pods, reconnecting) = (&picture.situation.pods, is_reconnecting(picture));
    let is_excused = |ordinal: &u32| {
        let is_ready = pods.get(ordinal).is_some_and(|it| it.ready);
        reconnecting && (is_ready || picture.situation.is_remote(*ordinal))
            || members::is_presumed_well(picture.situation, *ordinal)
    };
    count(all.filter(|ordinal| facts.participates(*ordinal) || is_excused(ordinal)))
}

/// A mesh or a network policy may keep the operator from sidecars that serve normally.
pub(super) fn no_reports(picture: &Picture<'_>) -> Option<Verdict> {
    let situation = picture.situation;
    let is_ready = situation.pods.values().any(|pod| pod.ready);
    let message = format!(
        "no sidecar answers the operator, so only the pods' readiness is known and rollouts wait. \
         Next: allow the operator to reach the pods on port {}, in network policies and in a \
         service mesh",
        crate::names::ADMIN_PORT
    );
    (picture.is_member() && is_ready && situation.observed.reports.is_empty())
        .then(|| Verdict::unknown(Reason::NoReports, message))
}

/// Whether requests can be ordered, and whether another fault would stop that.
pub(super) fn quorum(picture: &Picture<'_>) -> Verdict {
    let (voting, quorum, n) = (
        voting(picture),
        picture.quorum(),
        picture.situation.sizes.replicas,
    );
    let f = picture.situation.sizes.faults;
    if let Some(lost) = losses::quorum(picture.situation) {
        return Verdict::no(Reason::TooFewReplicas, lost.message);
    }
    if let Some(unknown) = no_reports(picture) {
        return unknown;
    }
    if let Some(outage) = execution::outage(picture) {
        return Verdict::no(Reason::TooFewReplicas, outage);
    }
    // A sidecar without a working app has links, but cannot certify a response.
    let pods = picture.situation.pods.range(..n);
    let voting = voting.min(n - count(pods.filter(|(_, pod)| !pod.ready)));
    if !picture.is_member() || voting < quorum {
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
    if picture.unwell() >= f {
        let message = format!(
            "requests are being ordered, but {} of {n} replicas are unhealthy and faultTolerance \
             is {f}: one more fault can stop the service. Next: check status.members and restore \
             the unhealthy \
             replicas",
            picture.unwell()
        );
        return Verdict::yes(Reason::BudgetSpent, message);
    }
    Verdict::yes(
        Reason::QuorumHealthy,
        format!("{voting} of {n} replicas are participating in consensus"),
    )
}
