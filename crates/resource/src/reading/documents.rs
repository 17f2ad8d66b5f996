//! Splits a file into Kubernetes objects: YAML documents, JSON values, and the items of lists.

use serde::Deserialize;
use serde::de::{DeserializeSeed as _, IgnoredAny};
use serde_json::Value;
use serde_yaml::Deserializer;

use super::characters;
use super::location::{self, Step};
use super::node::{Loader, Node};
use crate::error::ResourceError;
use crate::problem::printable;
use crate::service::KIND;

/// The kinds whose items are read: what `kubectl get` prints, and what the API server returns.
const LISTS: [&str; 2] = ["List", "ByzantineServiceList"];

/// An object of any kind.
pub(super) struct Object {
    /// Its kind, or a description of what it is instead.
    pub(super) kind: String,
    pub(super) node: Node,
    /// The index of its document and its path there, if the file is YAML.
    origin: Option<(usize, Vec<Step>)>,
}

impl Object {
    fn new(node: Node, origin: Option<(usize, Vec<Step>)>) -> Self {
        let kind = match &node {
            Node::Map(_) => node.get("kind").and_then(Node::text),
            Node::List(_) => Some("an array instead of an object"),
            Node::Scalar { .. } => Some("plain text instead of an object"),
        };
        let kind = kind.unwrap_or("an object without a kind").to_owned();
        Self { kind, node, origin }
    }

    pub(super) fn name(&self) -> Option<&str> {
        self.node.get("metadata")?.get("name")?.text()
    }

    /// The line of a field of this object in the file's text.
    pub(super) fn line(&self, text: &str, path: &[Step]) -> Option<usize> {
        let (document, prefix) = self.origin.as_ref()?;
        location::line(text, *document, &[prefix, path].concat())
    }

    /// Adds the object itself or, if it is a list, its items.
    fn flatten_into(self, objects: &mut Vec<Self>) {
        let items = self.node.get("items");
        match items.filter(|_| LISTS.contains(&self.kind.as_str())) {
            Some(Node::List(items)) => {
                objects.extend(items.iter().enumerate().map(|(index, item)| {
                    let path = vec![Step::Key("items".to_owned()), Step::Index(index)];
                    let origin = self.origin.as_ref().map(|(document, _)| (*document, path));
                    Self::new(item.clone(), origin)
                }));
            }
            _ if self.node.is_null() => {}
            _ => objects.push(self),
        }
    }
}

/// All objects in a file.
pub(super) fn objects(text: &str) -> Result<Vec<Object>, ResourceError> {
    let documents = match check_syntax(text) {
        Ok(()) => yaml(text)?,
        Err(error) => json(text).ok_or(error)?,
    };
    let mut objects = Vec::new();
    for document in documents {
        document.flatten_into(&mut objects);
    }
    Ok(objects)
}

fn check_syntax(text: &str) -> Result<(), ResourceError> {
    for (index, document) in Deserializer::from_str(text).enumerate() {
        IgnoredAny::deserialize(document).map_err(|error| syntax_error(text, index, &error))?;
    }
    Ok(())
}

fn syntax_error(text: &str, index: usize, error: &serde_yaml::Error) -> ResourceError {
    let line = error.location().map(|location| location.line());
    if let Some(line) = line.filter(|line| characters::is_template(text, *line)) {
        return ResourceError::Stray {
            line,
            what: "an unrendered template ({{ … }})".to_owned(),
            next_step: "render it first, for example with `helm template`".to_owned(),
        };
    }
    let mut cause = printable(&error.to_string());
    // The library omits a position at the very start of the text.
    if let Some(line) = line.filter(|_| !cause.contains(" at line ")) {
        cause = format!("{cause} at line {line}");
    }
    let document = index + 1;
    ResourceError::Syntax { document, cause }
}

fn yaml(text: &str) -> Result<Vec<Object>, ResourceError> {
    #[derive(Deserialize)]
    struct Header {
        kind: String,
    }

    let loader = Loader::new();
    let documents = || Deserializer::from_str(text);
    let passes = documents().zip(documents()).zip(documents());
    let mut objects = Vec::new();
    for (index, ((header, first), second)) in passes.enumerate() {
        // Other kinds are not loaded, so their content cannot fail the read.
        let kind = Header::deserialize(header).ok().map(|header| header.kind);
        if let Some(kind) = kind.filter(|it| it != KIND && !LISTS.contains(&it.as_str())) {
            let entry = (Node::scalar("kind"), Node::scalar(kind));
            objects.push(Object::new(Node::Map(vec![entry]), None));
            continue;
        }
        let failed = |error| syntax_error(text, index, &error);
        let mut node = loader.deserialize(first).map_err(failed)?;
        if !node.is_null() {
            loader.restore_text(&mut node, second).map_err(failed)?;
        }
        node.merge();
        objects.push(Object::new(node, Some((index, Vec::new()))));
    }
    Ok(objects)
}

/// JSON that is not also YAML: several values in a row, or escaped surrogate pairs.
fn json(text: &str) -> Option<Vec<Object>> {
    let loader = Loader::new();
    let values = serde_json::Deserializer::from_str(text).into_iter::<Value>();
    values
        .map(|value| {
            let node = loader.deserialize(value.ok().filter(Value::is_object)?);
            Some(Object::new(node.ok()?, None))
        })
        .collect()
}
