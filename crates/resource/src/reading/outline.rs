//! Where the values of a document are in its text, and whether they are quoted.
//!
//! The library that reads the values reveals neither, so a second parser supplies them. If that one
//! rejects a document, the outline ends early, and a value gets the position of an ancestor.

use std::collections::BTreeMap;
use std::rc::Rc;

use granit_parser::{Event, Parser, ScalarStyle};

use crate::error::ResourceError;
use crate::problem::printable;

/// Why a whole file is refused, and where.
pub(crate) type Refusal = (ResourceError, Position);

/// A place in a file. Both numbers start at 1, and columns count characters.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Position {
    pub(crate) line: usize,
    pub(crate) column: usize,
}

impl Position {
    pub(crate) const START: Self = Self { line: 1, column: 1 };

    /// The position after `text`, if that starts here.
    pub(super) fn after(self, text: &str) -> Self {
        let text = text.replace("\r\n", "\n");
        let mut lines = text.rsplit(['\n', '\r']);
        let last = lines.next().unwrap_or_default().chars().count();
        self.advanced(lines.count(), last)
    }

    const fn advanced(self, lines: usize, columns: usize) -> Self {
        Self {
            line: self.line + lines,
            column: columns + if lines == 0 { self.column } else { 1 },
        }
    }
}

/// A value and its descendants.
#[derive(Clone)]
pub(crate) struct Outline {
    /// Where it starts or, if it has a key, where that starts.
    pub(crate) position: Position,
    /// Whether YAML infers its type: it is a scalar without quotes or a tag.
    pub(crate) is_plain: bool,
    /// The same for its key.
    pub(crate) has_plain_key: bool,
    pub(crate) duplicate: Option<Duplicate>,
    children: Rc<Children>,
}

/// Where else a mapping has the key of a value.
#[derive(Clone, Copy)]
pub(crate) enum Duplicate {
    Earlier,
    /// In the source of a merge key (`<<`) that follows.
    MergedLater,
}

#[derive(Default)]
struct Children {
    items: Vec<Outline>,
    /// By their names as messages show them, with escapes.
    fields: BTreeMap<String, Outline>,
}

impl Outline {
    /// The outline of the first document of `text`, which starts at `start` in its file.
    pub(super) fn parse(text: &str, start: Position) -> Self {
        let events = Parser::new_from_str(text).map_while(Result::ok);
        let events = events.map(|(event, span)| {
            let lines = span.start.line().saturating_sub(1);
            (event, start.advanced(lines, span.start.col()))
        });
        let anchors = BTreeMap::new();
        let root = Builder { events, anchors }.value();
        root.map_or_else(|| Self::at(start), |(_, outline)| outline)
    }

    /// A value of which only the position is known.
    pub(super) fn at(position: Position) -> Self {
        Self {
            position,
            is_plain: false,
            has_plain_key: false,
            duplicate: None,
            children: Rc::default(),
        }
    }

    pub(crate) fn field(&self, name: &str) -> Option<&Self> {
        self.children.fields.get(&printable(name))
    }

    pub(crate) fn item(&self, index: usize) -> Option<&Self> {
        self.children.items.get(index)
    }

    /// The position of a path such as `spec.app.env[0].name`, or of its nearest ancestor that exists.
    pub(crate) fn find(&self, path: &str) -> Position {
        let path = printable(path.trim_start_matches(['.', '[', ']', '"']));
        // The key of a label or an annotation may contain dots, so the longest one is tried first.
        let ends = path.rmatch_indices(['.', '[', ']', '"', ' ']);
        let mut ends = [path.len()].into_iter().chain(ends.map(|(end, _)| end));
        let found = ends.find_map(|end| {
            let (step, rest) = path.split_at(end);
            let field = self.children.fields.get(step);
            let child = field.or_else(|| self.item(step.parse().ok()?));
            Some(child.filter(|_| end > 0)?.find(rest))
        });
        found.unwrap_or(self.position)
    }
}

/// Turns events into outlines. The parser limits their depth.
struct Builder<I> {
    events: I,
    anchors: BTreeMap<usize, (String, Outline)>,
}

impl<'a, I: Iterator<Item = (Event<'a>, Position)>> Builder<I> {
    /// The next value, with its text if it is a scalar. There is none at the end of a collection.
    fn value(&mut self) -> Option<(String, Outline)> {
        let is_end =
            |it: &Event<'_>| matches!(it, Event::SequenceEnd { .. } | Event::MappingEnd { .. });
        let (event, position) = self.events.find(|(it, _)| it.is_node() || is_end(it))?;
        let (mut text, mut outline) = (String::new(), Outline::at(position));
        match &event {
            Event::Alias { anchor_id, .. } => {
                let known = self.anchors.get(anchor_id).cloned();
                let (text, outline) = known.unwrap_or((text, outline));
                return Some((
                    text,
                    Outline {
                        position,
                        ..outline
                    },
                ));
            }
            Event::Scalar {
                value, style, tag, ..
            } => {
                text.push_str(value);
                outline.is_plain = matches!(style, ScalarStyle::Plain { .. }) && tag.is_none();
            }
            Event::SequenceStart { .. } => outline.children = Rc::new(self.list()),
            Event::MappingStart { .. } => outline.children = Rc::new(self.mapping()),
            _ => return None,
        }
        if let Some(anchor) = event.anchor_id() {
            self.anchors.insert(anchor, (text.clone(), outline.clone()));
        }
        Some((text, outline))
    }

    fn list(&mut self) -> Children {
        let items = std::iter::from_fn(|| self.value().map(|(_, item)| item));
        Children {
            items: items.collect(),
            fields: BTreeMap::new(),
        }
    }

    fn mapping(&mut self) -> Children {
        let mut fields = BTreeMap::<String, Outline>::new();
        let mut merged = BTreeMap::new();
        while let Some((name, key)) = self.value() {
            let value = self.value().map_or_else(|| key.clone(), |(_, it)| it);
            if name == "<<" {
                let sources = [&value].into_iter().chain(&value.children.items);
                for (name, field) in sources.flat_map(|it| &it.children.fields) {
                    if let Some(own) = fields.get_mut(name) {
                        own.duplicate = Some(Duplicate::MergedLater);
                    }
                    merged.entry(name.clone()).or_insert_with(|| field.clone());
                }
                continue;
            }
            let name = printable(&name);
            let field = Outline {
                position: key.position,
                has_plain_key: key.is_plain,
                duplicate: fields.get(&name).map(|_| Duplicate::Earlier),
                ..value
            };
            fields.insert(name, field);
        }
        merged.append(&mut fields);
        Children {
            items: Vec::new(),
            fields: merged,
        }
    }
}
