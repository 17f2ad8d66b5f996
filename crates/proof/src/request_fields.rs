//! The second digest of a request: over every field that reached the app and is not in the first.
//!
//! It stands apart because a browser does not know all that it sends, yet can check the first.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use crate::digest::Digest;
use crate::error::ProofError;
use crate::text::{Lines, digest, is_lower_token};

/// What a field block says about the request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RequestFields {
    /// The second digest.
    pub digest: Digest,
    /// The fields that it covers.
    pub names: FieldNames,
    /// The fields that the service keeps from its app: `dropRequestHeaders`.
    pub dropped: FieldNames,
}

impl RequestFields {
    /// Covers `fields` of the request whose first digest is `first`.
    pub(crate) fn of(
        first: Digest,
        fields: &BTreeMap<String, Vec<u8>>,
        dropped: FieldNames,
    ) -> Result<Self, ProofError> {
        let mut text = format!("byzantine-request-fields/v1\n{}\n", first.to_base64()).into_bytes();
        for (name, value) in fields {
            text.extend([name.as_bytes(), b": ", value, b"\n"].concat());
        }
        let names = FieldNames::new(fields.keys().map(String::as_str))?;
        Ok(Self {
            digest: Digest::of(&text),
            names,
            dropped,
        })
    }

    /// Reads the two lines that `Display` writes.
    pub(crate) fn read(lines: &mut Lines<'_>) -> Result<Self, ProofError> {
        let (digest, names) = lines.parsed("request-fields", |text| {
            let (first, names) = text.split_at(text.find(' ').unwrap_or(text.len()));
            digest(first).zip(FieldNames::parse(names))
        })?;
        let word = "request-dropped";
        let dropped = lines
            .next(word)?
            .strip_prefix(word)
            .and_then(FieldNames::parse);
        let dropped = dropped.ok_or_else(|| lines.error(word))?;
        Ok(Self {
            digest,
            names,
            dropped,
        })
    }
}

/// Those of no request that anybody could have sent.
impl Default for RequestFields {
    fn default() -> Self {
        let (names, dropped) = Default::default();
        Self {
            digest: Digest::from_bytes([0; 32]),
            names,
            dropped,
        }
    }
}

impl fmt::Display for RequestFields {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let digest = self.digest.to_base64();
        writeln!(formatter, "request-fields {digest}{}", self.names)?;
        writeln!(formatter, "request-dropped{}", self.dropped)
    }
}

/// Distinct field names in lower case, ascending.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct FieldNames(BTreeSet<String>);

impl FieldNames {
    /// Checks names; letter case does not matter.
    ///
    /// # Errors
    /// [`ProofError::FieldName`] for what is no field name.
    pub fn new<'a>(names: impl IntoIterator<Item = &'a str>) -> Result<Self, ProofError> {
        let names: BTreeSet<String> = names.into_iter().map(str::to_ascii_lowercase).collect();
        match names.iter().find(|name| !is_lower_token(name)) {
            Some(name) => Err(ProofError::FieldName { name: name.clone() }),
            None => Ok(Self(names)),
        }
    }

    /// The names, ascending.
    pub fn iter(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(String::as_str)
    }

    /// The first name that `other` lacks.
    pub(crate) fn missing_from(&self, other: &Self) -> Option<String> {
        self.0.difference(&other.0).next().cloned()
    }

    pub(crate) fn parse(text: &str) -> Option<Self> {
        let names = Self::new(text.split(' ').skip(1)).ok()?;
        (names.to_string() == text).then_some(names)
    }
}

/// Each name behind a space.
impl fmt::Display for FieldNames {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.iter()
            .try_for_each(|name| write!(formatter, " {name}"))
    }
}
