//! The pod of a replica: a native sidecar, and the app beside it.
//!
//! It passes the restricted Pod Security Standard, unless the app runs as root. The app sees none of
//! the sidecar's volumes.

use std::collections::BTreeMap;

use byzantine_resource::{Determinism, EnvironmentVariable, FileMount, Spec, StateType};
use serde_json::{Value, json};

use super::revision::AppVersion;
use super::{Parts, Subject, config, launcher, placement, secret, seed, state_directory, writable};
use crate::names;
use crate::object::{compact, is_empty};

/// The user, group and group of volumes in the containers.
pub(crate) const USER: u32 = 65532;

/// Seconds for which a token for enrolment is valid: the shortest that Kubernetes makes.
const TOKEN_SECONDS: u32 = 600;

/// Seconds that an app may take to listen.
const APP_START_SECONDS: u32 = 300;

/// Where the sidecar tells an unmodified app time and randomness.
const INPUTS: &str = "/byzantine";
pub(super) const LIBRARY: &str = "/byzantine/libbyzantine.so";
pub(super) const PAGE: &str = "/byzantine/page";

/// The pod template of a replica.
pub(super) fn template(
    subject: Subject<'_>,
    ordinal: u32,
    app: &AppVersion,
    version: &str,
    config: &str,
) -> Value {
    let template = &subject.service.spec.template;
    let mut spec = json!({
        "automountServiceAccountToken": false,
        "enableServiceLinks": false,
        "serviceAccountName": template.service_account_name,
        "securityContext": pod_security(template.cluster_assigns_user),
        "terminationGracePeriodSeconds": template.termination_grace_period_seconds,
        "initContainers": [sidecar(subject, ordinal)],
        "containers": [application(&subject.service.spec, ordinal, app)],
        "volumes": volumes(subject, ordinal, app, version, config),
    });
    let wanted = &subject.service.spec.app;
    if wanted.uses_launcher() {
        launcher::add(&mut spec, wanted, &app.command);
    }
    if wanted.state.kind == StateType::Directory {
        state_directory::add(&mut spec, wanted);
    }
    writable::add_paths(&mut spec, subject);
    writable::allow_root(&mut spec, wanted);
    placement::add(&mut spec, subject, ordinal);
    super::pull_secrets::add(&mut spec, subject.settings);
    let parts = Parts::of(&subject.service.spec);
    app.extras.add_to(&mut spec);
    parts.add_settings(&mut spec);
    let mut labels = template.labels.clone();
    labels.extend(names::replica_labels(&subject.name(), ordinal));
    let mut template = compact(json!({
        "metadata": {"labels": labels, "annotations": annotations(&template.annotations)},
        "spec": spec,
    }));
    if let Some(seed) = &parts.seed {
        seed::add(&mut template, subject, seed);
    }
    template
}

fn annotations(given: &BTreeMap<String, String>) -> BTreeMap<String, String> {
    let mut annotations = given.clone();
    for (key, value) in [
        ("prometheus.io/scrape", "true".to_owned()),
        ("prometheus.io/port", names::ADMIN_PORT.to_string()),
        ("prometheus.io/path", "/metrics".to_owned()),
    ] {
        annotations.entry(key.to_owned()).or_insert(value);
    }
    annotations
}

/// A cluster that assigns the IDs refuses a pod that names others.
fn pod_security(is_assigned: bool) -> Value {
    let id = (!is_assigned).then_some(USER);
    json!({
        "runAsNonRoot": true,
        "runAsUser": id,
        "runAsGroup": id,
        "fsGroup": id,
        "fsGroupChangePolicy": "OnRootMismatch",
        "seccompProfile": {"type": "RuntimeDefault"},
    })
}

fn container_security() -> Value {
    json!({
        "allowPrivilegeEscalation": false,
        "readOnlyRootFilesystem": true,
        "capabilities": {"drop": ["ALL"]},
    })
}

fn sidecar(subject: Subject<'_>, ordinal: u32) -> Value {
    let sidecar = &subject.service.spec.sidecar;
    let image = sidecar.image.as_ref();
    let port =
        |name: &str, port: u16| json!({"name": name, "containerPort": port, "protocol": "TCP"});
    json!({
        "name": "sidecar",
        "image": image.unwrap_or(&subject.settings.sidecar_image),
        "restartPolicy": "Always",
        "args": ["--config", "/etc/byzantine/sidecar.yaml", "--replica", ordinal.to_string()],
        "ports": [
            port("http", names::HTTP_PORT),
            port("peer", names::PEER_PORT),
            port("admin", names::ADMIN_PORT),
        ],
        "resources": sidecar.resources,
        "securityContext": container_security(),
        "startupProbe": probe("/livez", 1, 120),
        "livenessProbe": probe("/livez", 10, 6),
        "readinessProbe": probe("/readyz", 2, 3),
        "volumeMounts": [
            {"name": "config", "mountPath": "/etc/byzantine", "readOnly": true},
            {"name": "ledger", "mountPath": "/var/lib/byzantine"},
            {"name": "token", "mountPath": "/var/run/secrets/byzantine", "readOnly": true},
            {"name": "randomness", "mountPath": secret::DIRECTORY, "readOnly": true},
            {"name": "inputs", "mountPath": INPUTS},
        ],
    })
}

/// Asks the sidecar.
fn probe(path: &str, period: u32, failures: u32) -> Value {
    json!({
        "httpGet": {"path": path, "port": names::ADMIN_PORT},
        "periodSeconds": period,
        "timeoutSeconds": 5,
        "failureThreshold": failures,
    })
}

