//! What lets replicas that run elsewhere reach the local ones.

use serde_json::json;

use super::{Subject, append};
use crate::names;
use crate::object::{Kind, Object};

/// The Service with only the peer port of a replica. It also routes to a pod that is not ready.
pub(crate) fn external_peer_service(subject: Subject<'_>, ordinal: u32) -> Object {
    let (name, exposure) = (subject.name(), &subject.service.spec.peer_service);
    let mut metadata = subject.replica_metadata(ordinal);
    metadata["annotations"] = json!(exposure.annotations);
    let port = names::PEER_PORT;
    let spec = json!({
        "type": exposure.kind,
        "publishNotReadyAddresses": true,
        "selector": names::replica_selector(&name, ordinal),
        "ports": [{"name": "peer", "protocol": "TCP", "port": port, "targetPort": port}],
    });
    let body = json!({"metadata": metadata, "spec": spec});
    Object::new(Kind::Service, names::external_peer(&name, ordinal), body)
}

/// Opens the peer port of a network policy to every source. Load balancers rewrite source
/// addresses, and the sidecar admits only pinned keys.
pub(crate) fn open_peer_port(policy: &mut Object) {
    let rule = json!({"ports": [{"protocol": "TCP", "port": names::PEER_PORT}]});
    append(&mut policy.body["spec"]["ingress"], rule);
}

/// The address that a sidecar's configuration has for a replica.
pub(crate) fn peer_in(config: &str, ordinal: u32) -> Option<String> {
    let config: byzantine_config::Config = serde_yaml::from_str(config).ok()?;
    config.peers.get(usize::try_from(ordinal).ok()?).cloned()
}
