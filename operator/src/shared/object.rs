//! Kubernetes objects as JSON: a desired [`Object`], an [`Existing`] one, and their comparison.

use k8s_openapi::api::apps::v1::{ControllerRevision, Deployment, StatefulSet};
use k8s_openapi::api::core::v1::{ConfigMap, PersistentVolumeClaim, Pod, Secret, Service};
use k8s_openapi::api::networking::v1::NetworkPolicy;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use kube::core::ApiResource;
use serde::Serialize;
use serde_json::{Value, json};

use super::digest;

/// Holds the digest of the last applied object, so that the removal of a field counts as a change.
pub(crate) const APPLIED_ANNOTATION: &str = "byzantine.dev/applied";

/// The kinds of objects that belong to a service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, strum::Display)]
pub enum Kind {
    /// Configuration and public keys.
    ConfigMap,
    /// The randomness secret, which only the replicas know.
    Secret,
    /// The revisions that replicas were assigned.
    ControllerRevision,
    /// The addresses of gateways and peers.
    Service,
    /// Volumes.
    PersistentVolumeClaim,
    /// Keeps a replica's pod alive.
    StatefulSet,
    /// Limits evictions.
    PodDisruptionBudget,
    /// Restricts the traffic to the replicas.
    NetworkPolicy,
    /// A replica's processes.
    Pod,
    /// The workload that a service adopts.
    Deployment,
}

impl Kind {
    /// The kinds that the operator applies; pods are made by `StatefulSet`s.
    pub(crate) const APPLIED: [Self; 7] = [
        Self::ConfigMap,
        Self::ControllerRevision,
        Self::Service,
        Self::PersistentVolumeClaim,
        Self::StatefulSet,
        Self::PodDisruptionBudget,
        Self::NetworkPolicy,
    ];

    /// The kind's group, version and plural name in the Kubernetes API.
    pub fn resource(self) -> ApiResource {
        match self {
            Self::ConfigMap => ApiResource::erase::<ConfigMap>(&()),
            Self::Secret => ApiResource::erase::<Secret>(&()),
            Self::ControllerRevision => ApiResource::erase::<ControllerRevision>(&()),
            Self::Service => ApiResource::erase::<Service>(&()),
            Self::PersistentVolumeClaim => ApiResource::erase::<PersistentVolumeClaim>(&()),
            Self::StatefulSet => ApiResource::erase::<StatefulSet>(&()),
            Self::PodDisruptionBudget => ApiResource::erase::<PodDisruptionBudget>(&()),
            Self::NetworkPolicy => ApiResource::erase::<NetworkPolicy>(&()),
            Self::Pod => ApiResource::erase::<Pod>(&()),
            Self::Deployment => ApiResource::erase::<Deployment>(&()),
        }
    }
}

/// A `k8s-openapi` type that is applied as it is.
pub(crate) trait Typed: Serialize {
    const KIND: Kind;
}

macro_rules! typed {
    ($($name:ident),+) => {
        $(impl Typed for $name {
            const KIND: Kind = Kind::$name;
        })+
    };
}

typed!(
    ConfigMap,
    ControllerRevision,
    NetworkPolicy,
    PersistentVolumeClaim,
    PodDisruptionBudget,
    Secret,
    Service
);

/// A desired object.
#[derive(Clone, Debug, PartialEq)]
pub struct Object {
    /// Its kind.
    pub kind: Kind,
    /// Its name.
    pub name: String,
    /// The whole object, as it is sent to the API server.
    pub body: Value,
}

impl Object {
    /// Completes `body` with kind, name and the digest of the whole.
    pub fn new(kind: Kind, name: impl Into<String>, mut body: Value) -> Self {
        let (name, resource) = (name.into(), kind.resource());
        body["apiVersion"] = json!(resource.api_version);
        body["kind"] = json!(resource.kind);
        body["metadata"]["name"] = json!(name);
        let digest = digest::short(&body);
        body["metadata"]["annotations"][APPLIED_ANNOTATION] = json!(digest);
        Self { kind, name, body }
    }

    /// Converts a typed Kubernetes object.
    pub(crate) fn of<T: Typed>(name: impl Into<String>, object: &T) -> Self {
        Self::new(T::KIND, name, json!(object))
    }

    /// Whether `existing` already has every field of this object. Fields that others added are
    /// ignored.
    pub(crate) fn is_in(&self, existing: &Value) -> bool {
        contains(existing, &self.body)
    }
}

/// Maps that must be equal, because an added entry changes their meaning.
const WHOLE: [&str; 3] = ["matchLabels", "nodeSelector", "selector"];

/// Fields of a pod that the API server does not store when they are false.
const OMITTED_IF_FALSE: [&str; 4] = ["readOnly", "stdin", "stdinOnce", "tty"];

/// Whether every value of `part` is in `whole`; lists must have equal lengths.
fn contains(whole: &Value, part: &Value) -> bool {
    match (whole, part) {
        (Value::Object(whole), Value::Object(part)) => {
            let found = |(key, part): (&String, &Value)| match whole.get(key) {
                // The version is only a precondition, and every write changes it.
                Some(_) if key == "resourceVersion" => true,
                Some(whole) if WHOLE.contains(&key.as_str()) => whole == part,
                Some(whole) if key == "limits" || key == "requests" => has_amounts(whole, part),
                Some(whole) => contains(whole, part),
                None if OMITTED_IF_FALSE.contains(&key.as_str()) => part == false || part.is_null(),
                None => is_empty(part) || part == "",
            };
            part.iter().all(found)
        }
        (Value::Array(whole), Value::Array(part)) => {
            let pairs = whole.iter().zip(part);
            whole.len() == part.len()
                && pairs.into_iter().all(|(whole, part)| contains(whole, part))
        }
        (whole, part) => whole == part,
    }
}

