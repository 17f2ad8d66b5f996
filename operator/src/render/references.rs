//! Finds the references to `ConfigMap`s in a part of a spec or of a pod.

use std::collections::BTreeMap;

use byzantine_resource::Spec;
use serde_json::{Value, json};

/// The fields of volumes, `envFrom` and `valueFrom` that name a `ConfigMap`.
const FIELDS: [&str; 3] = ["configMap", "configMapKeyRef", "configMapRef"];

/// The names of the `ConfigMap`s, each with whether all references to it are optional.
pub(super) fn config_maps(mut value: Value) -> BTreeMap<String, bool> {
    let mut found = BTreeMap::new();
    visit(&mut value, &mut |name, optional| {
        *found.entry(name.clone()).or_insert(true) &= optional;
    });
    found
}

/// Changes each reference to the name that `copies` has for it.
pub(super) fn redirect(value: &mut Value, copies: &BTreeMap<String, String>) {
    visit(value, &mut |name, _| {
        if let Some(copy) = copies.get(name) {
            name.clone_from(copy);
        }
    });
}

fn visit(value: &mut Value, found: &mut impl FnMut(&mut String, bool)) {
    if let Value::Array(items) = value {
        for item in items {
            visit(item, found);
        }
    }
    // An item of `spec.app.files` has the name itself.
    let is_file = value.get("mountPath").is_some();
    for (key, field) in value.as_object_mut().into_iter().flatten() {
        if !FIELDS.contains(&key.as_str()) {
            visit(field, found);
            continue;
        }
        let optional = field["optional"] == true;
        let name = if is_file {
            Some(field)
        } else {
            field.get_mut("name")
        };
        if let Some(Value::String(name)) = name {
            found(name, optional);
        }
    }
}

/// The `ConfigMap`s that a spec and a pod spec refer to, each with whether it is optional.
pub(crate) fn originals(spec: &Spec, pod: &Value) -> BTreeMap<String, bool> {
    let overrides: Vec<_> = spec.overrides.iter().map(|it| &it.env).collect();
    config_maps(json!([
        spec.app.env,
        spec.app.env_from,
        spec.app.files,
        overrides,
        pod
    ]))
}
