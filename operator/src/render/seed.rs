//! The containers that copy the data of an adopted Deployment, called the seed.
//!
//! Every replica keeps the seed on its ledger volume, as the base of its snapshots, and serves it to
//! replicas that join later. One more pod mounts the Deployment's claim, to read it or to replace it.
//! From a purge on, the snapshots have all files, and the replicas have no seed.

use k8s_openapi::api::core::v1::{
    Container, Probe, ResourceRequirements, TCPSocketAction, VolumeMount,
};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use serde_json::{Value, json};

use super::{Subject, secret, specs};
use crate::shared::containers::{self, SIDECAR};
use crate::shared::object::compact;

/// The port on which files are served.
pub(crate) const PORT: u16 = 15083;

/// Marks the pods that may serve and fetch them.
pub(crate) const LABEL: &str = "byzantine.dev/seed";

/// The container that fetches the seed in a replica's pod.
pub(crate) const CONTAINER: &str = "seed";

pub(super) const LEDGER: &str = "/var/lib/byzantine";
pub(super) const HOME: &str = "/var/lib/byzantine/seed";

/// Seconds that a replica may take to fetch the seed before it starts over.
const FETCH_SECONDS: i32 = 24 * 60 * 60;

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
    let probe = Probe {
        tcp_socket: Some(TCPSocketAction {
            port: specs::port_number(PORT),
            host: None,
        }),
        period_seconds: Some(1),
        failure_threshold: Some(FETCH_SECONDS),
        ..Probe::default()
    };
    let fetcher = Container {
        restart_policy: Some("Always".to_owned()),
        startup_probe: Some(probe),
        ..copier(CONTAINER, &words, ledger_mount())
    };
    let container = like_sidecar(pod, &fetcher);
    if let Some(containers) = pod["initContainers"].as_array_mut() {
        containers.insert(1, container);
    }
}

/// A container that runs `copy` as the user of the pod's sidecar.
pub(super) fn container(pod: &Value, name: &str, words: &[String], mount: VolumeMount) -> Value {
    like_sidecar(pod, &copier(name, words, mount))
}

fn copier(name: &str, words: &[String], mount: VolumeMount) -> Container {
    let requests = [("cpu", "10m"), ("memory", "32Mi")];
    let requests = requests.map(|(name, amount)| (name.to_owned(), Quantity(amount.to_owned())));
    Container {
        name: name.to_owned(),
        args: Some([&["copy".to_owned()], words].concat()),
        resources: Some(ResourceRequirements {
            requests: Some(requests.into()),
            ..ResourceRequirements::default()
        }),
        termination_message_policy: Some(specs::QUOTE_LOG.to_owned()),
        volume_mounts: Some(vec![mount, secret::mount()]),
        ..Container::default()
    }
}

/// Gives a container the image, limits and security context of the pod's sidecar.
fn like_sidecar(pod: &Value, container: &Container) -> Value {
    let (sidecar, mut container) = (containers::named(pod, SIDECAR), json!(container));
    container["image"] = sidecar["image"].clone();
    container["resources"]["limits"] = sidecar["resources"]["limits"].clone();
    container["securityContext"] = sidecar["securityContext"].clone();
    compact(container)
}

pub(super) fn ledger_mount() -> VolumeMount {
    specs::mount("ledger", LEDGER)
}

/// The words, followed by the options with which the pods find and admit each other.
pub(super) fn linked(subject: Subject<'_>, words: &[&str]) -> Vec<String> {
    let (name, namespace) = (name(&subject.name()), subject.service.namespace_name());
    let options = [
        format!("--host={name}.{namespace}.svc"),
        format!("--port={PORT}"),
        format!("--secret={}/{}", secret::DIRECTORY, secret::KEY),
    ];
    let words = words.iter().map(|word| (*word).to_owned());
    words.chain(options).collect()
}
