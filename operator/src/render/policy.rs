//! Limits: how many pods an eviction may take, and who may talk to whom.

use serde_json::{Value, json};

use super::Subject;
use crate::names;
use crate::object::{Kind, Object};

/// One pod at a time may be evicted, and none while another is unwell.
pub fn disruption_budget(subject: Subject<'_>) -> Object {
    budget_for(subject, subject.service.spec.replica_count())
}

/// The budget of a membership with that many replicas.
pub(crate) fn budget_for(subject: Subject<'_>, replicas: u32) -> Object {
    // A single provider must not block a drain. Without a healthy pod, its budget would allow none.
    let unhealthy = match replicas {
        1 => "AlwaysAllow",
        _ => "IfHealthyBudget",
    };
    let spec = json!({
        "minAvailable": replicas.saturating_sub(1),
        "unhealthyPodEvictionPolicy": unhealthy,
        "selector": {"matchLabels": names::selector(&subject.name())},
    });
    let body = json!({"metadata": subject.metadata(), "spec": spec});
    Object::new(Kind::PodDisruptionBudget, subject.name(), body)
}

/// The gateway for anyone, peers for members, the administration for the operator and for namespaces
/// that are marked for it, the app for nobody. An ambient mesh authorizes its own tunnel.
pub fn network_policy(subject: Subject<'_>) -> Object {
    let members = names::selector(&subject.name());
    let port = |port: u16| json!([{"protocol": "TCP", "port": port}]);
    let member = json!({"podSelector": {"matchLabels": members}});
    let monitoring =
        json!({"namespaceSelector": {"matchLabels": {names::MONITORING_LABEL: "true"}}});
    let spec = json!({
        "podSelector": {"matchLabels": members},
        "policyTypes": ["Ingress"],
        "ingress": [
            {"ports": port(names::HTTP_PORT)},
            {"ports": port(names::MESH_TUNNEL_PORT)},
            {"from": [member], "ports": port(names::PEER_PORT)},
            {"from": [operator(subject), monitoring], "ports": port(names::ADMIN_PORT)},
        ],
    });
    let body = json!({"metadata": subject.metadata(), "spec": spec});
    Object::new(Kind::NetworkPolicy, subject.name(), body)
}

/// The operator's pod, by the labels that its chart gives it.
fn operator(subject: Subject<'_>) -> Value {
    let (name, namespace) = (&subject.settings.operator, &subject.settings.namespace);
    json!({
        "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": namespace}},
        "podSelector": {"matchLabels": {"app.kubernetes.io/name": name}},
    })
}
