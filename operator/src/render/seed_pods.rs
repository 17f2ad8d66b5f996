//! The pods that carry the [seed](super::seed) between a Deployment's claim and the replicas, and
//! their network.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{
    PodSecurityContext, PodTemplateSpec, ServiceSpec, Volume, VolumeMount,
};
use kube::core::ObjectMeta;
use serde_json::{Value, json};

use super::seed::{HOME, LABEL, LEDGER, PORT, container, ledger_mount, linked, name};
use super::{AppVersion, Revision, Subject, policy, secret, service, specs, workload};
use crate::crd::operation;
use crate::shared::object::{Object, compact};
use crate::shared::{digest, names};

/// The digest of the template from which a copying pod was made.
pub(crate) const TEMPLATE_ANNOTATION: &str = "byzantine.dev/copy";

/// The container that reads or replaces the files on the Deployment's volume.
pub(crate) const COPIER: &str = "copy";

/// The container that serves a replica's snapshot.
pub(crate) const EXPORTER: &str = "export";

const VOLUME: &str = "/volume";

/// The volume of a Deployment.
#[derive(Clone, Copy)]
pub(crate) struct Origin<'a> {
    pub(crate) claim: &'a str,
    pub(crate) sub_path: Option<&'a str>,
    /// The security context of the Deployment's pods.
    pub(crate) security: &'a Value,
}

/// The snapshot that returns to a Deployment.
#[derive(Clone, Copy)]
pub(crate) struct Export<'a> {
    pub(crate) seed: &'a str,
    pub(crate) snapshot: &'a str,
    /// The app version that took it.
    pub(crate) label: &'a str,
    /// How many replicas must offer the same files.
    pub(crate) agree: u32,
}

/// What a pod does with the Deployment's volume.
struct Job {
    read_only: bool,
    /// The arguments of its init container.
    first: Vec<String>,
    /// The arguments of its main container.
    then: Vec<String>,
}

/// The name that resolves to all pods with files, and the policy that admits only each other.
pub(crate) fn network(subject: Subject<'_>) -> Vec<Object> {
    let (name, pods) = (name(&subject.name()), specs::entry(LABEL, &subject.name()));
    let spec = ServiceSpec {
        cluster_ip: Some("None".to_owned()),
        publish_not_ready_addresses: Some(true),
        selector: Some(pods.clone()),
        ports: Some(vec![specs::service_port("seed", PORT)]),
        ..ServiceSpec::default()
    };
    let mut objects = vec![service::object(name.clone(), subject.metadata(), spec)];
    if subject.service.spec.network_policy.enabled {
        let rule = specs::ingress(PORT, Some(vec![specs::pods(pods.clone())]));
        objects.push(policy::ingress_policy(subject, name, pods, vec![rule]));
    }
    objects
}

/// Reads the Deployment's volume, reports its digest as a termination message, and serves it.
pub(crate) fn reader(subject: Subject<'_>, origin: Origin<'_>, runs: bool) -> Object {
    let job = Job {
        read_only: true,
        first: specs::strings(&["inspect", VOLUME, "/dev/termination-log"]),
        then: linked(subject, &["offer", VOLUME]),
    };
    on_origin(subject, origin, &job, runs)
}

/// Replaces the files on the Deployment's volume in its init container.
pub(crate) fn writer(
    subject: Subject<'_>,
    origin: Origin<'_>,
    export: Export<'_>,
    runs: bool,
) -> Object {
    let mut import = linked(subject, &["import", VOLUME, "--seed", export.seed]);
    let agree = export.agree.to_string();
    import.extend(["--snapshot", export.snapshot, "--agree", &agree].map(str::to_owned));
    let job = Job {
        read_only: false,
        first: import,
        then: specs::strings(&["wait"]),
    };
    on_origin(subject, origin, &job, runs)
}

/// A replica's `StatefulSet` with a pod that only serves the snapshot.
pub(crate) fn exporter(
    subject: Subject<'_>,
    ordinal: u32,
    ledger: &str,
    export: Export<'_>,
) -> Object {
    let mut words = linked(subject, &["export", HOME, "--seed", export.seed]);
    let data = format!("{LEDGER}/data");
    words.extend(["--snapshot", export.snapshot, "--data", &data].map(str::to_owned));
    words.extend(["--label", export.label].map(str::to_owned));
    if operation::is_purged(export.label) {
        words.push("--without-base".to_owned());
    }
    let mut pod = replica_pod(subject, ordinal);
    pod["containers"] = json!([container(&pod, EXPORTER, &words, ledger_mount())]);
    pod["initContainers"] = Value::Null;
    let ledger = specs::claim_volume("ledger", ledger, false);
    let labels = names::replica_labels(&subject.name(), ordinal);
    workload::stateful_set(subject, ordinal, &template(subject, labels, pod, &ledger))
}

fn on_origin(subject: Subject<'_>, origin: Origin<'_>, job: &Job, runs: bool) -> Object {
    let mount = VolumeMount {
        sub_path: origin.sub_path.map(str::to_owned),
        read_only: job.read_only.then_some(true),
        ..specs::mount("data", VOLUME)
    };
    let mut pod = replica_pod(subject, 0);
    pod["containers"] = json!([container(&pod, "serve", &job.then, mount.clone())]);
    pod["initContainers"] = json!([container(&pod, COPIER, &job.first, mount)]);
    pod["nodeSelector"] = json!(subject.service.spec.template.node_selector);
    // It is no replica, and may have to share the node of the volume with one.
    pod["topologySpreadConstraints"] = Value::Null;
    // Another `fsGroup` than the Deployment's would change the owners of its files.
    pod["securityContext"] = json!(PodSecurityContext {
        run_as_non_root: Some(true),
        seccomp_profile: Some(specs::default_seccomp()),
        ..PodSecurityContext::default()
    });
    for (key, value) in origin.security.as_object().into_iter().flatten() {
        pod["securityContext"][key] = value.clone();
    }
    let volume = specs::claim_volume("data", origin.claim, job.read_only);
    let labels = specs::entry("byzantine.dev/origin", &subject.name());
    let mut template = template(subject, labels.clone(), pod, &volume);
    // The digest still covers this rule, so that the pod of an earlier operator is kept.
    if let Some(Value::Object(affinity)) = template["spec"].get_mut("affinity") {
        affinity.remove("podAntiAffinity");
    }
    let name = name(&subject.name());
    workload::single_pod(name, subject.metadata(), labels, &template, runs)
}

/// The copying pods have a replica's sidecar image, user, placement and pull secrets.
fn replica_pod(subject: Subject<'_>, ordinal: u32) -> Value {
    let spec = &subject.service.spec;
    let app = AppVersion::wanted(spec, ordinal);
    Revision::new(subject, ordinal, app, &spec.http).template["spec"].take()
}

/// The digest covers the pod's null fields: removing one instead would replace a running copy.
fn template(
    subject: Subject<'_>,
    mut labels: BTreeMap<String, String>,
    mut pod: Value,
    volume: &Volume,
) -> Value {
    labels.insert(LABEL.to_owned(), subject.name());
    pod["volumes"] = json!([volume, secret::volume(&subject.name())]);
    let metadata = ObjectMeta {
        labels: Some(labels),
        annotations: Some(specs::entry(TEMPLATE_ANNOTATION, &digest::short(&pod))),
        ..ObjectMeta::default()
    };
    let mut template = json!(PodTemplateSpec {
        metadata: Some(metadata),
        spec: None,
    });
    template["spec"] = compact(pod);
    template
}
