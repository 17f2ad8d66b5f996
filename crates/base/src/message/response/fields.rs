//! Which header fields of the app's response are certified (proof format §6).

use std::collections::BTreeSet;

use byzantine_behavior::Feature;
use byzantine_consensus::limits::EXTENDED_FIELD_BYTES;
use byzantine_proof::{Digest, FieldBlock, ProofError, RequestFields, is_hop_by_hop};
use http::{HeaderMap, header};
use sfv::{BareItem, Dictionary, ListEntry, Parser};

use super::unusable;
use crate::config::Behavior;
use crate::message::problem::Problem;

/// Differ between replicas or describe one connection.
const DROPPED: [&str; 11] = [
    "age",
    "alt-svc",
    "content-length",
    "date",
    "server",
    "server-timing",
    "traceparent",
    "tracestate",
    "via",
    "x-request-id",
    "x-runtime",
];

const DROPPED_PREFIXES: [&str; 2] = ["access-control-", "byzantine-"];

/// Digests and length of the coded bytes, wrong once these are decoded.
const OF_CODED_BYTES: [&str; 6] = [
    "content-digest",
    "content-encoding",
    "content-length",
    "content-md5",
    "digest",
    "repr-digest",
];

/// Digests that decoding leaves true, and any other change of the bytes does not.
const OF_CONTENT: [&str; 2] = ["identity-digest", "unencoded-digest"];

/// The fields on their way into the field block.
pub(super) struct ResponseFields {
    fields: Vec<(String, Vec<u8>)>,
    state: Option<Digest>,
}

impl ResponseFields {
    /// All but what is dropped; `dropped` is the service's own list.
    pub(super) fn select(headers: &HeaderMap, dropped: &BTreeSet<String>) -> Self {
        let nominated = nominated(headers);
        let fields = headers
            .iter()
            .map(|(name, value)| (name.as_str(), value.as_bytes()))
            .filter(|(name, _)| !is_dropped(name) && !dropped.contains(*name))
            .filter(|(name, _)| !nominated.contains(*name))
            .map(|(name, value)| (name.to_owned(), value.to_vec()))
            .collect();
        Self {
            fields,
            state: state(headers),
        }
    }

    /// In a response to HEAD the length is information about the resource, not framing.
    pub(super) fn keep_length(&mut self, headers: &HeaderMap, dropped: &BTreeSet<String>) {
        let name = header::CONTENT_LENGTH.as_str();
        let stated = headers.get(name).filter(|_| !dropped.contains(name));
        if let Some(length) = stated.and_then(|it| it.to_str().ok()?.parse::<u64>().ok()) {
            self.fields
                .push((name.to_owned(), length.to_string().into_bytes()));
        }
    }

    /// The codings to undo, as `Content-Encoding` lists them.
    pub(super) fn codings(&self) -> Option<String> {
        let fields = self.fields.iter();
        let values = fields.filter(|(name, _)| name == "content-encoding");
        let values = values.map(|(_, value)| String::from_utf8_lossy(value).into_owned());
        let codings = values.collect::<Vec<_>>().join(", ");
        let coded = !codings.is_empty() && !codings.eq_ignore_ascii_case("identity");
        coded.then_some(codings)
    }

    /// Takes out what was true of the coded bytes only.
    pub(super) fn forget_coding(&mut self) {
        self.fields
            .retain(|(name, _)| !OF_CODED_BYTES.contains(&name.as_str()));
        for (name, value) in &mut self.fields {
            if name == "etag" && value.starts_with(b"\"") {
                value.splice(..0, *b"W/");
            }
        }
    }

    /// Takes out what was true only of the content as the app sent it.
    pub(super) fn forget_content(&mut self) {
        self.forget_coding();
        self.fields
            .retain(|(name, _)| !OF_CONTENT.contains(&name.as_str()));
    }

    /// What the app said its state is.
    pub(super) fn take_state(&mut self) -> Option<Digest> {
        self.state.take()
    }

    /// A certified answer must not be mistaken for a later one's.
    pub(super) fn forbid_caching_by_default(&mut self) {
        let name = header::CACHE_CONTROL.as_str();
        if !self.fields.iter().any(|(other, _)| other == name) {
            self.fields.push((name.to_owned(), b"no-store".to_vec()));
        }
    }

    /// The block.
    pub(super) fn block(
        &self,
        request_fields: &RequestFields,
        behavior: Behavior,
    ) -> Result<FieldBlock, Problem> {
        let fields = self
            .fields
            .iter()
            .map(|(name, value)| (name.as_str(), value.as_slice()));
        block(request_fields, fields, behavior).map_err(|error| match error {
            ProofError::TooLong { length, limit, .. } => unusable(&format!(
                "Its header fields take {length} bytes; at most {limit} can be certified."
            )),
            error => unusable(&format!("A header field cannot be certified: {error}.")),
        })
    }
}

/// A field block within the limit of a behavior version. That of version 1 includes the lines
/// about the request, that of version 2 does not.
pub(super) fn block<'a>(
    request_fields: &RequestFields,
    fields: impl IntoIterator<Item = (&'a str, &'a [u8])>,
    behavior: Behavior,
) -> Result<FieldBlock, ProofError> {
    let is_wide = behavior.has(Feature::WideLimits);
    let limit = if is_wide {
        EXTENDED_FIELD_BYTES
    } else {
        FieldBlock::V1_MAX_BYTES
    };
    let block = FieldBlock::build(request_fields.clone(), fields);
    let length = match &block {
        Ok(block) if block.as_str().len() > limit => block.as_str().len(),
        Err(ProofError::TooLong { length, .. }) => *length,
        _ => return block,
    };
    let length = if is_wide {
        length - request_fields.to_string().len()
    } else {
        length
    };
    block
        .ok()
        .filter(|_| length <= limit)
        .ok_or(ProofError::TooLong {
            format: "field block",
            length,
            limit,
        })
}

fn is_dropped(name: &str) -> bool {
    let prefixed = DROPPED_PREFIXES
        .iter()
        .any(|prefix| name.starts_with(prefix));
    is_hop_by_hop(name) || DROPPED.contains(&name) || prefixed
}

fn nominated(headers: &HeaderMap) -> BTreeSet<String> {
    let values = headers.get_all(header::CONNECTION).iter();
    let options = values
        .filter_map(|value| value.to_str().ok())
        .flat_map(|list| list.split(','));
    options
        .map(|option| option.trim().to_ascii_lowercase())
        .collect()
}

/// `Byzantine-State: sha-256=:…:`; anything else says nothing.
pub fn state(headers: &HeaderMap) -> Option<Digest> {
    let value = headers.get("byzantine-state")?;
    let states = Parser::new(value.as_bytes()).parse::<Dictionary>().ok()?;
    let (_, entry) = states
        .into_iter()
        .find(|(name, _)| name.as_str() == "sha-256")?;
    let ListEntry::Item(item) = entry else {
        return None;
    };
    let BareItem::ByteSequence(bytes) = item.bare_item else {
        return None;
    };
    bytes.try_into().ok().map(Digest::from_bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lists_are_sorted_and_lower_case() {
        assert!(DROPPED.is_sorted() && OF_CODED_BYTES.is_sorted());
        assert!(
            DROPPED
                .iter()
                .all(|name| *name == name.to_ascii_lowercase())
        );
        assert!(is_dropped("transfer-encoding") && is_dropped("byzantine-proof"));
        assert!(!is_dropped("etag") && !is_dropped("link"));
    }
}
