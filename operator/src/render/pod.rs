//! The pod of a replica: a native sidecar, and the app beside it.
//!
//! The sidecar starts first. The app's container then runs its image's command, or that of the spec,
//! with the variables of [`environment`]: `PORT`, `BYZANTINE_REPLICA` and those of the preloaded
//! library. For a `Directory` app, or with `app.launcher`, [`launcher`] puts the launcher in front of
//! that command. [`application`] builds the container, and [`template`] the whole pod, with
//! the containers of any [`readers`].
//!
//! The pod passes the restricted Pod Security Standard, unless the app runs as root. The app sees none of
//! the sidecar's volumes.

use std::collections::BTreeMap;

use byzantine_resource::{Determinism, EnvironmentVariable, FileMount, Spec, StateType};
use k8s_openapi::api::core::v1::{
    Capabilities, ConfigMapVolumeSource, Container, ContainerPort, EnvVar, HTTPGetAction,
    KeyToPath, Lifecycle, LifecycleHandler, PodSecurityContext, PodSpec, PodTemplateSpec, Probe,
    ProjectedVolumeSource, SecretVolumeSource, SecurityContext, ServiceAccountTokenProjection,
    Volume, VolumeMount, VolumeProjection,
};
use kube::core::ObjectMeta;
use serde_json::{Value, json};

use super::specs::{self, ReplicaPod, mount, read_only_mount};
use super::{
    AppVersion, Parts, Subject, archive, launcher, placement, readers, secret, seed,
    state_directory, verbatim, writable,
};
use crate::shared::containers::{APP, SIDECAR};
use crate::shared::names;
use crate::shared::object::compact;

/// The user, group and group of volumes in the containers.
pub(crate) const USER: u32 = 65532;

/// Seconds for which a token for enrolment is valid: the shortest that Kubernetes makes.
const TOKEN_SECONDS: i64 = 600;

/// Seconds that an app may take to listen.
const APP_START_SECONDS: i32 = 300;

/// Where the sidecar tells an unmodified app time and randomness.
const INPUTS: &str = "/byzantine";
pub(super) const PAGE: &str = "/byzantine/page";

/// The names of what one revision of a replica mounts.
pub(super) struct Sources {
    /// The key of its configuration in the service's `ConfigMap`.
    pub(super) config_key: String,
    pub(super) ledger_claim: String,
    pub(super) app_claim: String,
    pub(super) secrets: Volume,
    /// The digest of the adopted data that it fetches.
    pub(super) seed: Option<String>,
}

/// The pod template of a replica.
pub(super) fn template(
    subject: Subject<'_>,
    ordinal: u32,
    app: &AppVersion,
    sources: &Sources,
) -> Value {
    let spec = &subject.service.spec;
    let mut template = json!(PodTemplateSpec {
        metadata: Some(metadata(subject, ordinal)),
        spec: Some(pod_spec(subject, ordinal, app, sources)),
    });
    let parts = Parts::of(spec);
    verbatim::add(&mut template["spec"], subject, app, &parts);
    let mut template = compact(template);
    let count = subject.service.spec.app.readers;
    readers::add(&mut template["spec"], &spec.app, count);
    if let Some(seed) = &sources.seed {
        seed::add(&mut template, subject, seed);
    }
    template
}

fn pod_spec(subject: Subject<'_>, ordinal: u32, app: &AppVersion, sources: &Sources) -> PodSpec {
    let spec = &subject.service.spec;
    let mut pod = ReplicaPod {
        sidecar: sidecar(subject, ordinal),
        app: application(subject, ordinal, app),
        volumes: volumes(subject, app, sources),
    };
    if spec.app.uses_launcher() {
        launcher::add(&mut pod, &spec.app, &app.command, subject.has_readers());
    }
    if spec.app.state.kind == StateType::Directory {
        state_directory::add(&mut pod, &spec.app);
    }
    archive::add(&mut pod, subject, ordinal);
    writable::add_paths(&mut pod, subject);
    writable::allow_root(&mut pod, &spec.app);
    let template = &spec.template;
    PodSpec {
        automount_service_account_token: Some(false),
        enable_service_links: Some(false),
        service_account_name: template.service_account_name.clone(),
        security_context: Some(pod_security(template.cluster_assigns_user)),
        termination_grace_period_seconds: Some(template.termination_grace_period_seconds.into()),
        init_containers: Some(vec![pod.sidecar]),
        containers: vec![pod.app],
        volumes: Some(pod.volumes),
        node_selector: placement::node_selector(spec, ordinal),
        topology_spread_constraints: placement::default_spread(subject),
        priority_class_name: template.priority_class_name.clone(),
        runtime_class_name: template.runtime_class_name.clone(),
        ..PodSpec::default()
    }
}

