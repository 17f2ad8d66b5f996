//! The containers and objects that copy the data of an adopted Deployment, called the seed.
//!
//! Every replica keeps the seed on its ledger volume, as the base of its snapshots, and serves it to
//! replicas that join later. One more pod mounts the Deployment's claim, to read it or to replace it.

use serde_json::{Value, json};

use super::{AppVersion, Revision, Subject, hints, secret, workload};
use crate::object::{Kind, Object, compact};
use crate::{digest, names};

/// The port on which files are served.
pub(crate) const PORT: u16 = 15083;

/// Marks the pods that may serve and fetch them.
pub(crate) const LABEL: &str = "byzantine.dev/seed";

/// The digest of the template from which a copying pod was made.
pub(crate) const TEMPLATE_ANNOTATION: &str = "byzantine.dev/copy";

/// The container that fetches the seed in a replica's pod.
pub(crate) const CONTAINER: &str = "seed";

const LEDGER: &str = "/var/lib/byzantine";
const HOME: &str = "/var/lib/byzantine/seed";
const VOLUME: &str = "/volume";

/// Seconds that a replica may take to fetch the seed before it starts over.
const FETCH_SECONDS: u32 = 24 * 60 * 60;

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

/// The name of the Service, the network policy and the `StatefulSet`.
pub(crate) fn name(service: &str) -> String {
    format!("{service}-seed")
}

/// Where a replica has the seed, which is the base of the app's directory.
pub(super) fn base() -> std::path::PathBuf {
    format!("{HOME}/files").into()
}

/// Changes a replica's template so that the app starts only when the seed is there.
pub(super) fn add(template: &mut Value, subject: Subject<'_>, seed: &str) {
    template["metadata"]["labels"][LABEL] = json!(subject.name());
    let pod = &mut template["spec"];
    let words = linked(subject, &["seed", HOME, "--seed", seed]);
    let mut container = container(pod, CONTAINER, &words, &ledger_mount());
    container["restartPolicy"] = json!("Always");
    container["startupProbe"] = json!({
        "tcpSocket": {"port": PORT},
        "periodSeconds": 1,
        "failureThreshold": FETCH_SECONDS,
    });
    if let Some(containers) = pod["initContainers"].as_array_mut() {
        containers.insert(1, container);
    }
}

/// The name that resolves to all pods with files, and the policy that admits only each other.
pub(crate) fn network(subject: Subject<'_>) -> Vec<Object> {
    let (name, pods) = (name(&subject.name()), json!({LABEL: subject.name()}));
    let object = |kind, spec| {
        let body = json!({"metadata": subject.metadata(), "spec": spec});
        Object::new(kind, name.clone(), body)
    };
    let service = json!({
        "clusterIP": "None",
        "publishNotReadyAddresses": true,
        "selector": pods,
        "ports": [{"name": "seed", "protocol": "TCP", "port": PORT, "targetPort": PORT}],
    });
    let policy = json!({
        "podSelector": {"matchLabels": pods},
        "policyTypes": ["Ingress"],
        "ingress": [{
            "from": [{"podSelector": {"matchLabels": pods}}],
            "ports": [{"protocol": "TCP", "port": PORT}],
        }],
    });
    let mut objects = vec![object(Kind::Service, service)];
    let is_guarded = subject.service.spec.network_policy.enabled;
    objects.extend(is_guarded.then(|| object(Kind::NetworkPolicy, policy)));
    objects
}

/// Reads the Deployment's volume, reports its digest as a termination message, and serves it.
pub(crate) fn reader(subject: Subject<'_>, origin: Origin<'_>, runs: bool) -> Object {
    let inspect = ["inspect", VOLUME, "/dev/termination-log"].map(str::to_owned);
    let offer = linked(subject, &["offer", VOLUME]);
    on_origin(subject, (origin, true), [&inspect, &offer], runs)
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
    on_origin(
        subject,
        (origin, false),
        [&import, &["wait".to_owned()]],
        runs,
    )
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
    let mut pod = replica_pod(subject, ordinal);
    pod["containers"] = json!([container(&pod, "export", &words, &ledger_mount())]);
    pod["initContainers"] = Value::Null;
    let claim = json!({"claimName": ledger});
    let ledger = json!({"name": "ledger", "persistentVolumeClaim": claim});
    let labels = json!(names::replica_labels(&subject.name(), ordinal));
    workload::stateful_set(subject, ordinal, &template(subject, labels, pod, &ledger))
}

