//! The condition `GatewayChosen`: the operator's decision about the gateway needs the user's attention.

use crate::crd::reason::GatewayReason;
use crate::crd::status::Gateway;
use crate::report::Verdict;
use crate::shared::names::{HTTP_PORT, SERVICE_LABEL};
use crate::situation::{Situation, policy_of_replicas};

/// The condition, if the spec leaves the choice to the operator and another policy is involved.
pub(in crate::report) fn chosen(situation: &Situation<'_>) -> Option<Verdict<GatewayReason>> {
    let observed = situation.observed;
    if observed.service.spec.network_policy.gateway.is_some() {
        return None;
    }
    let other = policy_of_replicas(observed);
    let (reason, cause) = match (situation.gateway(), other) {
        (Gateway::Unmanaged, _) | (Gateway::Open, None) => return None,
        (Gateway::Open, Some(other)) => (
            GatewayReason::GatewayOpen,
            format!(
                "the NetworkPolicy {other} selects the replicas, but the service's own admits \
                 everyone to the gateway, and stays so because clients may depend on it"
            ),
        ),
        (Gateway::Closed, Some(other)) => (
            GatewayReason::GatewayClosed,
            format!(
                "the service's NetworkPolicy admits no client to the gateway, because that would \
                 override the NetworkPolicy {other}"
            ),
        ),
        (Gateway::Closed, None) => (
            GatewayReason::GatewayClosed,
            "the service's NetworkPolicy admits no client to the gateway, as was decided earlier, \
             and no other policy selects the replicas"
                .to_owned(),
        ),
    };
    let message = format!(
        "{cause}. Next: admit the clients to port {HTTP_PORT} of the pods with the label \
         {SERVICE_LABEL}={} in a policy of your own, and set spec.networkPolicy.gateway to Closed; \
         or set it to Open to admit everyone",
        situation.subject().name()
    );
    Some(Verdict::no(reason, message))
}
