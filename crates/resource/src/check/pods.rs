//! Values that the resource's schema accepts, but with which Kubernetes refuses or cannot start a pod.

use std::sync::LazyLock;

use regex_lite::Regex;
use serde_json::Value;

use super::labels;
use crate::problem::{Problem, excerpt};
use crate::text::Quantity;

/// Each place whose value is one of a few words. `[]` stands for every item of a list.
const WORDS: [(&str, &[&str]); 3] = [
    ("tolerations[].operator", &["Equal", "Exists", "Lt", "Gt"]),
    (
        "tolerations[].effect",
        &["NoSchedule", "PreferNoSchedule", "NoExecute"],
    ),
    (
        "topologySpreadConstraints[].whenUnsatisfiable",
        &["DoNotSchedule", "ScheduleAnyway"],
    ),
];

const PODS: [&str; 2] = ["spec.template", "spec.template.spec"];

const CONTAINERS: [&str; 5] = [
    "spec.app",
    "spec.sidecar",
    "spec.overrides[]",
    "spec.template.spec.containers[]",
    "spec.template.spec.initContainers[]",
];

const LABELS: [&str; 5] = [
    "spec.template.labels",
    "spec.template.metadata.labels",
    "spec.template.nodeSelector",
    "spec.template.spec.nodeSelector",
    "spec.overrides[].nodeSelector",
];

const ANNOTATIONS: [&str; 2] = [
    "spec.template.annotations",
    "spec.template.metadata.annotations",
];

/// A value and its path.
pub(super) type Place<'a> = (String, &'a Value);

/// What the API server refuses in a pod of this manifest.
pub(super) fn refused(manifest: &Value) -> Vec<Problem> {
    let mut found = Vec::new();
    for (path, all) in places(manifest, &LABELS, "") {
        found.extend(labels::of_labels(&path, texts(all)));
    }
    for (path, all) in places(manifest, &ANNOTATIONS, "") {
        found.extend(labels::of_annotations(&path, texts(all)));
    }
    for (field, allowed) in WORDS {
        let words = places(manifest, &PODS, field).into_iter();
        found.extend(words.filter_map(|it| word(it, allowed)));
    }
    let tolerations = places(manifest, &PODS, "tolerations[]").into_iter();
    found.extend(tolerations.filter_map(toleration));
    for (path, given) in places(manifest, &CONTAINERS, "resources") {
        found.extend(resources(&path, given));
    }
    found
}

/// The images that no node can pull. A tool or a webhook may still rewrite them.
pub(super) fn invalid_images(manifest: &Value) -> Vec<Problem> {
    let images = places(manifest, &CONTAINERS, "image").into_iter();
    let problems = images.filter_map(|(path, image)| {
        let image = image
            .as_str()
            .filter(|it| !it.is_empty() && !is_image(it))?;
        let next = if image.contains('$') {
            "replace the variable first, for example with `envsubst`"
        } else {
            "write [HOST/]NAME[:TAG][@DIGEST], without a scheme, and with NAME in lower case"
        };
        let why = "Kubernetes cannot pull an image of this name";
        Some(Problem::new(path, format!("\"{image}\""), why, next))
    });
    problems.collect()
}

/// The values of `field` below each of `parents`.
pub(super) fn places<'a>(manifest: &'a Value, parents: &[&str], field: &str) -> Vec<Place<'a>> {
    let below = |parent: &&str| {
        let steps = parent.split('.').chain(field.split_terminator('.'));
        steps.fold(vec![(String::new(), manifest)], |found, step| {
            found.iter().flat_map(|it| children(it, step)).collect()
        })
    };
    parents.iter().flat_map(below).collect()
}

fn children<'a>((path, value): &Place<'a>, step: &str) -> Vec<Place<'a>> {
    let (name, dot) = (
        step.trim_end_matches("[]"),
        if path.is_empty() { "" } else { "." },
    );
    let path = format!("{path}{dot}{name}");
    match value.get(name) {
        Some(Value::Array(items)) if name != step => (0..)
            .zip(items)
            .map(|(index, item): (usize, _)| (format!("{path}[{index}]"), item))
            .collect(),
        Some(value) => vec![(path, value)],
        None => Vec::new(),
    }
}

