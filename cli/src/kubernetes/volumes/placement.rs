//! Decides on which nodes a pod that mounts a replica's volumes can run.

use byzantine_resource::ClaimRecord;
use byzantine_resource::names::{self, ARCHITECTURE_LABEL};
use serde_json::{Value, json};

use crate::kubernetes::kubectl::{Kubectl, has_condition, items, name_of};

const REQUIRED: &str = "requiredDuringSchedulingIgnoredDuringExecution";
const PREFERRED: &str = "preferredDuringSchedulingIgnoredDuringExecution";

/// Keeps pods to the architecture in the operator's record of a service, because a new volume may be
/// tied to the node of its first pod.
pub(crate) async fn keep_to_architecture(
    kubectl: &Kubectl,
    pods: &mut [Value],
    record: &ClaimRecord,
) {
    let Some(architecture) = record.architecture() else {
        return;
    };
    // The user may lack the right to list nodes.
    let selector = format!("{ARCHITECTURE_LABEL}={architecture}");
    let nodes = kubectl.list("nodes", &selector).await;
    let is_present = nodes.is_ok_and(|it| !it.is_empty());
    for pod in pods {
        choose(&mut pod["spec"], architecture, is_present);
    }
}

/// Requires the architecture if the cluster has such a node. Otherwise only prefers it, so that a
/// backup can be restored on another architecture.
fn choose(pod: &mut Value, architecture: &str, is_present: bool) {
    if pod["nodeSelector"][ARCHITECTURE_LABEL].is_string() {
        return;
    }
    if is_present {
        pod["nodeSelector"][ARCHITECTURE_LABEL] = json!(architecture);
        return;
    }
    let same = json!({"key": ARCHITECTURE_LABEL, "operator": "In", "values": [architecture]});
    let term = json!({"weight": 100, "preference": {"matchExpressions": [same]}});
    let terms = &mut pod["affinity"]["nodeAffinity"][PREFERRED];
    *terms = items(terms).cloned().chain([term]).collect();
}

/// Allows the node that a replacement had to leave. The replica's volume may be there, and Karpenter
/// adds no node for a pod that names one.
pub(crate) fn allow_avoided_node(mut pod: Value, resource: &Value, ordinal: u64) -> Value {
    let node = &resource["metadata"]["annotations"][names::avoid_node_annotation(ordinal)];
    let away = json!({"key": "metadata.name", "operator": "NotIn", "values": [node]});
    let Some(Value::Object(affinity)) = pod.pointer_mut("/affinity/nodeAffinity") else {
        return pod;
    };
    let terms = affinity.get_mut(REQUIRED);
    let terms = terms.and_then(|it| it.get_mut("nodeSelectorTerms")?.as_array_mut());
    let mut admits_all = false;
    for term in terms.into_iter().flatten().filter_map(Value::as_object_mut) {
        if let Some(Value::Array(fields)) = term.get_mut("matchFields") {
            fields.retain(|it| *it != away);
            term.retain(|_, it| *it != json!([]));
            admits_all |= term.is_empty();
        }
    }
    // An empty term would match no node.
    if admits_all {
        affinity.remove(REQUIRED);
    }
    pod
}

/// Returns the name of the pod's node if that node is not ready.
pub(crate) fn dead_node<'a>(pod: &'a Value, nodes: &[&Value]) -> Option<&'a str> {
    let is_down = |node: &&str| {
        nodes
            .iter()
            .any(|it| name_of(it) == *node && !has_condition(it, "Ready"))
    };
    pod["spec"]["nodeName"].as_str().filter(is_down)
}

/// Returns the `PersistentVolume` that is bound to `claim`.
pub(crate) fn volume_of<'a>(volumes: &'a Value, namespace: &str, claim: &str) -> Option<&'a Value> {
    items(&volumes["items"]).find(|volume| {
        let bound = &volume["spec"]["claimRef"];
        bound["name"] == claim
            && bound["namespace"] == namespace
            && volume["status"]["phase"] == "Bound"
    })
}

