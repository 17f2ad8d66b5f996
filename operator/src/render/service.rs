//! The Services for clients.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{Service, ServicePort, ServiceSpec};
use kube::core::ObjectMeta;

use super::{Subject, specs};
use crate::shared::names;
use crate::shared::object::Object;

/// The IP family policy that also works in a cluster with one family.
pub(super) const DUAL_STACK: &str = "PreferDualStack";

/// How clients reach the gateways: all that are ready.
pub(crate) fn client_service(subject: Subject<'_>) -> Object {
    let exposure = &subject.service.spec.service;
    let mut metadata = subject.metadata();
    metadata.annotations = Some(exposure.annotations.clone());
    let spec = ServiceSpec {
        type_: Some(format!("{:?}", exposure.kind)),
        ..gateways(subject, names::selector(&subject.name()))
    };
    object(subject.name(), metadata, spec)
}

/// How clients reach one gateway. It is always a `ClusterIP`: the type and the annotations of the
/// shared Service may name an address or a host, which only one Service can have.
pub(crate) fn gateway_service(subject: Subject<'_>, ordinal: u32) -> Object {
    let name = subject.name();
    let spec = gateways(subject, names::replica_selector(&name, ordinal));
    let metadata = subject.replica_metadata(ordinal);
    object(names::gateway(&name, ordinal), metadata, spec)
}

/// A Service of any purpose.
pub(super) fn object(name: String, metadata: ObjectMeta, spec: ServiceSpec) -> Object {
    let service = Service {
        metadata,
        spec: Some(spec),
        status: None,
    };
    Object::of(name, &service)
}

fn gateways(subject: Subject<'_>, selector: BTreeMap<String, String>) -> ServiceSpec {
    let port = ServicePort {
        port: specs::int32(subject.service.spec.service.port),
        ..specs::service_port("http", names::HTTP_PORT)
    };
    ServiceSpec {
        ip_family_policy: Some(DUAL_STACK.to_owned()),
        selector: Some(selector),
        ports: Some(vec![port]),
        ..ServiceSpec::default()
    }
}
