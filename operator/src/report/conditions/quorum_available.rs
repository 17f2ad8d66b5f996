//! The condition `QuorumAvailable`: whether enough replicas take part to order requests.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;

use crate::observe::facts::count;
use crate::report::reconfiguration::is_reconnecting;
use crate::report::{Inputs, Reason, Verdict, app_failures, losses, members};
use crate::shared::names;

/// Seconds for which an overloaded node, or a throttled operator, may explain missing reports.
const SILENCE: i64 = 30;

/// The prefix of the `NoReports` message once reports have been missing for `SILENCE` seconds.
const LASTING: &str = "still ";

/// Whether requests can be ordered, and whether another fault would stop that.
pub(in crate::report) fn quorum(inputs: &Inputs<'_>) -> Verdict {
    let (voting, quorum, n) = (
        voting(inputs),
        inputs.quorum(),
        inputs.situation.sizes.replicas,
    );
    let f = inputs.situation.sizes.faults;
    if let Some(lost) = losses::quorum(inputs.situation) {
        return Verdict::no(Reason::TooFewReplicas, lost.message);
    }
    if let Some(unknown) = no_reports(inputs) {
        return unknown;
    }
    if let Some(outage) = app_failures::outage(inputs) {
        return Verdict::no(Reason::TooFewReplicas, outage);
    }
    // A sidecar without a working app has links, but cannot certify a response.
    let pods = inputs.situation.pods.range(..n);
    let voting = voting.min(n - count(pods.filter(|(_, pod)| !pod.ready)));
    if !inputs.is_member() || voting < quorum {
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
    if inputs.unwell() >= f {
        let message = format!(
            "requests are being ordered, but {} of {n} replicas are unhealthy and faultTolerance \
             is {f}: one more fault can stop the service. Next: check status.members and restore \
             the unhealthy \
             replicas",
            inputs.unwell()
        );
        return Verdict::yes(Reason::BudgetSpent, message);
    }
    Verdict::yes(
        Reason::QuorumHealthy,
        format!("{voting} of {n} replicas are participating in consensus"),
    )
}

/// The number of replicas that f+1 others are connected to. While replicas reconnect after a
/// reconfiguration, ready ones count too.
pub(super) fn voting(inputs: &Inputs<'_>) -> u32 {
    let facts = inputs.situation.observed.facts();
    let all = 0..inputs.situation.sizes.replicas;
    let (pods, reconnecting) = (&inputs.situation.pods, is_reconnecting(inputs));
    let is_excused = |ordinal: &u32| {
        let is_ready = pods.get(ordinal).is_some_and(|it| it.ready);
        reconnecting && (is_ready || inputs.situation.is_remote(*ordinal))
            || members::is_presumed_well(inputs.situation, *ordinal)
    };
    count(all.filter(|ordinal| facts.participates(*ordinal) || is_excused(ordinal)))
}

/// Reports that pods are ready but no sidecar answers the operator. A service mesh or a network
/// policy can cause that while the service works normally.
pub(super) fn no_reports(inputs: &Inputs<'_>) -> Option<Verdict> {
    let situation = inputs.situation;
    let is_ready = situation.pods.values().any(|pod| pod.ready);
    let lasts = inputs.duration_of("QuorumAvailable", "Unknown") >= SILENCE;
    let lasting = if lasts { LASTING } else { "" };
    let message = format!(
        "{lasting}no sidecar answers the operator, so only the pods' readiness is known and rollouts wait. \
         Next: allow the operator to reach the pods on port {}, in network policies and in a \
         service mesh",
        names::ADMIN_PORT
    );
    (inputs.is_member() && is_ready && situation.observed.reports.is_empty())
        .then(|| Verdict::unknown(Reason::NoReports, message))
}

/// Whether the condition says that reports are missing, but not yet for long enough to warn about
/// it.
pub(in crate::report) fn is_brief_silence(condition: &Condition) -> bool {
    Reason::NoReports.is(&condition.reason) && !condition.message.starts_with(LASTING)
}