fn on_origin(
    subject: Subject<'_>,
    (origin, read_only): (Origin<'_>, bool),
    [first, second]: [&[String]; 2],
    runs: bool,
) -> Object {
    let read_only = read_only.then_some(true);
    let mount = compact(json!({
        "name": "data", "mountPath": VOLUME, "subPath": origin.sub_path, "readOnly": read_only,
    }));
    let mut pod = replica_pod(subject, 0);
    pod["containers"] = json!([container(&pod, "serve", second, &mount)]);
    pod["initContainers"] = json!([container(&pod, "copy", first, &mount)]);
    pod["nodeSelector"] = json!(subject.service.spec.template.node_selector);
    pod["topologySpreadConstraints"] = Value::Null;
    // Another `fsGroup` than the Deployment's would change the owners of its files.
    pod["securityContext"] =
        json!({"runAsNonRoot": true, "seccompProfile": {"type": "RuntimeDefault"}});
    for (key, value) in origin.security.as_object().into_iter().flatten() {
        pod["securityContext"][key] = value.clone();
    }
    let claim = json!({"claimName": origin.claim, "readOnly": read_only});
    let volume = compact(json!({"name": "data", "persistentVolumeClaim": claim}));
    let name = name(&subject.name());
    let labels = json!({"byzantine.dev/origin": subject.name()});
    let spec = json!({
        "replicas": u32::from(runs),
        "serviceName": name,
        "podManagementPolicy": "Parallel",
        "updateStrategy": {"type": "OnDelete"},
        "revisionHistoryLimit": 1,
        "selector": {"matchLabels": labels},
        "template": hints::added(&template(subject, labels, pod, &volume)),
    });
    let body = json!({"metadata": subject.metadata(), "spec": spec});
    Object::new(Kind::StatefulSet, name, body)
}

/// The copying pods have a replica's sidecar image, user, placement and pull secrets.
fn replica_pod(subject: Subject<'_>, ordinal: u32) -> Value {
    let spec = &subject.service.spec;
    let app = AppVersion::wanted(spec, ordinal);
    Revision::new(subject, ordinal, app, &spec.http).template["spec"].take()
}

fn template(subject: Subject<'_>, mut labels: Value, mut pod: Value, volume: &Value) -> Value {
    labels[LABEL] = json!(subject.name());
    pod["volumes"] = json!([volume, secret::volume(&subject.name())]);
    let annotations = json!({TEMPLATE_ANNOTATION: digest::short(&pod)});
    compact(json!({"metadata": {"labels": labels, "annotations": annotations}, "spec": pod}))
}

/// A container that runs `copy` as the user of the pod's sidecar.
fn container(pod: &Value, name: &str, words: &[String], mount: &Value) -> Value {
    let sidecar = &pod["initContainers"][0];
    let secret = json!({"name": "randomness", "mountPath": secret::DIRECTORY, "readOnly": true});
    compact(json!({
        "name": name,
        "image": sidecar["image"],
        "args": ([&["copy".to_owned()], words].concat()),
        "resources": {
            "requests": {"cpu": "10m", "memory": "32Mi"},
            "limits": sidecar["resources"]["limits"],
        },
        "securityContext": sidecar["securityContext"],
        "terminationMessagePolicy": "FallbackToLogsOnError",
        "volumeMounts": [mount, secret],
    }))
}

fn ledger_mount() -> Value {
    json!({"name": "ledger", "mountPath": LEDGER})
}

/// The words, followed by the options with which the pods find and admit each other.
fn linked(subject: Subject<'_>, words: &[&str]) -> Vec<String> {
    let (name, namespace) = (name(&subject.name()), subject.service.namespace_name());
    let options = [
        format!("--host={name}.{namespace}.svc"),
        format!("--port={PORT}"),
        format!("--secret={}/{}", secret::DIRECTORY, secret::KEY),
    ];
    let words = words.iter().map(|word| (*word).to_owned());
    words.chain(options).collect()
}