/// Compares resource quantities by value, because the API server stores a canonical form, such as
/// `500m` for 0.5.
fn has_amounts(whole: &Value, part: &Value) -> bool {
    let Some(wanted) = part.as_object() else {
        return contains(whole, part);
    };
    wanted.iter().all(|(name, wanted)| {
        let amounts = amount(&whole[name]).zip(amount(wanted));
        // The API server also rounds quantities up to thousandths.
        whole[name] == *wanted
            || amounts.is_some_and(|(has, wants)| (has - wants).abs() < 0.000_999)
    })
}

fn amount(quantity: &Value) -> Option<f64> {
    let Some(text) = quantity.as_str() else {
        return quantity.as_f64();
    };
    let digits = text.trim_end_matches(|letter: char| letter.is_ascii_alphabetic());
    let suffix = &text[digits.len()..];
    let (prefix, base) = match suffix.strip_suffix('i') {
        Some(prefix) => (prefix, 1024_f64),
        None => (suffix, 1000_f64),
    };
    let power = match prefix {
        "m" => -1,
        "" => 0,
        "k" | "K" => 1,
        "M" => 2,
        "G" => 3,
        "T" => 4,
        "P" => 5,
        "E" => 6,
        _ => return None,
    };
    Some(digits.parse::<f64>().ok()? * base.powi(power))
}

/// Whether a value is null, an empty map or an empty list, which the API server does not store.
pub(crate) fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Object(map) => map.is_empty(),
        Value::Array(items) => items.is_empty(),
        _ => false,
    }
}

/// The items of a list; none if it is absent.
pub(crate) fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

/// An object as the API server has it.
#[derive(Clone, Debug, PartialEq)]
pub struct Existing {
    /// The whole object.
    pub body: Value,
}

impl Existing {
    /// Its name.
    pub fn name(&self) -> &str {
        self.body["metadata"]["name"].as_str().unwrap_or_default()
    }

    /// Its UID, which distinguishes it from earlier objects of the same name.
    pub fn uid(&self) -> &str {
        self.body["metadata"]["uid"].as_str().unwrap_or_default()
    }

    /// A label.
    pub fn label(&self, key: &str) -> Option<&str> {
        self.body["metadata"]["labels"][key].as_str()
    }

    /// An annotation.
    pub fn annotation(&self, key: &str) -> Option<&str> {
        self.body["metadata"]["annotations"][key].as_str()
    }

    /// The UID of the object that controls it.
    pub fn controller(&self) -> Option<&str> {
        let owners = self.body["metadata"]["ownerReferences"].as_array()?;
        owners.iter().find(|it| it["controller"] == true)?["uid"].as_str()
    }

    /// Whether the object is being deleted.
    pub fn is_going(&self) -> bool {
        !self.body["metadata"]["deletionTimestamp"].is_null()
    }
}

/// A JSON object without the fields that are null.
pub(crate) fn compact(value: Value) -> Value {
    match value {
        Value::Object(map) => {
            let kept = map.into_iter().filter(|(_, value)| !value.is_null());
            kept.map(|(key, value)| (key, compact(value))).collect()
        }
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn object(data: &Value) -> Object {
        Object::new(Kind::ConfigMap, "a", json!({"metadata": {}, "data": data}))
    }

    #[test]
    fn what_others_added_is_no_drift_and_what_they_changed_is() {
        let wanted = object(&json!({"a": {"b": [1, {"c": 2}]}}));
        let mut existing = wanted.body.clone();
        existing["status"] = json!({"x": 1});
        existing["data"]["a"]["b"][1]["d"] = json!(3);
        assert!(wanted.is_in(&existing));
        existing["data"]["a"]["b"][1]["c"] = json!(4);
        assert!(!wanted.is_in(&existing));
    }

    #[test]
    fn fields_that_are_no_longer_wanted_are_drift() {
        let existing = object(&json!({"a": 1, "b": 2})).body;
        assert!(!object(&json!({"a": 1})).is_in(&existing));
    }

    #[test]
    fn a_selector_that_others_narrowed_is_drift() {
        let wanted = json!({"spec": {"selector": {"matchLabels": {"a": "b"}}}});
        assert!(contains(&wanted, &wanted));
        let narrowed = json!({"spec": {"selector": {"matchLabels": {"a": "b", "c": "d"}}}});
        assert!(!contains(&narrowed, &wanted));
    }

    #[test]
    fn what_the_api_server_normalizes_is_no_drift() {
        let wanted =
            json!({"readOnly": false, "subPath": "", "limits": {"cpu": 0.5, "memory": "1024Mi"}});
        let stored = json!({"limits": {"cpu": "500m", "memory": "1Gi"}});
        assert!(contains(&stored, &wanted));
        let halved = json!({"limits": {"cpu": "250m", "memory": "1Gi"}});
        assert!(!contains(&halved, &wanted));
        assert!(!contains(
            &json!({}),
            &json!({"allowPrivilegeEscalation": false})
        ));
    }

    #[test]
    fn empty_fields_may_be_absent_and_lists_have_no_extra_items() {
        let wanted = json!({"a": {}, "b": [], "c": [1]});
        assert!(contains(&json!({"c": [1]}), &wanted));
        assert!(!contains(&json!({"c": [1, 2]}), &wanted));
    }
}
