//! Text that a client, an app or a replica may have written.
//!
//! Only `byz` ends a line of its output. So a document about replicas is made safe as a whole where
//! it is read, with all its keys and values, and other text where it becomes part of a line.

use std::fmt::Display;

use serde::de::DeserializeOwned;
use serde_json::Value;

/// The text without line ends. Printing escapes every other character that could start a line.
pub fn line(text: impl Display) -> String {
    text.to_string().replace('\n', " ")
}

/// Reads a JSON document, in which each text becomes one [`line()`].
pub fn document<T: DeserializeOwned>(bytes: &[u8]) -> serde_json::Result<T> {
    let mut document = serde_json::from_slice(bytes)?;
    join_lines(&mut document);
    serde_json::from_value(document)
}

/// Reads a Kubernetes object or a list of them. Only a status repeats what ran in a pod, so the
/// rest stays exact, and so do the signed texts of a service's configurations.
pub fn object<T: DeserializeOwned>(bytes: &[u8]) -> serde_json::Result<T> {
    let mut object = serde_json::from_slice(bytes)?;
    join_status_lines(&mut object);
    serde_json::from_value(object)
}

fn join_status_lines(object: &mut Value) {
    const SIGNED: [&str; 2] = ["/configuration/text", "/configuration/successor/text"];
    if let Some(Value::Array(items)) = object.get_mut("items") {
        items.iter_mut().for_each(join_status_lines);
    }
    if let Some(status) = object.get_mut("status") {
        let texts = SIGNED.map(|it| status.pointer_mut(it).map(Value::take));
        join_lines(status);
        for (pointer, text) in SIGNED.into_iter().zip(texts) {
            if let Some((place, text)) = status.pointer_mut(pointer).zip(text) {
                *place = text;
            }
        }
    }
}

fn join_lines(value: &mut Value) {
    match value {
        Value::String(text) => *text = line(&text),
        Value::Array(values) => values.iter_mut().for_each(join_lines),
        Value::Object(members) => {
            members.values_mut().for_each(join_lines);
            let renamed = std::mem::take(members).into_iter();
            *members = renamed.map(|(key, it)| (line(key), it)).collect();
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn no_key_and_no_value_of_a_document_has_a_line_end() {
        let given = json!({"a\nb": [{"c": "d\ne"}, 1]}).to_string();
        let read: Value = document(given.as_bytes()).unwrap();
        assert_eq!(read, json!({"a b": [{"c": "d e"}, 1]}));
    }

    #[test]
    fn an_object_changes_only_in_the_unsigned_part_of_its_status() {
        let with = |text: &str| {
            let status = json!({"any": [text], "configuration": {"text": "a\nb", "other": text}});
            json!({"data": "a\nb", "status": status})
        };
        let read = |it: Value| object::<Value>(it.to_string().as_bytes()).unwrap();
        assert_eq!(read(with("a\nb")), with("a b"));
        let list = |text| json!({"items": [with(text)]});
        assert_eq!(read(list("a\nb")), list("a b"));
    }
}
