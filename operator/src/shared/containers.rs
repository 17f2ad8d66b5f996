//! Finds the containers of a pod by name, because an admission webhook may insert its own at any
//! position.

use serde_json::Value;

use super::object::items;

/// The container of a replica's app.
pub(crate) const APP: &str = "app";

/// The container of a replica's sidecar.
pub(crate) const SIDECAR: &str = "sidecar";

const IN_SPEC: [&str; 2] = ["initContainers", "containers"];
const IN_STATUS: [&str; 2] = ["initContainerStatuses", "containerStatuses"];

/// The containers of a pod spec, with its init containers.
pub(crate) fn all(spec: &Value) -> impl Iterator<Item = &Value> {
    IN_SPEC.into_iter().flat_map(|list| items(&spec[list]))
}

/// The statuses of a pod's containers, including its init containers.
pub(crate) fn statuses(status: &Value) -> impl Iterator<Item = &Value> {
    IN_STATUS.into_iter().flat_map(|list| items(&status[list]))
}

/// A container of a pod spec, or null.
pub(crate) fn named<'a>(spec: &'a Value, name: &str) -> &'a Value {
    let found = all(spec).find(|it| it["name"] == name);
    found.unwrap_or(&Value::Null)
}

/// A container of a pod spec that the operator is rendering.
pub(crate) fn named_mut<'a>(spec: &'a mut Value, name: &str) -> &'a mut Value {
    let fields = spec.as_object_mut().into_iter().flatten();
    let lists = fields.filter(|(key, _)| IN_SPEC.contains(&key.as_str()));
    let mut all = lists.filter_map(|(_, list)| list.as_array_mut()).flatten();
    let found = all.find(|it| it["name"] == name);
    found.expect("the operator has rendered that container")
}

/// The status of a container in a pod's status, or null.
pub(crate) fn status_of<'a>(status: &'a Value, name: &str) -> &'a Value {
    let found = statuses(status).find(|it| it["name"] == name);
    found.unwrap_or(&Value::Null)
}

/// The index of the app's container in a pod spec. With `first`, it need not be named `app`.
pub(crate) fn app_index(pod: &Value, first: bool) -> Option<usize> {
    let containers = items(&pod["containers"]);
    let named = containers.iter().position(|it| it["name"] == "app");
    named.or((first && !containers.is_empty()).then_some(0))
}
