//! Reads the Kubernetes objects of a service, and copies them for a backup.

use serde_json::{Map, Value, json};

use crate::error::CliError;
use crate::kubernetes::kubectl::{Kubectl, REPLICA_LABEL, SERVICE_LABEL, STOPPED, name_of};

/// The prefix of the annotation value with which a backup stops a service.
pub(crate) const BACKUP_MARK: &str = "byz backup at";
/// The fields of a pod's spec that decide its node, its user and its access to images.
pub(crate) const POD_FIELDS: [&str; 9] = [
    "securityContext",
    "serviceAccountName",
    "imagePullSecrets",
    "nodeSelector",
    "affinity",
    "tolerations",
    "topologySpreadConstraints",
    "priorityClassName",
    "runtimeClassName",
];

/// Returns the data of a replica's newest `ControllerRevision`, which has its pod template and
/// sidecar configuration.
pub(crate) fn newest_revision(revisions: &[Value], ordinal: u64) -> Option<&Value> {
    let label = json!(ordinal.to_string());
    let own = revisions.iter();
    let own = own.filter(|it| it["metadata"]["labels"][REPLICA_LABEL] == label);
    // The StatefulSet's own revisions have the same labels.
    let own = own.filter(|it| it["data"]["template"].is_object());
    Some(&own.max_by_key(|it| it["revision"].as_i64())?["data"])
}

/// Copies an object with only these fields, and without the metadata that ties it to its cluster,
/// namespace or owner.
pub(crate) fn portable(object: &Value, fields: &[&str]) -> Value {
    let mut kept = only(object, &[&["apiVersion", "kind"], fields].concat());
    kept["metadata"] = only(&object["metadata"], &["name", "labels", "annotations"]);
    let annotations = kept["metadata"].get_mut("annotations");
    if let Some(annotations) = annotations.and_then(Value::as_object_mut) {
        annotations.retain(|key, _| key != STOPPED && !key.contains("kubernetes.io/"));
    }
    kept
}

pub(crate) fn only(object: &Value, fields: &[&str]) -> Value {
    let found = fields.iter();
    let found = found.filter_map(|it| Some(((*it).to_owned(), object.get(it)?.clone())));
    Value::Object(found.collect::<Map<_, _>>())
}

pub(crate) fn has_ended(pod: &Value) -> bool {
    let phase = &pod["status"]["phase"];
    phase == "Succeeded" || phase == "Failed"
}

pub(crate) fn is_being_deleted(object: &Value) -> bool {
    object["metadata"]["deletionTimestamp"].is_string()
}

/// Describes a `StatefulSet` or pod through which a replica may still write to its volumes, if one
/// exists.
pub(crate) async fn activity(kubectl: &Kubectl, name: &str) -> Result<Option<String>, CliError> {
    let selector = format!("{SERVICE_LABEL}={name},{REPLICA_LABEL}");
    let found = kubectl.list("statefulsets,pods", &selector).await?;
    let active = found.iter().find(|it| !has_ended(it));
    Ok(active.map(|it| format!("{} still exists; is the operator running?", name_of(it))))
}
