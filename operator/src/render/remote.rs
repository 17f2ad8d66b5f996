//! What lets replicas that run elsewhere reach the local ones.

use k8s_openapi::api::core::v1::ServiceSpec;
use serde_json::json;

use super::{Subject, append, service, specs};
use crate::shared::names;
use crate::shared::object::Object;

/// The Service with only the peer port of a replica. It also routes to a pod that is not ready.
pub(crate) fn external_peer_service(subject: Subject<'_>, ordinal: u32) -> Object {
    let (name, exposure) = (subject.name(), &subject.service.spec.peer_service);
    let mut metadata = subject.replica_metadata(ordinal);
    metadata.annotations = Some(exposure.annotations.clone());
    let spec = ServiceSpec {
        type_: Some(format!("{:?}", exposure.kind)),
        publish_not_ready_addresses: Some(true),
        selector: Some(names::replica_selector(&name, ordinal)),
        ports: Some(vec![specs::service_port("peer", names::PEER_PORT)]),
        ..ServiceSpec::default()
    };
    service::object(names::external_peer(&name, ordinal), metadata, spec)
}

/// Opens the peer port of a network policy to every source. Load balancers rewrite source
/// addresses, and the sidecar admits only pinned keys.
pub(crate) fn open_peer_port(policy: &mut Object) {
    let rule = json!(specs::ingress(names::PEER_PORT, None));
    append(&mut policy.body["spec"]["ingress"], rule);
}

/// The address that a sidecar's configuration has for a replica.
pub(crate) fn peer_in(config: &str, ordinal: u32) -> Option<String> {
    /// A later operator may have written settings that this one does not know.
    #[derive(serde::Deserialize)]
    struct Peers {
        peers: Vec<String>,
    }
    let Peers { peers } = serde_yaml::from_str(config).ok()?;
    peers.into_iter().nth(usize::try_from(ordinal).ok()?)
}

#[cfg(test)]
mod tests {
    #[test]
    fn an_address_is_found_beside_unknown_settings() {
        let config = "later: true\npeers: ['a:1', 'b:1']";
        assert_eq!(super::peer_in(config, 1).as_deref(), Some("b:1"));
        assert_eq!(super::peer_in(config, 2), None);
    }
}
