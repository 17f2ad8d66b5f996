//! The sidecars' configuration.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;

use byzantine_config::{Enrolment, Listen};
use byzantine_resource::{Connections, Determinism, Http};
use k8s_openapi::api::core::v1::ConfigMap;
use serde_json::json;

use super::{Origins, Subject, archive, launcher, pod, readers, secret, seed, state_directory};
use crate::shared::object::Object;
use crate::shared::{digest, names};

/// The key of the newest configuration.
const NEWEST: &str = "sidecar.yaml";

/// The key under which a configuration is mounted by the pods that were made for it.
pub(super) fn key(config: &str) -> String {
    format!("sidecar-{}.yaml", digest::short(&json!(config)))
}

/// The configuration of a new service's replicas, as YAML.
pub fn sidecar_config(subject: Subject<'_>, http: &Http) -> String {
    let spec = &subject.service.spec;
    let switched = (spec.app.connections, spec.outbound.allows_direct());
    replica_config(subject, 0, Origins::new(subject, http), switched)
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

/// A replica's configuration, as YAML. The last settings are those of its app's version.
pub(super) fn replica_config(
    subject: Subject<'_>,
    ordinal: u32,
    origins: Origins<'_>,
    (connections, allows_direct): (Connections, bool),
) -> String {
    let (spec, metadata) = (&subject.service.spec, &subject.service.metadata);
    let annotations = metadata.annotations.clone().unwrap_or_default();
    let mut file = spec.sidecar_config(origins.http, &annotations);
    let config = &mut file.config;
    config.connections = connections.into();
    config.outbound.allow_direct = allows_direct;
    config.app.address = format!("127.0.0.1:{}", spec.app.port);
    let later = origins.secret().map(byzantine_config::SecretName::file);
    config.app.secret = Path::new(secret::DIRECTORY).join(later.as_deref().unwrap_or(secret::KEY));
    config.app.determinism = determinism(subject, origins.start);
    config.app.version = origins.later_version().map(str::to_owned);
    config.launcher = spec.app.uses_launcher().then(|| launcher::PROGRAM.into());
    if let Some(directory) = &mut config.directory {
        let base = origins.seed(subject).map(|_| seed::base());
        state_directory::configure(directory, base, subject.has_readers());
    }
    if let Some(section) = &mut config.readers {
        section.processes = readers::processes(&spec.app, spec.app.readers);
    }
    config.http.gateways.clone_from(&spec.service.gateways);
    config.membership = "/var/lib/byzantine/membership".into();
    config.keys = "/var/lib/byzantine/keys".into();
    config.data = "/var/lib/byzantine/data".into();
    config.ledger.archive = spec
        .storage
        .ledger
        .archive
        .as_ref()
        .map(|_| archive::MOUNT.into());
    let everywhere = |port| SocketAddr::from((Ipv4Addr::UNSPECIFIED, port));
    config.listen = Listen {
        http: everywhere(names::HTTP_PORT),
        peer: everywhere(names::PEER_PORT),
        admin: everywhere(names::ADMIN_PORT),
    };
    let peers = 0..origins.replicas.max(ordinal + 1);
    config.peers = peers.map(|peer| peer_address(subject, peer)).collect();
    config.enrolment = Some(Enrolment {
        url: subject.settings.enrolment_url(),
        ca_file: "/etc/byzantine/ca.crt".into(),
        token_file: "/var/run/secrets/byzantine/token".into(),
        service: subject.service.origin_stem(),
    });
    serde_yaml::to_string(&file).expect("a configuration is plain data")
}

/// Where an unmodified app's time and randomness are, and the time at which it starts.
fn determinism(subject: Subject<'_>, start: i64) -> Option<byzantine_config::Determinism> {
    let is_provided = subject.service.spec.app.determinism() == Determinism::Provided;
    is_provided.then(|| byzantine_config::Determinism {
        library: launcher::library(subject.has_readers()).into(),
        page: pod::PAGE.into(),
        start: u64::try_from(start).unwrap_or_default(),
    })
}

/// The `ConfigMap` with every configuration that a replica may still be made with, the newest one,
/// and the authority of the enrolment server.
pub(crate) fn config_map(subject: Subject<'_>, newest: &str, assigned: &[&str]) -> Object {
    let mut data = BTreeMap::from([
        (NEWEST.to_owned(), newest.to_owned()),
        ("ca.crt".to_owned(), subject.settings.authority.clone()),
    ]);
    data.extend(assigned.iter().map(|it| (key(it), (*it).to_owned())));
    let map = ConfigMap {
        metadata: subject.metadata(),
        data: Some(data),
        ..ConfigMap::default()
    };
    Object::of(names::config_map(&subject.name()), &map)
}