fn metadata(subject: Subject<'_>, ordinal: u32) -> ObjectMeta {
    let template = &subject.service.spec.template;
    let mut labels = template.labels.clone();
    labels.extend(names::replica_labels(&subject.name(), ordinal));
    ObjectMeta {
        labels: Some(labels),
        annotations: Some(annotations(&template.annotations)),
        ..ObjectMeta::default()
    }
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
pub(super) fn pod_security(is_assigned: bool) -> PodSecurityContext {
    let id = (!is_assigned).then_some(USER.into());
    PodSecurityContext {
        run_as_non_root: Some(true),
        run_as_user: id,
        run_as_group: id,
        fs_group: id,
        fs_group_change_policy: Some("OnRootMismatch".to_owned()),
        seccomp_profile: Some(specs::default_seccomp()),
        ..PodSecurityContext::default()
    }
}

pub(super) fn container_security() -> SecurityContext {
    SecurityContext {
        allow_privilege_escalation: Some(false),
        read_only_root_filesystem: Some(true),
        capabilities: Some(Capabilities {
            add: None,
            drop: Some(specs::strings(&["ALL"])),
        }),
        ..SecurityContext::default()
    }
}

pub(super) fn container_port(name: &str, port: u32) -> ContainerPort {
    ContainerPort {
        name: Some(name.to_owned()),
        container_port: specs::int32(port),
        protocol: Some("TCP".to_owned()),
        ..ContainerPort::default()
    }
}

fn sidecar(subject: Subject<'_>, ordinal: u32) -> Container {
    let image = subject.service.spec.sidecar.image.as_ref();
    let ordinal = ordinal.to_string();
    let args = [
        "--config",
        "/etc/byzantine/sidecar.yaml",
        "--replica",
        &ordinal,
    ];
    Container {
        name: SIDECAR.to_owned(),
        image: Some(image.unwrap_or(&subject.settings.sidecar_image).clone()),
        restart_policy: Some("Always".to_owned()),
        args: Some(specs::strings(&args)),
        ports: Some(vec![
            container_port("http", names::HTTP_PORT.into()),
            container_port("peer", names::PEER_PORT.into()),
            container_port("admin", names::ADMIN_PORT.into()),
        ]),
        security_context: Some(container_security()),
        startup_probe: Some(probe("/livez", 1, 120)),
        liveness_probe: Some(probe("/livez", 10, 6)),
        readiness_probe: Some(probe("/readyz", 2, 3)),
        volume_mounts: Some(vec![
            read_only_mount("config", "/etc/byzantine"),
            mount("ledger", "/var/lib/byzantine"),
            read_only_mount("token", "/var/run/secrets/byzantine"),
            secret::mount(),
            mount("inputs", INPUTS),
        ]),
        ..Container::default()
    }
}

fn admin_request(path: &str) -> HTTPGetAction {
    HTTPGetAction {
        path: Some(path.to_owned()),
        port: specs::port_number(names::ADMIN_PORT),
        ..HTTPGetAction::default()
    }
}

/// Asks the sidecar.
fn probe(path: &str, period: i32, failures: i32) -> Probe {
    Probe {
        http_get: Some(admin_request(path)),
        period_seconds: Some(period),
        timeout_seconds: Some(5),
        failure_threshold: Some(failures),
        ..Probe::default()
    }
}

/// Asks the sidecar alone, so that the app may listen on loopback alone. Whether the app has ever
/// answered is in the sidecar's `/readyz`, without which the pod is not ready.
fn app_probe() -> Probe {
    Probe {
        // Until a new app listens, the sidecar speaks of the one before, which had to go.
        initial_delay_seconds: Some(APP_START_SECONDS),
        ..probe("/livez/app", 5, 3)
    }
}

fn application(subject: Subject<'_>, ordinal: u32, version: &AppVersion) -> Container {
    let spec = &subject.service.spec;
    let own = &spec.app.security_context;
    let security = SecurityContext {
        run_as_user: own.run_as_user.map(i64::from),
        run_as_group: own.run_as_group.map(i64::from),
        read_only_root_filesystem: Some(own.read_only_root_filesystem.unwrap_or(true)),
        ..container_security()
    };
    let drain = LifecycleHandler {
        http_get: Some(admin_request("/wait-for-drain")),
        ..LifecycleHandler::default()
    };
    Container {
        name: APP.to_owned(),
        image: Some(version.image.clone()),
        command: specs::non_empty(&version.command),
        args: specs::non_empty(&version.args),
        env: Some(environment(subject, &version.env, ordinal)),
        ports: Some(vec![container_port("app", spec.app.port)]),
        security_context: Some(security),
        liveness_probe: Some(app_probe()),
        lifecycle: Some(Lifecycle {
            pre_stop: Some(drain),
            ..Lifecycle::default()
        }),
        volume_mounts: Some(mounts(spec, &version.files)),
        ..Container::default()
    }
}

/// The operator's variables. One that the user has `given` replaces its namesake, except that
/// `LD_PRELOAD` is extended.
fn environment(subject: Subject<'_>, given: &[EnvironmentVariable], ordinal: u32) -> Vec<EnvVar> {
    let spec = &subject.service.spec;
    let mut own = vec![
        ("PORT", spec.app.port.to_string()),
        ("BYZANTINE_REPLICA", ordinal.to_string()),
    ];
    let preload = given.iter().find(|variable| variable.name == "LD_PRELOAD");
    if spec.app.determinism() == Determinism::Provided {
        let preload = preload.and_then(|variable| variable.value.as_deref());
        own.extend(byzantine_determinism::environment(
            launcher::library(subject.has_readers()).as_ref(),
            PAGE.as_ref(),
            preload,
        ));
    }
    let scratch = spec.app.scratch_directory();
    own.extend(scratch.map(|directory| ("BYZANTINE_SCRATCH", directory.to_owned())));
    let named = |name: &str| given.iter().any(|variable| variable.name == name);
    own.retain(|(name, _)| !named(name) || *name == "LD_PRELOAD");
    let variable = |(name, value): (&str, String)| specs::variable(name, &value);
    own.into_iter().map(variable).collect()
}

fn mounts(spec: &Spec, files: &[FileMount]) -> Vec<VolumeMount> {
    let mut mounts = vec![mount("tmp", "/tmp")];
    if spec.app.determinism() == Determinism::Provided {
        mounts.push(mount("inputs", INPUTS));
    }
    let state = &spec.app.state;
    if let (StateType::Durable, Some(path)) = (state.kind, &state.mount_path) {
        mounts.push(mount("app", path));
    }
    for (i, file) in files.iter().enumerate() {
        mounts.push(read_only_mount(&format!("files-{i}"), &file.mount_path));
    }
    mounts
}

fn volumes(subject: Subject<'_>, app: &AppVersion, sources: &Sources) -> Vec<Volume> {
    let name = subject.name();
    let mut volumes = vec![
        config_volume(&name, &sources.config_key),
        specs::claim_volume("ledger", &sources.ledger_claim, false),
        token_volume(),
        sources.secrets.clone(),
        specs::memory_volume("inputs", "1Mi"),
        specs::empty_volume("tmp"),
    ];
    if subject.service.spec.app.state.kind.has_volume() {
        volumes.push(specs::claim_volume("app", &sources.app_claim, false));
    }
    for (i, file) in app.files.iter().enumerate() {
        volumes.push(file_volume(&format!("files-{i}"), file));
    }
    volumes
}

/// The configuration of this revision and no other.
fn config_volume(service: &str, key: &str) -> Volume {
    let item = |key: &str, path: &str| KeyToPath {
        key: key.to_owned(),
        path: path.to_owned(),
        ..KeyToPath::default()
    };
    let source = ConfigMapVolumeSource {
        name: names::config_map(service),
        items: Some(vec![item(key, "sidecar.yaml"), item("ca.crt", "ca.crt")]),
        ..ConfigMapVolumeSource::default()
    };
    Volume {
        config_map: Some(source),
        ..specs::volume("config")
    }
}

fn token_volume() -> Volume {
    let token = VolumeProjection {
        service_account_token: Some(ServiceAccountTokenProjection {
            audience: Some(names::TOKEN_AUDIENCE.to_owned()),
            expiration_seconds: Some(TOKEN_SECONDS),
            path: "token".to_owned(),
            ..ServiceAccountTokenProjection::default()
        }),
        ..VolumeProjection::default()
    };
    Volume {
        projected: Some(ProjectedVolumeSource {
            sources: Some(vec![token]),
            ..ProjectedVolumeSource::default()
        }),
        ..specs::volume("token")
    }
}

fn file_volume(name: &str, file: &FileMount) -> Volume {
    let mut volume = specs::volume(name);
    if let Some(map) = &file.config_map {
        volume.config_map = Some(ConfigMapVolumeSource {
            name: map.clone(),
            ..ConfigMapVolumeSource::default()
        });
    } else {
        volume.secret = Some(SecretVolumeSource {
            secret_name: file.secret.clone(),
            ..SecretVolumeSource::default()
        });
    }
    volume
}
