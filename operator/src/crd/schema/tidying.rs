//! From what schemars writes to what Kubernetes wants.

use serde_json::Value;

use super::rules;
use crate::shared::object::is_empty;

/// Formats that Kubernetes does not know; the bounds say the same.
const UNKNOWN_FORMATS: [&str; 5] = ["uint", "uint8", "uint16", "uint32", "uint64"];

/// Removes nulls, defaults that say nothing, and formats that Kubernetes does not know: those of the
/// manifest become rules.
pub(super) fn tidy(schema: &mut Value) {
    let Some(map) = schema.as_object_mut() else {
        return;
    };
    let format = map
        .get("format")
        .and_then(Value::as_str)
        .unwrap_or_default();
    let checks = rules::of_format(format);
    if checks.is_some() || UNKNOWN_FORMATS.contains(&format) {
        map.remove("format");
    }
    if let Some(Value::Object(checks)) = checks {
        map.extend(checks);
    }
    map.remove("nullable");
    if let Some(default) = map.get_mut("default") {
        prune(default);
        let says_nothing = is_empty(default) && !map.contains_key("properties");
        if says_nothing {
            map.remove("default");
        }
    }
    let properties = map.get_mut("properties").and_then(Value::as_object_mut);
    for (_, property) in properties.into_iter().flatten() {
        tidy(property);
    }
    for key in ["items", "additionalProperties"] {
        map.get_mut(key).map(tidy);
    }
}

/// A default without its nulls and empty lists.
fn prune(default: &mut Value) {
    if let Some(map) = default.as_object_mut() {
        map.values_mut().for_each(prune);
        map.retain(|_, value| !is_empty(value));
    }
}
