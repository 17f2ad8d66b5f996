//! The names, labels and ports of everything that belongs to a service on Kubernetes.

use std::collections::BTreeMap;
use std::fmt::Display;

/// The field manager of all the operator's writes.
pub const FIELD_MANAGER: &str = "byzantine-operator";

/// Which service an object belongs to.
pub const SERVICE_LABEL: &str = "byzantine.dev/service";

/// Which replica an object belongs to.
pub const REPLICA_LABEL: &str = "byzantine.dev/replica";

/// On the pod of the operator's relay: its service. That pod has no [`SERVICE_LABEL`].
pub const RELAY_LABEL: &str = "byzantine.dev/relay";

/// Marks the namespaces that may read metrics, where network policies are enforced.
pub const MONITORING_LABEL: &str = "byzantine.dev/monitoring";

/// The template revision that a pod was made from.
pub const REVISION_ANNOTATION: &str = "byzantine.dev/revision";

/// On a `ControllerRevision`: why the revision failed. A failed revision is not tried again.
pub const FAILED_ANNOTATION: &str = "byzantine.dev/failed";

/// The incarnation for which a ledger volume was made.
pub const INCARNATION_ANNOTATION: &str = "byzantine.dev/incarnation";

/// On a ledger claim: the [`ClaimRecord`](crate::ClaimRecord).
pub const RECORD_ANNOTATION: &str = "byzantine.dev/record";

/// On a resource, with any value: all its pods are stopped.
pub const STOPPED_ANNOTATION: &str = "byzantine.dev/stopped";

/// On a resource: the node that a replica's current incarnation must not run on.
pub fn avoid_node_annotation(ordinal: impl Display) -> String {
    format!("byzantine.dev/avoid-node.{ordinal}")
}

/// The label of a node that names its architecture.
pub const ARCHITECTURE_LABEL: &str = "kubernetes.io/arch";

/// The gateway's port.
pub const HTTP_PORT: u16 = 15080;

/// The port for the other replicas.
pub const PEER_PORT: u16 = 15081;

/// The port for metrics, health and status.
pub const ADMIN_PORT: u16 = 15082;

/// The port at which a relay takes votes.
pub const RELAY_PORT: u16 = 15084;

/// The port on which Istio's ambient mode delivers all traffic from within the mesh (HBONE).
pub const MESH_TUNNEL_PORT: u16 = 15008;

/// The enrolment server's port.
pub const ENROLMENT_PORT: u16 = 8443;

/// The audience of the tokens with which sidecars enrol.
pub const TOKEN_AUDIENCE: &str = "byzantine-operator";

/// `ConfigMap` with the sidecars' configuration and the CA of the enrolment server.
pub fn config_map(service: &str) -> String {
    format!("{service}-byzantine")
}

/// `ConfigMap` with the membership of an epoch.
pub fn epoch_config_map(service: &str, epoch: u64) -> String {
    format!("{}{epoch}", epoch_prefix(service))
}

/// How the names of those `ConfigMap`s begin.
pub fn epoch_prefix(service: &str) -> String {
    format!("{service}-epoch-")
}

/// `ConfigMap` with the public keys that are pinned while others are missing.
pub fn enrolment_config_map(service: &str) -> String {
    format!("{service}-enrolment")
}

const RECOVERY_PIN: &str = "recovery-";

/// The key under which `byz recover` pins a recovery's digest in that `ConfigMap`.
pub fn recovery_pin(digest: &str) -> String {
    format!("{RECOVERY_PIN}{digest:.16}")
}

/// The digests of the recoveries among the pins. A replica that joins needs all of them.
pub fn recoveries(pins: &BTreeMap<String, String>) -> Vec<String> {
    let pinned = pins.iter().filter(|(key, _)| key.starts_with(RECOVERY_PIN));
    pinned.map(|(_, digest)| digest.clone()).collect()
}

/// The Secret from which the apps' randomness is made.
pub fn secret(service: &str) -> String {
    format!("{service}-randomness")
}

/// A Secret that a rotation has created.
pub fn later_secret(service: &str, name: impl Display) -> String {
    format!("{}-{name}", secret(service))
}

