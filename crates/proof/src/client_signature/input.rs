//! The `Signature-Input` field of a signed request. It has one accepted form: that of RFC 9651 §4.1.

use super::{ClientSignatureError as Error, INPUT_FIELD, LABEL, is_signature_field};
use crate::base64_text::base64_array;
use crate::digest::Digest;
use crate::idempotency_key::IdempotencyKey;
use crate::leaf::key_hash_of;
use crate::text::{decimal, is_lower_token};

/// The most digits of an integer (RFC 9651 §3.3.1).
const MAX_DIGITS: usize = 15;

/// The most components: as many fields as a request can have, and those that are no fields.
const MAX_COMPONENTS: usize = 1024 + 4;

/// What a request claims about its signature. Nothing in it is verified.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SignatureInput<'a> {
    text: &'a str,
    components: Vec<&'a str>,
    sorted: Vec<&'a str>,
    key_id: &'a str,
    key: [u8; 32],
    tag: &'a str,
    expires: Option<u64>,
}

#[derive(Default)]
struct Parameters<'a> {
    key_id: Option<&'a str>,
    tag: Option<&'a str>,
    algorithm: Option<&'a str>,
    nonce: Option<&'a str>,
    created: Option<u64>,
    expires: Option<u64>,
}

impl<'a> SignatureInput<'a> {
    /// The input among these fields, or `None` if no signature has the label `byzantine`.
    ///
    /// # Errors
    /// As [`SignatureInput::parse`].
    pub fn of(fields: &'a [(String, Vec<u8>)]) -> Result<Option<Self>, Error> {
        let is_labeled = |member: &[u8]| member.trim_ascii_start().starts_with(LABEL.as_bytes());
        let mut inputs = fields.iter().filter(|(name, _)| name == INPUT_FIELD);
        let own = inputs.find(|(_, value)| value.split(|byte| *byte == b',').any(is_labeled));
        own.map(|(_, value)| Self::parse(value)).transpose()
    }

    /// Reads a field value that holds the member `byzantine` alone.
    ///
    /// # Errors
    /// [`Error::Input`], [`Error::Parameter`], [`Error::KeyId`] or [`Error::Algorithm`].
    pub fn parse(value: &'a [u8]) -> Result<Self, Error> {
        let printable = value.iter().all(|byte| matches!(byte, b' '..=b'~'));
        let text = std::str::from_utf8(value).ok().filter(|_| printable);
        let text = text.and_then(|it| it.strip_prefix(LABEL));
        let text = text.ok_or(Error::Input)?;
        let parts = text.strip_prefix('(').and_then(|it| it.split_once(')'));
        let (list, parameters) = parts.ok_or(Error::Input)?;
        let components = list.split(' ').take(MAX_COMPONENTS + 1).map(component);
        let components: Vec<_> = components.collect::<Option<_>>().ok_or(Error::Input)?;
        let mut sorted = components.clone();
        sorted.sort_unstable();
        if sorted.len() > MAX_COMPONENTS || !sorted.is_sorted_by(|one, next| one < next) {
            return Err(Error::Input);
        }
        let parameters = Parameters::parse(parameters)?;
        if parameters.algorithm.is_some_and(|it| it != "ed25519") {
            return Err(Error::Algorithm);
        }
        let key_id = parameters.key_id.ok_or(Error::KeyId)?;
        Ok(Self {
            text,
            components,
            sorted,
            key_id,
            key: base64_array(key_id).map_err(|_| Error::KeyId)?,
            tag: parameters.tag.unwrap_or_default(),
            expires: parameters.expires,
        })
    }

    /// The origin of the service that the request is for; empty if it names none.
    pub const fn tag(&self) -> &'a str {
        self.tag
    }

    /// Whether a header field belongs to the signed request: it is covered, or holds the signature.
    pub fn includes_field(&self, name: &str) -> bool {
        // These two would be signed with a value that is not the field's.
        let is_field = !name.starts_with('@') && name != "idempotency-key";
        is_signature_field(name) || (is_field && self.covers(name))
    }

    /// [`key_hash`](crate::key_hash) of a key of the client that this claims to be from.
    pub fn key_hash(&self, key: &IdempotencyKey) -> Digest {
        key_hash_of(self.key_id, key)
    }

    /// The value of `@signature-params`.
    pub const fn as_str(&self) -> &'a str {
        self.text
    }

    pub(super) fn covers(&self, name: &str) -> bool {
        self.sorted.binary_search(&name).is_ok()
    }

    pub(super) fn components(&self) -> &[&'a str] {
        &self.components
    }

    pub(super) const fn key(&self) -> [u8; 32] {
        self.key
    }

    pub(super) const fn expires(&self) -> Option<u64> {
        self.expires
    }
}

impl<'a> Parameters<'a> {
    fn parse(mut rest: &'a str) -> Result<Self, Error> {
        let mut all = Self::default();
        while !rest.is_empty() {
            let named = rest.strip_prefix(';').and_then(|it| it.split_once('='));
            let (name, value) = named.ok_or(Error::Input)?;
            let after = match name {
                "keyid" => set(&mut all.key_id, string(value)),
                "tag" => set(&mut all.tag, string(value)),
                "alg" => set(&mut all.algorithm, string(value)),
                "nonce" => set(&mut all.nonce, string(value)),
                "created" => set(&mut all.created, integer(value)),
                "expires" => set(&mut all.expires, integer(value)),
                _ => None,
            };
            rest = after.ok_or_else(|| Error::Parameter {
                name: name.to_owned(),
            })?;
        }
        Ok(all)
    }
}

/// Stores a value unless there is one, and returns the text after it.
fn set<'a, T>(slot: &mut Option<T>, read: Option<(T, &'a str)>) -> Option<&'a str> {
    let (value, rest) = read?;
    slot.replace(value).is_none().then_some(rest)
}

/// A string without escapes, and the text after it.
fn string(text: &str) -> Option<(&str, &str)> {
    let (value, rest) = text.strip_prefix('"')?.split_once('"')?;
    (!value.contains('\\')).then_some((value, rest))
}

fn integer(text: &str) -> Option<(u64, &str)> {
    let (digits, rest) = text.split_at(text.find(';').unwrap_or(text.len()));
    let value = decimal(digits).filter(|_| digits.len() <= MAX_DIGITS)?;
    Some((value, rest))
}

fn component(item: &str) -> Option<&str> {
    let name = item.strip_prefix('"')?.strip_suffix('"')?;
    let valid = is_lower_token(name.strip_prefix('@').unwrap_or(name));
    (valid && !is_signature_field(name)).then_some(name)
}
