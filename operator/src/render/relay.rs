//! The relay of a service that names none: one pod, its settings, and its network.
//!
//! The pod makes its key in memory, and reports the public half as a termination message. So the
//! operator never sees the key, and the pod needs no volume that would tie it to a node. The pod lacks the
//! service's label, which selects the replicas.

use std::collections::BTreeMap;

use byzantine_proof::Membership;
use byzantine_resource::{API_VERSION, KIND};
use k8s_openapi::api::core::v1::ServiceSpec;
use serde_json::{Value, json};

use super::{Subject, epoch, placement, pod, policy, service, specs, verbatim, workload};
use crate::shared::object::{Kind, Object, compact};
use crate::shared::{digest, names};

/// The container that makes the key.
pub(crate) const KEYGEN: &str = "key";

/// The container of the relay itself.
pub(crate) const CONTAINER: &str = "relay";

/// The digest of the template from which the pod was made.
pub(crate) const TEMPLATE_ANNOTATION: &str = "byzantine.dev/relay-revision";

/// The pod's manifest. It is in the template, so that no pod can start with an earlier one.
const MANIFEST_ANNOTATION: &str = "byzantine.dev/relay-manifest";

const KEY: &str = "/run/key/relay.pem";
const CREDENTIALS: &str = "/run/credentials";

/// The relay finishes the outcalls under way, which take up to 30 s.
const STOP_SECONDS: u32 = 40;

/// The kinds and names of all its objects, apart from the pod.
pub(crate) fn object_names(service: &str) -> [(Kind, String); 5] {
    let name = names::relay(service);
    [
        (Kind::ConfigMap, name.clone()),
        (Kind::Service, name.clone()),
        (Kind::Service, names::relay_gateways(service)),
        (Kind::NetworkPolicy, name.clone()),
        (Kind::StatefulSet, name),
    ]
}

/// Where the sidecars reach it.
pub(crate) fn address(subject: Subject<'_>) -> String {
    let namespace = subject.service.namespace_name();
    let name = names::relay(&subject.name());
    format!("{name}.{namespace}.svc:{}", names::RELAY_PORT)
}

/// The objects besides its `StatefulSet`. It counts the votes of `members`, and of those that a gateway
/// proves to follow them.
pub(crate) fn surroundings(subject: Subject<'_>, members: &Membership) -> Vec<Object> {
    let (name, replicas) = (
        names::relay(&subject.name()),
        names::selector(&subject.name()),
    );
    let service = |name, port, selector| {
        let spec = ServiceSpec {
            ip_family_policy: Some(service::DUAL_STACK.to_owned()),
            selector: Some(selector),
            ports: Some(vec![port]),
            ..ServiceSpec::default()
        };
        service::object(name, subject.metadata(), spec)
    };
    // The prefix keeps service meshes from parsing the sidecars' TLS.
    let own = specs::service_port("tcp-relay", names::RELAY_PORT);
    let gateways = specs::service_port("http", names::HTTP_PORT);
    let mut objects = vec![
        epoch::members_config_map(subject, name.clone(), members, None),
        service(name.clone(), own, selector(subject)),
        service(
            names::relay_gateways(&subject.name()),
            gateways,
            replicas.clone(),
        ),
    ];
    if subject.service.spec.network_policy.enabled {
        let rule = |port| specs::ingress(port, Some(vec![specs::pods(replicas.clone())]));
        let rules = [names::RELAY_PORT, names::MESH_TUNNEL_PORT].map(rule);
        objects.push(policy::ingress_policy(
            subject,
            name,
            selector(subject),
            rules.into(),
        ));
    }
    objects
}

/// Keeps its one pod alive. Two would each get some of the votes.
pub(crate) fn stateful_set(subject: Subject<'_>, image: &str) -> Object {
    let annotations = json!({MANIFEST_ANNOTATION: manifest(subject)});
    let metadata = json!({"labels": selector(subject), "annotations": annotations});
    let mut template = json!({"metadata": metadata, "spec": pod_spec(subject, image)});
    template["metadata"]["annotations"][TEMPLATE_ANNOTATION] = json!(digest::short(&template));
    let name = names::relay(&subject.name());
    workload::single_pod(name, subject.metadata(), selector(subject), &template, true)
}

