//! Single values: what the schema of their fields says. The API server checks the same by itself.

use serde_json::Value;

use super::Findings;
use crate::schema;
use crate::service::ByzantineService;

pub(super) fn check(findings: &mut Findings, service: &ByzantineService) {
    let service = serde_json::to_value(service).expect("a manifest is plain data");
    let schema = &schema::of_service()["properties"]["spec"];
    value(findings, "spec", schema, &service["spec"]);
}

fn value(findings: &mut Findings, path: &str, schema: &Value, given: &Value) {
    match given {
        // What Kubernetes defines has no schema here.
        _ if schema.is_null() => {}
        Value::Object(fields) => {
            for (name, field) in fields {
                value(
                    findings,
                    &format!("{path}.{name}"),
                    &schema["properties"][name],
                    field,
                );
            }
        }
        Value::Array(items) => list(findings, path, schema, items),
        Value::String(text) => word(findings, path, schema, text),
        Value::Number(number) => {
            let bound = |key: &str| schema[key].as_u64().zip(number.as_u64());
            let low = bound("minimum").is_some_and(|(lowest, given)| given < lowest);
            if low || bound("maximum").is_some_and(|(highest, given)| given > highest) {
                let (lowest, highest) = (&schema["minimum"], &schema["maximum"]);
                let next = format!("choose from {lowest} to {highest}");
                findings.add(path, number, "it is out of range", next);
            }
        }
        _ => {}
    }
}

fn list(findings: &mut Findings, path: &str, schema: &Value, items: &[Value]) {
    if let Some(most) = schema["maxItems"]
        .as_u64()
        .filter(|most| items.len() as u64 > *most)
    {
        let why = format!("at most {most} items are allowed");
        findings.add(
            path,
            format!("{} items", items.len()),
            why,
            "remove some items",
        );
    }
    for (i, item) in items.iter().enumerate() {
        let place = format!("{path}[{i}]");
        if schema["x-kubernetes-list-type"] == "set" && items[..i].contains(item) {
            findings.add(&place, item, "it is listed twice", "remove one of them");
        }
        value(findings, &place, &schema["items"], item);
    }
}

fn word(findings: &mut Findings, path: &str, schema: &Value, text: &str) {
    if let Some(words) = schema["enum"]
        .as_array()
        .filter(|words| !words.contains(&text.into()))
    {
        let words: Vec<&str> = words.iter().filter_map(Value::as_str).collect();
        let next = format!("use one of {}", words.join(", "));
        findings.add(
            path,
            format!("\"{text}\""),
            "it is not an allowed value",
            next,
        );
    }
    findings.text(path, schema["format"].as_str().unwrap_or_default(), text);
}
