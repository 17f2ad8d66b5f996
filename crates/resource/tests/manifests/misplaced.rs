//! Every field of the manifest, written in every object that does not have it.

use byzantine_resource::{ByzantineService, KIND, read};
use schemars::generate::SchemaSettings;
use serde_json::{Value, json};

/// The path of each object in the schema, with the names of its described fields.
fn objects(schema: &Value, path: &[String], found: &mut Vec<(Vec<String>, Vec<String>)>) {
    let schema = schema["anyOf"].get(0).unwrap_or(schema);
    let Some(fields) = schema["properties"].as_object() else {
        return;
    };
    let described = fields
        .iter()
        .filter(|(_, it)| it["description"].is_string());
    let names = described.map(|(name, _)| name.clone());
    found.push((path.to_vec(), names.collect()));
    for (name, field) in fields {
        match field.get("items") {
            Some(items) => objects(items, &[path, &[format!("{name}[]")]].concat(), found),
            None => objects(field, &[path, std::slice::from_ref(name)].concat(), found),
        }
    }
}

fn manifest_with(path: &[String], name: &str) -> String {
    let nest = |inner: Value, step: &String| match step.strip_suffix("[]") {
        Some(list) => json!({list: [inner]}),
        None => json!({step: inner}),
    };
    let mut manifest = path.iter().rev().fold(json!({name: 1}), nest);
    manifest["kind"] = json!(KIND);
    manifest.to_string()
}

#[test]
fn every_misplaced_field_is_pointed_to_its_place() {
    let settings = SchemaSettings::default().with(|it| it.inline_subschemas = true);
    let generator = settings.into_generator();
    let schema = generator.into_root_schema_for::<ByzantineService>();
    let mut all = Vec::new();
    objects(schema.as_value(), &[], &mut all);
    let mut count = 0;
    for (home, names) in &all {
        for name in names {
            let place = [home.as_slice(), std::slice::from_ref(name)].concat();
            for (wrong, _) in all.iter().filter(|(_, own)| !own.contains(name)) {
                let error = read(&manifest_with(wrong, name)).unwrap_err().to_string();
                let is_of_app = ["value", "valueFrom", "secret", "secretRef"].contains(&&**name);
                if is_of_app && wrong.iter().any(|it| it == "credential") {
                    assert!(error.contains("never holds a credential"), "{error}");
                    continue;
                }
                let (_, places) = error.split_once("it belongs at ").expect(&error);
                let mut places = places.split([' ', ',', '\n']);
                assert!(places.any(|it| it == place.join(".")), "{error}");
                count += 1;
            }
        }
    }
    assert!(count > 2000, "only {count} cases");
}
