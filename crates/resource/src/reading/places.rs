//! Where the manifest has a field of a given name, for one that was written elsewhere.

use std::cmp::Reverse;

use serde_json::Value;

use super::location::Step;
use crate::schema;

/// A field's name without the differences of case and separators.
pub(super) fn plain(name: &str) -> String {
    name.to_lowercase().replace(['_', '-'], "")
}

/// The paths of all fields that are named like the last key of `path`, the nearest first.
pub(super) fn of(path: &[Step]) -> Vec<String> {
    let keys = path.iter().filter_map(|step| match step {
        Step::Key(key) => Some(key.as_str()),
        Step::Index(_) => None,
    });
    let keys: Vec<&str> = keys.collect();
    let name = plain(keys.last().copied().unwrap_or_default());
    let mut places = Vec::new();
    collect(schema::of_service(), "", &name, &mut places);
    places.sort_by_key(|place| {
        let steps = place.split('.').map(|step| step.trim_end_matches("[]"));
        let shared = steps.clone().zip(&keys).take_while(|(a, b)| a == *b);
        (Reverse(shared.count()), steps.count())
    });
    places
}

fn collect(schema: &Value, prefix: &str, wanted: &str, places: &mut Vec<String>) {
    let fields = schema::without_null(schema)["properties"].as_object();
    for (name, field) in fields.into_iter().flatten() {
        // The metadata that the API server fills in has no description.
        if plain(name) == wanted && field.get("description").is_some() {
            places.push(format!("{prefix}{name}"));
        }
        match field.get("items") {
            Some(items) => collect(items, &format!("{prefix}{name}[]."), wanted, places),
            None => collect(field, &format!("{prefix}{name}."), wanted, places),
        }
    }
}
