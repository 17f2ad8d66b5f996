//! On which nodes a replica may run, and next to whom.

use serde_json::{Value, json};

use super::{Revision, Subject, append};
use crate::names;
use crate::object::is_empty;

const HOST: &str = "kubernetes.io/hostname";

/// Adds what the spec says to a replica's pod spec.
pub(super) fn add(pod: &mut Value, subject: Subject<'_>, ordinal: u32) {
    let wanted = &subject.service.spec;
    let template = &wanted.template;
    let mut nodes = template.node_selector.clone();
    let own = wanted.override_of(ordinal);
    nodes.extend(own.map(|own| own.node_selector.clone()).unwrap_or_default());
    let fields = [
        ("nodeSelector", json!(nodes)),
        ("tolerations", json!(template.tolerations)),
        ("imagePullSecrets", json!(template.image_pull_secrets)),
        ("priorityClassName", json!(template.priority_class_name)),
        ("runtimeClassName", json!(template.runtime_class_name)),
        ("topologySpreadConstraints", spread(subject)),
        ("affinity", json!(template.affinity)),
    ];
    for (key, value) in fields {
        if !is_empty(&value) {
            pod[key] = value;
        }
    }
}

fn replicas(subject: Subject<'_>) -> Value {
    json!({"matchLabels": names::selector(&subject.name())})
}

fn is_spread_by_user(subject: Subject<'_>) -> bool {
    let template = &subject.service.spec.template;
    !template.topology_spread_constraints.is_empty()
        || template.affinity.contains_key("podAntiAffinity")
}

/// What the user wrote, else one replica a node and spread over zones as far as there are any.
fn spread(subject: Subject<'_>) -> Value {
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
            .or_insert(replicas(subject));
    }
    if is_spread_by_user(subject) {
        return json!(own);
    }
    let over = |key: &str| {
        json!({
            "maxSkew": 1,
            "topologyKey": key,
            "whenUnsatisfiable": "ScheduleAnyway",
            "labelSelector": replicas(subject),
        })
    };
    json!([over(HOST), over("topology.kubernetes.io/zone")])
}

impl Revision {
    /// The same with a preference for a node without another replica. The spread constraints do not
    /// suffice: the scheduler applies neither to a node that has no zone label.
    pub(super) fn preferring_own_node(mut self, subject: Subject<'_>) -> Self {
        if !is_spread_by_user(subject) {
            let term = json!({"labelSelector": replicas(subject), "topologyKey": HOST});
            self.template["spec"]["affinity"]["podAntiAffinity"] = json!({
                "preferredDuringSchedulingIgnoredDuringExecution": [
                    {"weight": 100, "podAffinityTerm": term},
                ],
            });
        }
        self
    }

    /// The same on any node but that one.
    pub(crate) fn avoiding(mut self, node: &str) -> Self {
        let away = json!({"key": "metadata.name", "operator": "NotIn", "values": [node]});
        let affinity = &mut self.template["spec"]["affinity"]["nodeAffinity"];
        let required = &mut affinity["requiredDuringSchedulingIgnoredDuringExecution"];
        let terms = &mut required["nodeSelectorTerms"];
        if is_empty(terms) {
            *terms = json!([{}]);
        }
        // A node needs to match only one of the terms.
        for term in terms.as_array_mut().into_iter().flatten() {
            append(&mut term["matchFields"], away.clone());
        }
        self
    }
}