/// Asks the sidecar alone, so that the app may listen on loopback alone. Whether the app has ever
/// answered is in the sidecar's `/readyz`, without which the pod is not ready.
fn app_probe() -> Value {
    let mut probe = probe("/livez/app", 5, 3);
    // Until a new app listens, the sidecar speaks of the one before, which had to go.
    probe["initialDelaySeconds"] = json!(APP_START_SECONDS);
    probe
}

fn application(spec: &Spec, ordinal: u32, version: &AppVersion) -> Value {
    let app = &spec.app;
    let mut security = container_security();
    let own = json!(app.security_context);
    for (key, value) in own.as_object().into_iter().flatten() {
        security[key] = value.clone();
    }
    let drain = json!({"httpGet": {"path": "/wait-for-drain", "port": names::ADMIN_PORT}});
    let mut container = json!({
        "name": "app",
        "image": version.image,
        "env": environment(spec, &version.env, ordinal),
        "ports": [{"name": "app", "containerPort": app.port, "protocol": "TCP"}],
        "securityContext": security,
        "livenessProbe": app_probe(),
        "lifecycle": {"preStop": drain},
        "volumeMounts": mounts(spec, &version.files),
    });
    let optional = [
        ("command", json!(version.command)),
        ("args", json!(version.args)),
        ("resources", json!(app.resources)),
    ];
    for (key, value) in optional {
        if !is_empty(&value) {
            container[key] = value;
        }
    }
    container
}

fn environment(spec: &Spec, given: &[EnvironmentVariable], ordinal: u32) -> Vec<Value> {
    let mut own = vec![
        ("PORT", spec.app.port.to_string()),
        ("BYZANTINE_REPLICA", ordinal.to_string()),
    ];
    let preload = given.iter().find(|variable| variable.name == "LD_PRELOAD");
    if spec.app.determinism() == Determinism::Provided {
        let preload = preload.and_then(|variable| variable.value.as_deref());
        own.extend(byzantine_determinism::environment(
            LIBRARY.as_ref(),
            PAGE.as_ref(),
            preload,
        ));
    }
    let scratch = spec.app.scratch_directory();
    own.extend(scratch.map(|directory| ("BYZANTINE_SCRATCH", directory.to_owned())));
    let named = |name: &str| given.iter().any(|variable| variable.name == name);
    own.retain(|(name, _)| !named(name) || *name == "LD_PRELOAD");
    let is_own = |name: &str| own.iter().any(|(own, _)| *own == name);
    let given = given.iter().filter(|variable| !is_own(&variable.name));
    let given = given.map(|variable| {
        compact(json!({
            "name": variable.name,
            "value": variable.value,
            "valueFrom": variable.value_from,
        }))
    });
    let own = own
        .iter()
        .map(|(name, value)| json!({"name": name, "value": value}));
    own.chain(given).collect()
}

fn mounts(spec: &Spec, files: &[FileMount]) -> Vec<Value> {
    let mut mounts = vec![json!({"name": "tmp", "mountPath": "/tmp"})];
    if spec.app.determinism() == Determinism::Provided {
        mounts.push(json!({"name": "inputs", "mountPath": INPUTS}));
    }
    let state = &spec.app.state;
    if let Some(path) = state
        .mount_path
        .as_ref()
        .filter(|_| state.kind == StateType::Durable)
    {
        mounts.push(json!({"name": "app", "mountPath": path}));
    }
    for (i, file) in files.iter().enumerate() {
        let name = format!("files-{i}");
        mounts.push(json!({"name": name, "mountPath": file.mount_path, "readOnly": true}));
    }
    mounts
}

fn volumes(
    subject: Subject<'_>,
    ordinal: u32,
    app: &AppVersion,
    version: &str,
    config: &str,
) -> Vec<Value> {
    let name = subject.name();
    let claim = |volume: &str, claim: String| {
        let source = json!({"claimName": claim});
        json!({"name": volume, "persistentVolumeClaim": source})
    };
    let mut volumes = vec![
        config_volume(&name, config),
        claim("ledger", names::ledger_claim(&name, ordinal)),
        token_volume(),
        secret::volume(&name),
        json!({"name": "inputs", "emptyDir": {"medium": "Memory", "sizeLimit": "1Mi"}}),
        json!({"name": "tmp", "emptyDir": {}}),
    ];
    if subject.service.spec.app.state.kind.has_volume() {
        volumes.push(claim(
            "app",
            names::versioned_claim(&name, ordinal, version),
        ));
    }
    for (i, file) in app.files.iter().enumerate() {
        volumes.push(file_volume(&format!("files-{i}"), file));
    }
    volumes
}

/// The configuration of this revision and no other.
fn config_volume(service: &str, config: &str) -> Value {
    let items = json!([
        {"key": config::key(config), "path": "sidecar.yaml"},
        {"key": "ca.crt", "path": "ca.crt"},
    ]);
    let source = json!({"name": names::config_map(service), "items": items});
    json!({"name": "config", "configMap": source})
}

fn token_volume() -> Value {
    let token = json!({
        "audience": names::TOKEN_AUDIENCE,
        "expirationSeconds": TOKEN_SECONDS,
        "path": "token",
    });
    json!({"name": "token", "projected": {"sources": [{"serviceAccountToken": token}]}})
}

fn file_volume(name: &str, file: &FileMount) -> Value {
    match (&file.config_map, &file.secret) {
        (Some(map), _) => json!({"name": name, "configMap": {"name": map}}),
        (None, secret) => json!({"name": name, "secret": {"secretName": secret}}),
    }
}
