//! Paths into a document, and the lines that they lead to.

use std::fmt;

use serde::de::{self, DeserializeSeed, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_yaml::Deserializer;

use crate::problem::excerpt;

/// One step of a path.
#[derive(Debug, Clone)]
pub(super) enum Step {
    Key(String),
    Index(usize),
}

/// A path as messages write it: `spec.app.env[0].name`.
pub(super) fn display(path: &[Step]) -> String {
    let steps = path.iter().map(|step| match step {
        Step::Key(key) => format!(".{}", excerpt(key)),
        Step::Index(index) => format!("[{index}]"),
    });
    let text: String = steps.collect();
    text.strip_prefix('.').unwrap_or(&text).to_owned()
}

/// The line of the last step of a path. A key that is missing or was merged in has none.
pub(super) fn line(text: &str, document: usize, path: &[Step]) -> Option<usize> {
    // The YAML library reveals positions only in errors, so the search fails at its target.
    let document = Deserializer::from_str(text).nth(document)?;
    let error = Search(path).deserialize(document).err()?;
    let location = error.location()?;
    error.to_string().contains(FOUND).then(|| location.line())
}

const FOUND: &str = "the end of the search";

/// Follows a path. At its end, it rejects every value.
struct Search<'a>(&'a [Step]);

impl<'de> DeserializeSeed<'de> for Search<'_> {
    type Value = ();

    fn deserialize<D: de::Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Search<'_> {
    type Value = ();

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(FOUND)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut access: A) -> Result<(), A::Error> {
        let [Step::Index(index), rest @ ..] = self.0 else {
            return Err(de::Error::custom(FOUND));
        };
        for _ in 0..*index {
            access.next_element::<IgnoredAny>()?;
        }
        access.next_element_seed(Search(rest)).map(drop)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut access: A) -> Result<(), A::Error> {
        let [Step::Key(name), rest @ ..] = self.0 else {
            return Err(de::Error::custom(FOUND));
        };
        let is_last = rest.is_empty();
        while let Some(matches) = access.next_key_seed(Key { name, is_last })? {
            if matches {
                return access.next_value_seed(Search(rest));
            }
            access.next_value::<IgnoredAny>()?;
        }
        Ok(())
    }
}

/// Compares a key with a step, and ends the search if that is the last one.
#[derive(Clone, Copy)]
struct Key<'a> {
    name: &'a str,
    is_last: bool,
}

impl<'de> DeserializeSeed<'de> for Key<'_> {
    type Value = bool;

    fn deserialize<D: de::Deserializer<'de>>(self, deserializer: D) -> Result<bool, D::Error> {
        deserializer.deserialize_str(self)
    }
}

impl Visitor<'_> for Key<'_> {
    type Value = bool;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a key")
    }

    fn visit_str<E: de::Error>(self, key: &str) -> Result<bool, E> {
        if key == self.name && self.is_last {
            return Err(E::custom(FOUND));
        }
        Ok(key == self.name)
    }
}
