//! The sidecars' configuration.

use std::collections::BTreeMap;

use byzantine_resource::{Determinism, Http, StateType, add_state_logs, add_stop_settings};
use serde_json::{Value, json};

use super::{Origins, Parts, Subject, launcher, pod, secret, seed, state_directory};
use crate::names;
use crate::object::{Kind, Object, compact};
use crate::settings::Settings;

/// The key of the newest configuration.
const NEWEST: &str = "sidecar.yaml";

/// The key under which a configuration is mounted by the pods that were made for it.
pub(super) fn key(config: &str) -> String {
    format!("sidecar-{}.yaml", crate::digest::short(&json!(config)))
}

/// The configuration of a new service's replicas, as YAML.
pub fn sidecar_config(subject: Subject<'_>, http: &Http) -> String {
    replica_config(subject, 0, Origins::new(subject, http))
}

/// Where the other replicas reach one.
pub(crate) fn peer_address(subject: Subject<'_>, ordinal: u32) -> String {
    if let Some(remote) = subject.service.spec.remote(ordinal) {
        return remote.address.clone();
    }
    let replica = names::replica(&subject.name(), ordinal);
    let namespace = subject.service.namespace_name();
    format!("{replica}.{namespace}.svc:{}", names::PEER_PORT)
}

/// A replica's configuration, as YAML.
pub(super) fn replica_config(subject: Subject<'_>, ordinal: u32, origins: Origins<'_>) -> String {
    let spec = &subject.service.spec;
    let mut config = spec.sidecar_settings(origins.http);
    config["app"]["address"] = json!(format!("127.0.0.1:{}", spec.app.port));
    config["app"]["secret"] = json!(format!("{}/{}", secret::DIRECTORY, secret::KEY));
    config["app"]["determinism"] = determinism(subject, origins.start);
    config["app"]["version"] = json!(origins.later_version());
    if spec.app.uses_launcher() {
        config["launcher"] = json!(launcher::PROGRAM);
    }
    if spec.app.state.kind == StateType::Directory {
        state_directory::configure(&mut config);
        if let Some(annotations) = &subject.service.metadata.annotations {
            add_stop_settings(annotations, &mut config);
            add_state_logs(annotations, &mut config);
        }
    }
    if Parts::of(spec).seed.is_some() {
        seed::configure(&mut config);
    }
    if !spec.service.gateways.is_empty() {
        config["http"]["gateways"] = json!(spec.service.gateways);
    }
    config["membership"] = json!("/var/lib/byzantine/membership");
    config["keys"] = json!("/var/lib/byzantine/keys");
    config["data"] = json!("/var/lib/byzantine/data");
    config["listen"] = json!({
        "http": format!("0.0.0.0:{}", names::HTTP_PORT),
        "peer": format!("0.0.0.0:{}", names::PEER_PORT),
        "admin": format!("0.0.0.0:{}", names::ADMIN_PORT),
    });
    let peers = 0..origins.replicas.max(ordinal + 1);
    config["peers"] = peers.map(|peer| peer_address(subject, peer)).collect();
    config["log"] = json!({"format": spec.sidecar.log_format, "level": spec.sidecar.log_level});
    config["enrolment"] = enrolment(&subject.service.origin_stem(), subject.settings);
    serde_yaml::to_string(&compact(config)).expect("a configuration is plain data")
}

/// Where an unmodified app's time and randomness are, and the time at which it starts.
fn determinism(subject: Subject<'_>, start: i64) -> Value {
    match subject.service.spec.app.determinism() {
        Determinism::Own => Value::Null,
        Determinism::Provided => json!({
            "library": pod::LIBRARY,
            "page": pod::PAGE,
            "start": start,
        }),
    }
}

fn enrolment(service: &str, settings: &Settings) -> Value {
    json!({
        "url": settings.enrolment_url(),
        "caFile": "/etc/byzantine/ca.crt",
        "tokenFile": "/var/run/secrets/byzantine/token",
        "service": service,
    })
}

/// The `ConfigMap` with every configuration that a replica may still be made with, the newest one,
/// and the authority of the enrolment server.
pub fn config_map(subject: Subject<'_>, newest: &str, assigned: &[&str]) -> Object {
    let mut data: BTreeMap<String, &str> = BTreeMap::from([
        (NEWEST.to_owned(), newest),
        ("ca.crt".to_owned(), subject.settings.authority.as_str()),
    ]);
    for config in assigned {
        data.insert(key(config), config);
    }
    let body = json!({"metadata": subject.metadata(), "data": data});
    Object::new(Kind::ConfigMap, names::config_map(&subject.name()), body)
}
