//! The field block of the legacy format: it names the covered request fields, without a digest.

use crate::error::ProofError;
use crate::fields::{Field, FieldBlock, check_length, read_fields, write_fields};
use crate::request_fields::FieldNames;
use crate::text::Lines;

/// The most request fields that a legacy proof covers.
const MAX_COVERED: usize = 32;

/// Components of every signature base, which the list never repeats.
const NEVER_LISTED: [&str; 2] = ["content-digest", "idempotency-key"];

/// A field block in the legacy format.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LegacyBlock {
    /// The request fields that the leaf's `request` covers.
    pub covered: FieldNames,
    /// The certified response fields, sorted by name.
    pub fields: Vec<Field>,
}

impl LegacyBlock {
    /// Reads a block; only the exact form that [`LegacyBlock::to_text`] writes is accepted.
    ///
    /// # Errors
    /// [`ProofError::Grammar`] or [`ProofError::TooLong`].
    pub fn parse(text: &str) -> Result<Self, ProofError> {
        check_length(text.len(), FieldBlock::V1_MAX_BYTES)?;
        let mut lines = Lines::new("legacy field block", text);
        let covered = lines.parsed("request-fields", covered)?;
        lines.exactly("byzantine-fields/v1")?;
        let fields = read_fields(&mut lines)?;
        Ok(Self { covered, fields })
    }

    /// The text whose digest is the leaf's `fields`.
    pub fn to_text(&self) -> String {
        let names = self.covered.to_string();
        let names = if names.is_empty() { " -" } else { &names };
        let fields = write_fields(&self.fields);
        format!("request-fields{names}\nbyzantine-fields/v1\n{fields}")
    }
}

fn covered(text: &str) -> Option<FieldNames> {
    if text == "-" {
        return Some(FieldNames::default());
    }
    let names = FieldNames::parse(&format!(" {text}"))?;
    let listable = names.iter().all(|name| !NEVER_LISTED.contains(&name));
    (listable && names.iter().count() <= MAX_COVERED).then_some(names)
}
