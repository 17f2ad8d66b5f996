//! Splits a file into Kubernetes objects: YAML documents, JSON values, and the items of lists.

use serde::Deserialize;
use serde::de::{DeserializeSeed as _, IgnoredAny};
use serde_json::Value;
use serde_yaml::Deserializer;

use super::node::{Loader, Node};
use super::outline::{Outline, Position, Refusal};
use crate::error::ResourceError;
use crate::problem::{excerpt, printable};
use crate::service::KIND;

/// The kinds whose items are read: what `kubectl get` prints, and what the API server returns.
const LISTS: [&str; 2] = ["List", "ByzantineServiceList"];

/// The most values in JSON that is not read as YAML, counted by brackets and commas.
const MAX_JSON_VALUES: usize = 125_000;

/// An object of any kind.
pub(crate) struct Object {
    /// Its kind, or a description of what it is instead.
    pub(crate) kind: String,
    pub(crate) node: Node,
    pub(crate) outline: Outline,
}

impl Object {
    fn new(node: Node, outline: Outline) -> Self {
        let kind = match &node {
            Node::Map(_) => node.get("kind").and_then(Node::text),
            Node::List(_) => Some("an array instead of an object"),
            Node::Scalar { .. } => Some("plain text instead of an object"),
        };
        Self {
            kind: kind.unwrap_or("an object without a kind").to_owned(),
            node,
            outline,
        }
    }

    pub(crate) fn name(&self) -> Option<&str> {
        self.node.get("metadata")?.get("name")?.text()
    }

    /// Whether it was meant to be a service, even if its kind is misspelt, missing or set twice.
    pub(crate) fn resembles_service(&self) -> bool {
        let Node::Map(entries) = &self.node else {
            return false;
        };
        let mut entries = entries.iter();
        entries.any(|(key, value)| match (key.text(), value.text()) {
            (Some("kind"), Some(kind)) => resembles_kind(kind),
            (Some("apiVersion"), Some(version)) => is_our_group(version),
            _ => false,
        })
    }

    /// Adds the object itself or, if it is a list, its items.
    fn flatten_into(self, objects: &mut Vec<Self>) {
        let items = self.node.get("items");
        match items.filter(|_| LISTS.contains(&self.kind.as_str())) {
            Some(Node::List(items)) => {
                objects.extend(items.iter().enumerate().map(|(index, item)| {
                    let outline = self.outline.field("items").and_then(|it| it.item(index));
                    let unknown = || Outline::at(self.outline.position);
                    Self::new(item.clone(), outline.cloned().unwrap_or_else(unknown))
                }));
            }
            _ if self.node.is_null() => {}
            _ => objects.push(self),
        }
    }
}

fn resembles_kind(kind: &str) -> bool {
    strsim::osa_distance(&excerpt(kind).to_lowercase(), &KIND.to_lowercase()) <= 2
}

fn is_our_group(api_version: &str) -> bool {
    api_version.starts_with("byzantine.dev/")
}

/// All objects in a file.
pub(crate) fn objects(text: &str) -> Result<Vec<Object>, Refusal> {
    let documents = match check_limits(text).and_then(|()| check_syntax(text)) {
        Ok(()) => yaml(text)?,
        Err(error) => json(text).ok_or(error)?,
    };
    let mut objects = Vec::new();
    for document in documents {
        document.flatten_into(&mut objects);
    }
    Ok(objects)
}

fn check_limits(text: &str) -> Result<(), Refusal> {
    let Some((line, what)) = byzantine_config::yaml_excess(text) else {
        return Ok(());
    };
    let next_step = "correct that, or move the ByzantineService to a file of its own".to_owned();
    let error = ResourceError::Stray {
        line,
        what,
        next_step,
    };
    Err((error, Position { line, column: 1 }))
}

fn check_syntax(text: &str) -> Result<(), Refusal> {
    for (index, document) in Deserializer::from_str(text).enumerate() {
        IgnoredAny::deserialize(document).map_err(|error| syntax_error(text, index, &error))?;
    }
    Ok(())
}

