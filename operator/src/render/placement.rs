//! On which nodes a replica may run, and next to whom.

use std::collections::BTreeMap;

use byzantine_resource::Spec;
use k8s_openapi::api::core::v1::{
    NodeSelectorRequirement, NodeSelectorTerm, PodAffinityTerm, PodAntiAffinity,
    TopologySpreadConstraint, WeightedPodAffinityTerm,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use serde_json::{Value, json};

use super::{Subject, append, specs};
use crate::shared::names;
use crate::shared::object::is_empty;

const HOST: &str = "kubernetes.io/hostname";
const PREFERRED: &str = "preferredDuringSchedulingIgnoredDuringExecution";
const REQUIRED: &str = "requiredDuringSchedulingIgnoredDuringExecution";

/// The service's node selector, with the replica's own entries.
pub(crate) fn node_selector(spec: &Spec, ordinal: u32) -> Option<BTreeMap<String, String>> {
    let mut nodes = spec.template.node_selector.clone();
    let own = spec.override_of(ordinal);
    nodes.extend(own.map_or_default(|own| own.node_selector.clone()));
    Some(nodes).filter(|it| !it.is_empty())
}

/// One replica a node, spread over zones as far as there are any, unless the user spreads them.
pub(super) fn default_spread(subject: Subject<'_>) -> Option<Vec<TopologySpreadConstraint>> {
    let over = |key: &str| TopologySpreadConstraint {
        max_skew: 1,
        topology_key: key.to_owned(),
        when_unsatisfiable: "ScheduleAnyway".to_owned(),
        label_selector: Some(replicas(subject)),
        ..TopologySpreadConstraint::default()
    };
    (!is_spread_by_user(subject)).then(|| vec![over(HOST), over("topology.kubernetes.io/zone")])
}

/// The user's spread constraints.
pub(super) fn own_spread(subject: Subject<'_>) -> Value {
    let template = &subject.service.spec.template;
    let mut own = template.topology_spread_constraints.clone();
    // Without a selector, a constraint counts no pods. A strict one stays so: it could otherwise
    // keep a running replica from being scheduled again.
    let lenient = own
        .iter_mut()
        .filter(|it| it["whenUnsatisfiable"] != "DoNotSchedule");
    for constraint in lenient.filter_map(Value::as_object_mut) {
        constraint
            .entry("labelSelector")
            .or_insert(json!(replicas(subject)));
    }
    own.into()
}

/// Makes a pod prefer a node without another replica. The spread constraints do not suffice: the
/// scheduler applies neither to a node that has no zone label.
pub(super) fn prefer_own_node(pod: &mut Value, subject: Subject<'_>) {
    if !is_spread_by_user(subject) {
        pod["affinity"]["podAntiAffinity"] = away_from_replicas(subject);
    }
}

/// The anti-affinity that prefers a node without any of the service's replicas.
pub(super) fn away_from_replicas(subject: Subject<'_>) -> Value {
    let term = WeightedPodAffinityTerm {
        weight: 100,
        pod_affinity_term: PodAffinityTerm {
            label_selector: Some(replicas(subject)),
            topology_key: HOST.to_owned(),
            ..PodAffinityTerm::default()
        },
    };
    json!(PodAntiAffinity {
        preferred_during_scheduling_ignored_during_execution: Some(vec![term]),
        ..PodAntiAffinity::default()
    })
}

/// Keeps a pod away from a node.
pub(super) fn avoid(pod: &mut Value, node: &str) {
    let terms = &mut pod["affinity"]["nodeAffinity"][REQUIRED]["nodeSelectorTerms"];
    if is_empty(terms) {
        *terms = json!([NodeSelectorTerm::default()]);
    }
    // A node needs to match only one of the terms.
    for term in terms.as_array_mut().into_iter().flatten() {
        append(&mut term["matchFields"], away_from(node));
    }
}

/// Undoes [`avoid`].
pub(crate) fn stop_avoiding(pod: &mut Value, node: &str) {
    let Some(Value::Object(affinity)) = pod.pointer_mut("/affinity/nodeAffinity") else {
        return;
    };
    let terms = affinity.get_mut(REQUIRED);
    let terms = terms.and_then(|it| it.get_mut("nodeSelectorTerms")?.as_array_mut());
    let mut admits_all = false;
    for term in terms.into_iter().flatten().filter_map(Value::as_object_mut) {
        let fields = term.get_mut("matchFields").and_then(Value::as_array_mut);
        let added = fields.and_then(|it| it.pop_if(|last| *last == away_from(node)));
        if added.is_some() {
            term.retain(|_, it| !is_empty(it));
            admits_all |= term.is_empty();
        }
    }
    // An empty term would match no node.
    if admits_all {
        affinity.remove(REQUIRED);
    }
    if let Some(affinity) = pod["affinity"].as_object_mut() {
        affinity.retain(|_, it| !is_empty(it));
    }
}

/// Keeps a pod to the nodes of an architecture, unless its node selector names one.
pub(crate) fn keep_to_architecture(pod: &mut Value, architecture: &str) {
    let selected = &mut pod["nodeSelector"][names::ARCHITECTURE_LABEL];
    if selected.is_null() {
        *selected = json!(architecture);
    }
}

/// Draws a pod to the nodes of an architecture. Those may be full or tainted, so others stay allowed.
pub(crate) fn prefer_architecture(pod: &mut Value, architecture: &str) {
    let same =
        json!({"key": names::ARCHITECTURE_LABEL, "operator": "In", "values": [architecture]});
    let term = json!({"weight": 100, "preference": {"matchExpressions": [same]}});
    append(&mut pod["affinity"]["nodeAffinity"][PREFERRED], term);
}

fn away_from(node: &str) -> Value {
    json!(NodeSelectorRequirement {
        key: "metadata.name".to_owned(),
        operator: "NotIn".to_owned(),
        values: Some(specs::strings(&[node])),
    })
}

fn replicas(subject: Subject<'_>) -> LabelSelector {
    specs::matching(names::selector(&subject.name()))
}

fn is_spread_by_user(subject: Subject<'_>) -> bool {
    let template = &subject.service.spec.template;
    !template.topology_spread_constraints.is_empty()
        || template.affinity.contains_key("podAntiAffinity")
}
