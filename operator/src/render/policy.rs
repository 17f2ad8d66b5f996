//! Limits: how many pods an eviction may take, and who may talk to whom.

use std::collections::BTreeMap;

use k8s_openapi::api::networking::v1::{
    NetworkPolicy, NetworkPolicyIngressRule, NetworkPolicyPeer, NetworkPolicySpec,
};
use k8s_openapi::api::policy::v1::{PodDisruptionBudget, PodDisruptionBudgetSpec};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

use super::specs::{self, entry, ingress, matching};
use super::{Subject, seed};
use crate::shared::names;
use crate::shared::object::Object;

/// The budget of a membership with that many replicas. One pod at a time may be evicted, and none
/// while another is unwell.
pub(crate) fn budget_for(subject: Subject<'_>, replicas: u32) -> Object {
    // A single provider must not block a drain. Without a healthy pod, its budget would allow none.
    let unhealthy = match replicas {
        1 => "AlwaysAllow",
        _ => "IfHealthyBudget",
    };
    let spec = PodDisruptionBudgetSpec {
        min_available: Some(IntOrString::Int(specs::int32(replicas.saturating_sub(1)))),
        unhealthy_pod_eviction_policy: Some(unhealthy.to_owned()),
        selector: Some(matching(names::selector(&subject.name()))),
        ..PodDisruptionBudgetSpec::default()
    };
    let budget = PodDisruptionBudget {
        metadata: subject.metadata(),
        spec: Some(spec),
        status: None,
    };
    Object::of(subject.name(), &budget)
}

/// Peers for members, the administration for the operator and for namespaces that are marked for it,
/// the app for nobody, and the gateway for anyone if it `is_open`, or else for the operator's relay. The
/// tunnel of an ambient mesh leads to every port, so it admits those whom any other port admits.
pub(crate) fn network_policy(subject: Subject<'_>, is_open: bool, has_relay: bool) -> Object {
    let members = names::selector(&subject.name());
    let monitoring = NetworkPolicyPeer {
        namespace_selector: Some(matching(entry(names::MONITORING_LABEL, "true"))),
        ..NetworkPolicyPeer::default()
    };
    let peers = vec![specs::pods(members.clone())];
    let administrators = vec![operator(subject), monitoring];
    let seeds = vec![specs::pods(entry(seed::LABEL, &subject.name()))];
    let relay =
        Vec::from_iter(has_relay.then(|| specs::pods(entry(names::RELAY_LABEL, &subject.name()))));
    let tunnelled = (!is_open).then(|| [&peers[..], &administrators, &seeds, &relay].concat());
    let clients =
        (is_open || has_relay).then(|| ingress(names::HTTP_PORT, (!is_open).then_some(relay)));
    let mut rules = Vec::from_iter(clients);
    rules.extend([
        ingress(names::MESH_TUNNEL_PORT, tunnelled),
        ingress(names::PEER_PORT, Some(peers)),
        ingress(names::ADMIN_PORT, Some(administrators)),
    ]);
    ingress_policy(subject, subject.name(), members, rules)
}

/// A policy that admits to the pods with those labels only what the rules allow.
pub(super) fn ingress_policy(
    subject: Subject<'_>,
    name: String,
    pods: BTreeMap<String, String>,
    rules: Vec<NetworkPolicyIngressRule>,
) -> Object {
    let policy = NetworkPolicy {
        metadata: subject.metadata(),
        spec: Some(NetworkPolicySpec {
            pod_selector: Some(matching(pods)),
            policy_types: Some(specs::strings(&["Ingress"])),
            ingress: Some(rules),
            egress: None,
        }),
    };
    Object::of(name, &policy)
}

/// The operator's pod, by the labels that its chart gives it.
fn operator(subject: Subject<'_>) -> NetworkPolicyPeer {
    let (name, namespace) = (&subject.settings.operator, &subject.settings.namespace);
    NetworkPolicyPeer {
        namespace_selector: Some(matching(entry("kubernetes.io/metadata.name", namespace))),
        ..specs::pods(entry("app.kubernetes.io/name", name))
    }
}