/// The `ConfigMap` that keeps the Secret from being garbage collected while it exists.
pub fn secret_owner(service: &str) -> String {
    format!("{service}-randomness-owner")
}

/// The `ConfigMap` whose presence warns that the Secret would be deleted with the resource, despite
/// `Retain`.
pub fn secret_warning(service: &str) -> String {
    format!("{service}-randomness-warning")
}

/// The replica's peer Service and `StatefulSet`.
pub fn replica(service: &str, ordinal: u32) -> String {
    format!("{service}-{ordinal}")
}

/// The Service through which replicas that run elsewhere reach this one.
pub fn external_peer(service: &str, ordinal: u32) -> String {
    format!("{service}-{ordinal}-peer")
}

/// The Service through which clients reach this replica's gateway.
pub fn gateway(service: &str, ordinal: u32) -> String {
    format!("{service}-{ordinal}-http")
}

/// The replica's pod.
pub fn pod(service: &str, ordinal: u32) -> String {
    format!("{service}-{ordinal}-0")
}

/// The `StatefulSet`, Service, `ConfigMap` and network policy of the operator's relay.
pub fn relay(service: &str) -> String {
    format!("{service}-relay")
}

/// The pod of that relay.
pub fn relay_pod(service: &str) -> String {
    format!("{service}-relay-0")
}

/// The Service through which that relay reaches the gateways.
pub fn relay_gateways(service: &str) -> String {
    format!("{service}-relay-gateways")
}

/// The container of a reader.
pub fn reader(index: u32) -> String {
    format!("reader-{index}")
}

/// Whether a container has the name of a reader.
pub fn is_reader(container: &str) -> bool {
    let index = container.strip_prefix("reader-");
    index.is_some_and(|it| it.parse::<u32>().is_ok())
}

/// The ledger claim of the replica's first incarnation.
pub fn ledger_claim(service: &str, ordinal: impl Display) -> String {
    format!("{service}-{ordinal}-ledger")
}

/// The app claim of the replica's first incarnation.
pub fn app_claim(service: &str, ordinal: impl Display) -> String {
    format!("{service}-{ordinal}-app")
}

/// The name of an app claim for one app version. Version labels contain no dash, so the replica's
/// name still ends at the last dash.
pub fn with_version(claim: String, version: &str) -> String {
    match version {
        byzantine_proof::INITIAL_VERSION => claim,
        _ => format!("{claim}.{version}"),
    }
}

/// Argo CD treats an object that has this label and no owner as its own, and prunes it if it is not
/// in Git.
const INSTANCE_LABEL: &str = "app.kubernetes.io/instance";

/// The labels of the objects that are deleted with the resource.
pub fn labels(service: &str) -> BTreeMap<String, String> {
    [
        ("app.kubernetes.io/name", "byzantine"),
        (INSTANCE_LABEL, service),
        ("app.kubernetes.io/managed-by", FIELD_MANAGER),
        (SERVICE_LABEL, service),
    ]
    .map(|(key, value)| (key.to_owned(), value.to_owned()))
    .into()
}

/// The labels of one replica's objects.
pub fn replica_labels(service: &str, ordinal: u32) -> BTreeMap<String, String> {
    let mut labels = labels(service);
    labels.insert(REPLICA_LABEL.to_owned(), ordinal.to_string());
    labels
}

/// The labels of the objects that may outlive the resource.
pub fn lasting_labels(service: &str) -> BTreeMap<String, String> {
    let mut labels = labels(service);
    labels.remove(INSTANCE_LABEL);
    labels
}

/// The labels of a replica's volumes.
pub fn volume_labels(service: &str, ordinal: impl Display) -> BTreeMap<String, String> {
    let mut labels = lasting_labels(service);
    labels.insert(REPLICA_LABEL.to_owned(), ordinal.to_string());
    labels
}

/// Selects the service's pods.
pub fn selector(service: &str) -> BTreeMap<String, String> {
    BTreeMap::from([(SERVICE_LABEL.to_owned(), service.to_owned())])
}

/// Selects the replica's pod.
pub fn replica_selector(service: &str, ordinal: u32) -> BTreeMap<String, String> {
    let mut selector = selector(service);
    selector.insert(REPLICA_LABEL.to_owned(), ordinal.to_string());
    selector
}
