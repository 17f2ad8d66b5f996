//! The Service through which the other replicas reach one.

use k8s_openapi::api::core::v1::ServiceSpec;

use super::{Subject, service, specs};
use crate::shared::names;
use crate::shared::object::Object;

/// It has a cluster IP, so that a cached DNS answer stays valid when the pod is replaced. It includes
/// an unready pod, which becomes ready only after its peers have reached it.
pub(crate) fn peer_service(subject: Subject<'_>, ordinal: u32) -> Object {
    let name = subject.name();
    let spec = ServiceSpec {
        ip_family_policy: Some(service::DUAL_STACK.to_owned()),
        publish_not_ready_addresses: Some(true),
        selector: Some(names::replica_selector(&name, ordinal)),
        ports: Some(vec![
            specs::service_port("peer", names::PEER_PORT),
            specs::service_port("admin", names::ADMIN_PORT),
        ]),
        ..ServiceSpec::default()
    };
    let metadata = subject.replica_metadata(ordinal);
    service::object(names::replica(&name, ordinal), metadata, spec)
}
