//! The annotations that held an app's settings before those had fields.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::format::MAX_PATHS;
use crate::problem::{Problem, printable};
use crate::text::DurationText;

/// The longest value that a message repeats, in bytes.
const MAX_SHOWN: usize = 2000;

type Conversion = fn(&str) -> Value;

/// Each annotation below `byzantine.dev/`, its field below `spec.app`, and the field's value.
const ANNOTATIONS: [(&str, &str, Conversion); 6] = [
    ("crash-safe", "state.crashSafe", |it| json!(it == "true")),
    ("local-command", "local.command", words),
    ("quiet-time", "state.quietTime", duration),
    ("state-logs", "state.logs", |it| items(it).collect()),
    ("stop-grace", "state.stopGrace", duration),
    ("writable-paths", "writablePaths", directories),
];

/// Moves each annotation that a field has replaced into `app`, the JSON of `spec.app`, and returns
/// the edit that does the same in a manifest. A field that is set keeps its value.
///
/// # Panics
/// If `app`, or its `local` or `state`, is neither an object nor null.
pub fn move_annotations(
    annotations: &mut BTreeMap<String, String>,
    app: &mut Value,
) -> Vec<Problem> {
    let moved = ANNOTATIONS.into_iter().filter_map(|(name, path, convert)| {
        let name = format!("byzantine.dev/{name}");
        let text = annotations.remove(&name)?;
        let field = path.split('.').fold(&mut *app, |it, name| &mut it[name]);
        let next = if field.is_null() || *field == json!([]) {
            *field = convert(&text);
            let shown = Some(printable(&field.to_string())).filter(|it| it.len() <= MAX_SHOWN);
            let shown = shown.unwrap_or_else(|| "its value".to_owned());
            format!("set spec.app.{path} to {shown}, and remove the annotation")
        } else {
            "remove the annotation, which has no effect while the field is set".to_owned()
        };
        let why = format!("the field spec.app.{path} has replaced this annotation");
        let place = format!("metadata.annotations[{name}]");
        Some(Problem::new(place, format!("\"{text}\""), why, next))
    });
    moved.collect()
}

/// A text with an unclosed quote becomes a program that does not exist. Only `byz run` notices.
fn words(text: &str) -> Value {
    shlex::split(text).map_or_else(|| json!([text]), Value::from)
}

/// The annotations allowed spellings that the API server rejects in a field.
fn duration(text: &str) -> Value {
    let given = DurationText::new(text);
    let respelled = given
        .respelled()
        .filter(|it| it.duration() == given.duration());
    json!(respelled.unwrap_or(given))
}

fn items(text: &str) -> impl Iterator<Item = &str> {
    let items = text.split([',', '\n']).map(str::trim);
    items.filter(|it| !it.is_empty())
}

/// Each directory once. `/tmp` is always writable, and left out.
fn directories(text: &str) -> Value {
    let mut paths = Vec::new();
    for given in items(text) {
        let path = given.strip_suffix('/').filter(|it| !it.is_empty());
        let path = path.unwrap_or(given);
        if path != "/tmp" && !paths.contains(&path) && paths.len() <= MAX_PATHS {
            paths.push(path);
        }
    }
    json!(paths)
}