fn syntax_error(text: &str, index: usize, error: &serde_yaml::Error) -> Refusal {
    let position = error.location().map_or(Position::START, |it| Position {
        line: it.line(),
        column: it.column(),
    });
    let line = error.location().map(|location| location.line());
    if let Some(line) = line.filter(|line| is_template(text, *line)) {
        let template = ResourceError::Stray {
            line,
            what: "an unrendered template ({{ … }})".to_owned(),
            next_step: "render it first, for example with `helm template`".to_owned(),
        };
        return (template, position);
    }
    let mut cause = printable(&error.to_string());
    // The library omits a position at the very start of the text.
    if let Some(line) = line.filter(|_| !cause.contains(" at line ")) {
        cause = format!("{cause} at line {line}");
    }
    let is_invisible =
        |it: &char| !it.is_ascii_whitespace() && (it.is_whitespace() || it.is_control());
    if let Some((at, character)) = text.char_indices().find(|(_, it)| is_invisible(it)) {
        let line = Position::START.after(&text[..at]).line;
        cause = format!("{cause} (line {line} has the invisible character {character:?})");
    }
    let document = index + 1;
    (ResourceError::Syntax { document, cause }, position)
}

/// Whether that line has an unquoted template action such as `{{ .Values.image }}`.
fn is_template(text: &str, line: usize) -> bool {
    let line = text.lines().nth(line.saturating_sub(1));
    let before = line.and_then(|line| line.split_once("{{"));
    before.is_some_and(|(before, _)| !before.contains(['"', '\'', '#']))
}

fn yaml(text: &str) -> Result<Vec<Object>, Refusal> {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Header {
        kind: String,
        #[serde(default)]
        api_version: String,
    }

    let (loader, sources) = (Loader::new(), sources(text));
    let documents = || Deserializer::from_str(text);
    let passes = documents().zip(documents()).zip(documents());
    let mut objects = Vec::new();
    for (index, ((header, first), second)) in passes.enumerate() {
        let (source, start) = sources.get(index).copied().unwrap_or(("", Position::START));
        // Other kinds are not loaded, so their content cannot fail the read.
        let is_other = |it: &Header| {
            let is_ours = resembles_kind(&it.kind) || is_our_group(&it.api_version);
            !is_ours && !LISTS.contains(&it.kind.as_str())
        };
        if let Some(header) = Header::deserialize(header).ok().filter(is_other) {
            let entry = (Node::scalar("kind"), Node::scalar(header.kind));
            objects.push(Object::new(Node::Map(vec![entry]), Outline::at(start)));
            continue;
        }
        let failed = |error| syntax_error(text, index, &error);
        let mut node = loader.deserialize(first).map_err(failed)?;
        if !node.is_null() {
            loader.restore_text(&mut node, second).map_err(failed)?;
        }
        node.merge();
        objects.push(Object::new(node, Outline::parse(source, start)));
    }
    Ok(objects)
}

/// The text and the position of each YAML document. In valid YAML, a line that starts with the
/// marker `---` always starts a document.
fn sources(text: &str) -> Vec<(&str, Position)> {
    let is_marker = |at: &usize| {
        let mut after = text[at + 3..].chars();
        (*at == 0 || text[..*at].ends_with(['\n', '\r']))
            && after.next().is_none_or(|it| it.is_ascii_whitespace())
    };
    let markers = text.match_indices("---").map(|(at, _)| at);
    let (mut sources, mut from, mut start) = (Vec::new(), 0, Position::START);
    for (index, end) in markers.filter(is_marker).chain([text.len()]).enumerate() {
        let source = &text[from..end];
        let mut lines = source.split(['\n', '\r']).map(str::trim_ascii);
        // Comments and directives before the first marker are no document.
        if index > 0 || lines.any(|it| !it.is_empty() && !it.starts_with(['#', '%'])) {
            sources.push((source, start));
        }
        (from, start) = (end, start.after(source));
    }
    sources
}

/// JSON that is not also YAML: several values in a row, or escaped surrogate pairs.
fn json(text: &str) -> Option<Vec<Object>> {
    if text.matches(['[', '{', ',']).count() > MAX_JSON_VALUES {
        return None;
    }
    let loader = Loader::new();
    let mut values = serde_json::Deserializer::from_str(text).into_iter::<Value>();
    let (mut objects, mut from, mut start) = (Vec::new(), 0, Position::START);
    while let Some(value) = values.next() {
        let node = loader.deserialize(value.ok().filter(Value::is_object)?);
        let source = &text[from..values.byte_offset()];
        objects.push(Object::new(node.ok()?, Outline::parse(source, start)));
        (from, start) = (values.byte_offset(), start.after(source));
    }
    Some(objects)
}