fn texts(map: &Value) -> impl Iterator<Item = (&str, &str)> {
    let entries = map.as_object().into_iter().flatten();
    entries.filter_map(|(key, value)| Some((key.as_str(), value.as_str()?)))
}

fn word((path, value): Place<'_>, allowed: &[&str]) -> Option<Problem> {
    let given = value.as_str()?;
    if given.is_empty() || allowed.contains(&given) {
        return None;
    }
    let next = match allowed.iter().find(|it| it.eq_ignore_ascii_case(given)) {
        Some(meant) => format!("write `{meant}`"),
        None => format!("write one of {}", allowed.join(", ")),
    };
    let why = "Kubernetes does not allow this value";
    Some(Problem::new(path, format!("\"{given}\""), why, next))
}

fn toleration((path, toleration): Place<'_>) -> Option<Problem> {
    let text = |name: &str| toleration[name].as_str().unwrap_or_default();
    let (why, next) = match text("operator") {
        "Exists" if !text("value").is_empty() => (
            "a toleration with `operator: Exists` cannot have a value",
            "remove the value, or write `operator: Equal`",
        ),
        "" | "Equal" if text("key").is_empty() => (
            "a toleration without a key needs `operator: Exists`",
            "add the key, or that operator",
        ),
        _ => return None,
    };
    Some(Problem::new(path, "", why, next))
}

fn resources(path: &str, resources: &Value) -> Vec<Problem> {
    let mut found = Vec::new();
    for section in ["limits", "requests"] {
        for (name, given) in resources[section].as_object().into_iter().flatten() {
            let path = format!("{path}.{section}.{}", excerpt(name));
            let limit = &resources["limits"][name];
            let is_known = matches!(name.as_str(), "cpu" | "memory" | "ephemeral-storage");
            if !is_known && !name.starts_with("hugepages-") && !name.contains('/') {
                let next = "write cpu, memory, ephemeral-storage, hugepages-SIZE or DOMAIN/NAME";
                let why = "Kubernetes knows no such resource";
                found.push(Problem::new(path, "", why, next));
            } else if amount(given).zip(amount(limit)).is_some_and(|(a, b)| a > b) {
                let why = format!("the request is above its limit, {limit}");
                let next = "lower the request, or raise the limit";
                found.push(Problem::new(path, given, why, next));
            }
        }
    }
    found
}

/// A quantity in thousandths, which is how Kubernetes rounds it.
fn amount(quantity: &Value) -> Option<u128> {
    let text = (quantity.as_str()).map_or_else(|| quantity.to_string(), str::to_owned);
    let whole = |text: &str| Quantity::new(text).bytes().map(u128::from);
    match text.strip_suffix('m') {
        Some(thousandths) => whole(thousandths),
        None => whole(&format!("{text}k")).or_else(|| Some(whole(&text)? * 1000)),
    }
}

/// The grammar of references in the OCI distribution project.
fn is_image(text: &str) -> bool {
    static PATTERN: LazyLock<Regex> = LazyLock::new(|| {
        let label = "[a-zA-Z0-9]([a-zA-Z0-9-]*[a-zA-Z0-9])?";
        let host = format!(r"({label}(\.{label})*|\[[a-fA-F0-9:]+\])(:[0-9]+)?");
        let name = "[a-z0-9]+(([._]|__|-+)[a-z0-9]+)*";
        let end = r"(:\w[\w.-]{0,127})?(@[A-Za-z][A-Za-z0-9+._-]*:[0-9a-f]{32,})?";
        Regex::new(&format!("^({host}/)?{name}(/{name})*{end}$")).expect("it is constant")
    });
    PATTERN.is_match(text)
}