fn selector(subject: Subject<'_>) -> BTreeMap<String, String> {
    specs::entry(names::RELAY_LABEL, &subject.name())
}

/// Only what the relay uses, so that no other edit of the spec replaces its pod.
fn manifest(subject: Subject<'_>) -> String {
    let mut upstreams = subject.service.spec.outbound.upstreams.clone();
    for upstream in &mut upstreams {
        if let Some(credential) = &mut upstream.credential {
            credential.file = Some(format!("{CREDENTIALS}/{}", upstream.name));
        }
    }
    let manifest = json!({
        "apiVersion": API_VERSION, "kind": KIND, "metadata": {"name": subject.name()},
        "spec": {
            "app": {"image": "unused", "timeout": "1h"},
            "outbound": {"paths": ["/"], "upstreams": upstreams},
        },
    });
    manifest.to_string()
}

fn pod_spec(subject: Subject<'_>, image: &str) -> Value {
    let template = &subject.service.spec.template;
    let keygen = ["keygen", "--relay", KEY, "--report=/dev/termination-log"];
    let mut pod = compact(json!({
        "automountServiceAccountToken": false,
        "enableServiceLinks": false,
        "terminationGracePeriodSeconds": STOP_SECONDS,
        "securityContext": pod::pod_security(template.cluster_assigns_user),
        "serviceAccountName": template.service_account_name,
        "priorityClassName": template.priority_class_name,
        "tolerations": template.tolerations,
        "imagePullSecrets": template.image_pull_secrets,
        "affinity": {"podAntiAffinity": placement::away_from_replicas(subject)},
        "initContainers": [container(image, KEYGEN, &keygen, &[specs::mount("key", "/run/key")])],
        "containers": [relay_container(subject, image)],
        "volumes": volumes(subject),
    }));
    verbatim::add_pull_secrets(&mut pod, subject.settings);
    pod
}

fn relay_container(subject: Subject<'_>, image: &str) -> Value {
    let (name, namespace) = (subject.name(), subject.service.namespace_name());
    let gateway = format!(
        "http://{}.{namespace}.svc:{}",
        names::relay_gateways(&name),
        names::HTTP_PORT
    );
    let policy = "--policy=/etc/members/policy";
    let words = [
        "relay",
        "--file=/etc/relay/manifest.json",
        policy,
        "--key",
        KEY,
        &gateway,
    ];
    let mounts = [
        ("key", "/run/key"),
        ("credentials", CREDENTIALS),
        ("manifest", "/etc/relay"),
        ("members", "/etc/members"),
    ];
    let mounts = mounts.map(|(volume, path)| specs::read_only_mount(volume, path));
    let mut relay = container(image, CONTAINER, &words, &mounts);
    relay["ports"] = json!([pod::container_port("relay", names::RELAY_PORT.into())]);
    let listens = json!({"port": names::RELAY_PORT});
    relay["startupProbe"] =
        json!({"tcpSocket": listens, "periodSeconds": 1, "failureThreshold": 120});
    relay
}

fn container(image: &str, name: &str, words: &[&str], mounts: &[impl serde::Serialize]) -> Value {
    json!({
        "name": name,
        "image": image,
        "args": words,
        "securityContext": pod::container_security(),
        "terminationMessagePolicy": specs::QUOTE_LOG,
        "resources": {"requests": {"cpu": "50m", "memory": "64Mi"}, "limits": {"memory": "512Mi"}},
        "volumeMounts": mounts,
    })
}

/// The kubelet updates the credentials and the members in a running pod.
fn volumes(subject: Subject<'_>) -> Value {
    let credentials = subject.service.spec.outbound.secret_keys().map(|(upstream, it)| {
        json!({"secret": {"name": it.name, "items": [{"key": it.key, "path": upstream.name}]}})
    });
    // The API server stores an empty list as null.
    let credentials = Some(Vec::from_iter(credentials)).filter(|it| !it.is_empty());
    let field = json!({"fieldPath": format!("metadata.annotations['{MANIFEST_ANNOTATION}']")});
    json!([
        specs::memory_volume("key", "1Mi"),
        {"name": "credentials", "projected": {"sources": credentials}},
        {"name": "manifest", "downwardAPI": {"items": [{"path": "manifest.json", "fieldRef": field}]}},
        {"name": "members", "configMap": {"name": names::relay(&subject.name())}},
    ])
}
