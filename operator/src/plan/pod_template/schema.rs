//! Finds typing errors in `spec.template.spec`, which the API server stores unchecked. Kubernetes'
//! schema of a pod is too large for a definition that `kubectl apply` can install.

use byzantine_resource::Problem;
use serde_json::Value;

use crate::crd::schema;
use crate::shared::object::items;

/// The first field that a pod spec does not have, or that has the wrong shape.
pub(crate) fn mistake(pod: &Value, place: &str) -> Option<Problem> {
    find(pod, schema::of_pod(), place)
}

fn find(value: &Value, schema: &Value, path: &str) -> Option<Problem> {
    let expected = schema["type"].as_str().filter(|_| !value.is_null())?;
    if (expected == "object", expected == "array") != (value.is_object(), value.is_array()) {
        let why = format!("it must be of type {expected}");
        return Some(Problem::new(path, value, why, "check its indentation"));
    }
    // Quantities and ports are also strings in the schema, but may be numbers.
    let is_text = expected == "string" && (path.ends_with("].value") || path.ends_with(']'));
    if is_text && !value.is_string() {
        return Some(Problem::new(
            path,
            value,
            "it must be a string",
            "put it in quotes",
        ));
    }
    if let Some((fields, known)) = value.as_object().zip(schema["properties"].as_object()) {
        return fields.iter().find_map(|(name, field)| {
            let path = format!("{path}.{}", name.escape_debug());
            let (why, next) = (
                "a pod has no such field",
                "check its spelling and indentation",
            );
            match known.get(name) {
                Some(schema) => find(field, schema, &path),
                None => Some(Problem::new(path, "unknown", why, next)),
            }
        });
    }
    let mut all = items(value).iter().enumerate();
    all.find_map(|(index, item)| find(item, &schema["items"], &format!("{path}[{index}]")))
}
