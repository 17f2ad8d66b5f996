//! The Services for clients.

use serde_json::{Value, json};

use super::Subject;
use crate::names;
use crate::object::{Kind, Object};

/// How clients reach the gateways: all that are ready.
pub fn client_service(subject: Subject<'_>) -> Object {
    let exposure = &subject.service.spec.service;
    let mut metadata = subject.metadata();
    metadata["annotations"] = json!(exposure.annotations);
    let spec = json!({
        "type": exposure.kind,
        "ipFamilyPolicy": "PreferDualStack",
        "selector": names::selector(&subject.name()),
        "ports": [port(subject)],
    });
    let body = json!({"metadata": metadata, "spec": spec});
    Object::new(Kind::Service, subject.name(), body)
}

/// How clients reach one gateway. It is always a `ClusterIP`: the type and the annotations of the
/// shared Service may name an address or a host, which only one Service can have.
pub(crate) fn gateway_service(subject: Subject<'_>, ordinal: u32) -> Object {
    let name = subject.name();
    let spec = json!({
        "ipFamilyPolicy": "PreferDualStack",
        "selector": names::replica_selector(&name, ordinal),
        "ports": [port(subject)],
    });
    let body = json!({"metadata": subject.replica_metadata(ordinal), "spec": spec});
    Object::new(Kind::Service, names::gateway(&name, ordinal), body)
}

fn port(subject: Subject<'_>) -> Value {
    json!({
        "name": "http",
        "protocol": "TCP",
        "port": subject.service.spec.service.port,
        "targetPort": names::HTTP_PORT,
    })
}
