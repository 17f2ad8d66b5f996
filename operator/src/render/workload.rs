//! One `StatefulSet` a replica: a template of its own, and a pod that comes back without the
//! operator.

use std::collections::BTreeMap;

use k8s_openapi::api::apps::v1::{StatefulSet, StatefulSetSpec, StatefulSetUpdateStrategy};
use kube::core::ObjectMeta;
use serde_json::{Value, json};

use super::{Subject, hints, specs};
use crate::shared::names;
use crate::shared::object::{Kind, Object};

/// The `StatefulSet` that keeps a replica's pod alive. Its template says what the *next* pod is,
/// so it changes only when the pod is about to be replaced.
pub(crate) fn stateful_set(subject: Subject<'_>, ordinal: u32, template: &Value) -> Object {
    let name = names::replica(&subject.name(), ordinal);
    let selector = names::replica_selector(&subject.name(), ordinal);
    let metadata = subject.replica_metadata(ordinal);
    single_pod(name, metadata, selector, template, true)
}

/// A `StatefulSet` that never replaces its pod, and has none unless it `runs`.
pub(super) fn single_pod(
    name: String,
    metadata: ObjectMeta,
    selector: BTreeMap<String, String>,
    template: &Value,
    runs: bool,
) -> Object {
    let spec = StatefulSetSpec {
        replicas: Some(runs.into()),
        service_name: Some(name.clone()),
        pod_management_policy: Some("Parallel".to_owned()),
        update_strategy: Some(StatefulSetUpdateStrategy {
            type_: Some("OnDelete".to_owned()),
            rolling_update: None,
        }),
        revision_history_limit: Some(1),
        selector: specs::matching(selector),
        ..StatefulSetSpec::default()
    };
    let mut body = json!(StatefulSet {
        metadata,
        spec,
        status: None,
    });
    // The template may be a stored one, with fields that `k8s-openapi` does not know.
    body["spec"]["template"] = hints::added(template);
    Object::new(Kind::StatefulSet, name, body)
}
