//! A field with a wrong name or type, and the advice for it.

use serde_json::{Map, Value};

use super::location::{self, Step};
use super::node::Node;
use super::outline::Outline;
use super::places::{self, plain};
use crate::error::ResourceError;
use crate::problem::excerpt;

/// A field with a wrong name or type.
pub(crate) struct Mismatch {
    pub(crate) path: String,
    pub(crate) why: String,
    pub(crate) next_step: String,
}

impl Mismatch {
    /// One whose path is not known yet.
    pub(super) fn new(why: impl Into<String>, next_step: impl Into<String>) -> Self {
        Self {
            path: String::new(),
            why: why.into(),
            next_step: next_step.into(),
        }
    }

    pub(super) fn expected(what: &str, node: &Node, next_step: impl Into<String>) -> Self {
        let found = match node {
            Node::Map(entries) if entries.iter().any(|(key, _)| key.text().is_none()) => {
                let next_step = "render it first, for example with `helm template`";
                return Self::new("this is an unrendered template ({{ … }})", next_step);
            }
            Node::Map(_) => "a mapping".to_owned(),
            Node::List(_) => "a list".to_owned(),
            Node::Scalar { value, text, .. } if value.is_string() => {
                format!("the string \"{}\"", excerpt(text))
            }
            Node::Scalar { .. } if node.is_null() => "nothing".to_owned(),
            Node::Scalar { text, .. } => excerpt(text),
        };
        Self::new(format!("expected {what}, found {found}"), next_step)
    }

    /// The field `name` at the end of `path`, which is not among the `known` ones. The second result
    /// is the name that was meant, if there is only one explanation.
    pub(super) fn unknown<'a>(
        path: &[Step],
        name: &str,
        known: &'a Map<String, Value>,
    ) -> (Self, Option<&'a str>) {
        // The other fields of that name would give the secret to every replica.
        let is_of_app = ["value", "valueFrom", "secret", "secretRef"].contains(&name);
        if is_of_app && location::display(path).contains("].credential.") {
            let next_step = "name a Secret's key in `secretKeyRef`, or a file that only the relay can \
                             read in `file`";
            return (
                Self::new("a manifest never holds a credential", next_step),
                None,
            );
        }
        let given = plain(&excerpt(name));
        let mut names = known.keys().map(String::as_str);
        let similar = names.find(|it| strsim::osa_distance(&given, &plain(it)) <= 1);
        let may_be_misplaced = similar.is_none_or(|it| plain(it) != given);
        let places = may_be_misplaced.then(|| places::of(path));
        if let Some(places) = places.filter(|it| !it.is_empty()) {
            let why = format!("unknown field; it belongs at {}", places.join(" or "));
            let other =
                similar.map_or_else(|| "remove it".to_owned(), |it| format!("write `{it}`"));
            return (Self::new(why, format!("move it there, or {other}")), None);
        }
        let next_step = if let Some(similar) = similar {
            format!("write `{similar}`")
        } else {
            let names: Vec<&str> = known.keys().map(String::as_str).collect();
            let names = names.join(", ");
            format!("check its spelling and indentation; the fields here are {names}")
        };
        (Self::new("unknown field", next_step), similar)
    }

    pub(super) fn at(mut self, path: &[Step]) -> Self {
        let path = location::display(path);
        // A secret may have been pasted there.
        if let Some(found) = self
            .why
            .find(", found")
            .filter(|_| path.contains("].credential"))
        {
            self.why.truncate(found);
        }
        Self { path, ..self }
    }

    pub(super) fn to_error(&self, outline: &Outline) -> ResourceError {
        let line = outline.find(&self.path).line;
        let place = match self.path.as_str() {
            "" => format!("line {line}"),
            path => format!("{path} (line {line})"),
        };
        let cause = format!("{place}: {}\n    next: {}", self.why, self.next_step);
        ResourceError::Shape { cause }
    }
}