/// Returns the reason why no new pod could mount the volume, if there is one. A volume on a node's
/// own disk requires that this node accepts new pods.
pub(crate) fn mount_obstacle(
    volume: &Value,
    nodes: &[&Value],
    tolerations: &Value,
) -> Option<String> {
    let terms = &volume["spec"]["nodeAffinity"]["required"]["nodeSelectorTerms"];
    if !terms.is_array() || nodes.is_empty() {
        return None;
    }
    let mut why = "no node of the cluster can mount it".to_owned();
    for node in nodes
        .iter()
        .filter(|node| items(terms).any(|it| may_select(it, node)))
    {
        let taints = items(&node["spec"]["taints"]);
        let mut taints = taints.filter(|it| it["effect"] != "PreferNoSchedule");
        let barring = taints.find(|taint| !items(tolerations).any(|it| tolerates(it, taint)));
        let key = barring?["key"].as_str()?;
        why = format!("its node {} has the taint {key}", name_of(node));
    }
    Some(why)
}

/// Returns true if the node may match a term of a volume's node affinity. Volumes use the operator
/// `In`; any other requirement counts as met.
fn may_select(term: &Value, node: &Value) -> bool {
    let mut required = items(&term["matchExpressions"]).filter(|it| it["operator"] == "In");
    required.all(|it| {
        let label = &node["metadata"]["labels"][it["key"].as_str().unwrap_or_default()];
        items(&it["values"]).any(|value| value == label)
    })
}

fn tolerates(toleration: &Value, taint: &Value) -> bool {
    let text = |object: &Value, field| object[field].as_str().unwrap_or_default().to_owned();
    let covers = |field| [String::new(), text(taint, field)].contains(&text(toleration, field));
    let has_value =
        toleration["operator"] == "Exists" || text(toleration, "value") == text(taint, "value");
    covers("key") && covers("effect") && has_value
}

#[cfg(test)]
mod tests {
    use super::*;

    fn requiring(term: &Value) -> Value {
        json!({"affinity": {"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": [term]}}}})
    }

    #[test]
    fn only_the_avoided_node_is_dropped_from_an_affinity() {
        let resource = json!({"metadata": {"annotations": {"byzantine.dev/avoid-node.2": "old"}}});
        let allow = |pod| allow_avoided_node(pod, &resource, 2);
        let away = |node| json!({"key": "metadata.name", "operator": "NotIn", "values": [node]});
        let both = requiring(&json!({"matchFields": [away("own"), away("old")]}));
        assert_eq!(
            allow(both),
            requiring(&json!({"matchFields": [away("own")]}))
        );
        let alone = allow(requiring(&json!({"matchFields": [away("old")]})));
        assert_eq!(alone, json!({"affinity": {"nodeAffinity": {}}}));
        assert_eq!(allow(json!({})), json!({}));
    }

    #[test]
    fn the_architecture_is_required_where_it_exists_and_preferred_elsewhere() {
        let chosen = |mut pod, is_present| {
            choose(&mut pod, "arm64", is_present);
            pod
        };
        let selecting = |it| json!({"nodeSelector": {ARCHITECTURE_LABEL: it}});
        assert_eq!(chosen(json!({}), true), selecting("arm64"));
        assert_eq!(chosen(selecting("amd64"), true), selecting("amd64"));
        let own = json!({"affinity": {"nodeAffinity": {PREFERRED: [{"weight": 1}]}}});
        let pod = chosen(own, false);
        let terms = &pod["affinity"]["nodeAffinity"][PREFERRED];
        assert_eq!(
            (&terms[0], &pod["nodeSelector"]),
            (&json!({"weight": 1}), &Value::Null)
        );
        let added = &terms[1]["preference"]["matchExpressions"][0];
        assert_eq!(added["values"], json!(["arm64"]));
    }
}
