//! Client signatures: the profile of RFC 9421 that replicas verify (`docs/proof-format.md` §16).
//!
//! A signature covers every byte of a request's identity. So whoever lacks the client's key cannot
//! turn a signed request into a second valid one, which could take its idempotency key.

mod error;
mod input;

use std::collections::BTreeMap;

use sfv::{BareItem, Dictionary, ListEntry, Parser};

use crate::base64_text::{base64_array, base64_encode};
use crate::digest::Digest;
use crate::idempotency_key::{IdempotencyKey, key_expiry_ms};
use crate::keys::{PublicKey, SecretKey, Signature};
use crate::request_digest::COMPONENTS;
use crate::service::Origin;

pub use error::ClientSignatureError;
pub use input::SignatureInput;

/// The request header from which an app reads the key of a verified client.
pub const CLIENT_HEADER: &str = "byzantine-client";

/// How far ahead clients put the expiry of a signed request, in milliseconds.
pub const SIGNED_LIFETIME_MS: u64 = 5 * 60 * 1000;

const LABEL: &str = "byzantine=";
const INPUT_FIELD: &str = "signature-input";
const SIGNATURE_FIELD: &str = "signature";
const DIGEST_FIELD: &str = "content-digest";

/// A request in the form in which it is ordered.
#[derive(Debug, Clone, Copy)]
pub struct OrderedRequest<'a> {
    /// The method.
    pub method: &'a str,
    /// The path and query.
    pub target: &'a str,
    /// The idempotency key.
    pub key: &'a IdempotencyKey,
    /// SHA-256 of the body.
    pub content: Digest,
    /// The header fields, with lower-case names.
    pub fields: &'a [(String, Vec<u8>)],
}

/// The signature of a request that has passed every check but the Ed25519 verification.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClientSignature {
    key: [u8; 32],
    base: Vec<u8>,
    signature: Signature,
}

impl OrderedRequest<'_> {
    /// Signs the request with all its fields, for the service with this origin. Returns the fields
    /// to send, sorted by name. The same arguments always give the same bytes.
    ///
    /// # Errors
    /// Why no replica would accept the signature.
    pub fn sign(
        &self,
        secret: &SecretKey,
        origin: &Origin,
    ) -> Result<Vec<(String, Vec<u8>)>, ClientSignatureError> {
        let mut fields: BTreeMap<_, _> = self.fields.iter().cloned().collect();
        fields.retain(|name, _| !is_signature_field(name));
        let digest = format!("sha-256=:{}:", self.content.to_base64());
        let own = fields.entry(DIGEST_FIELD.to_owned());
        own.or_insert_with(|| digest.into_bytes());
        let others = fields.keys().filter(|name| *name != DIGEST_FIELD);
        let names = COMPONENTS.into_iter().chain(others.map(String::as_str));
        let list = names.map(|name| format!("\"{name}\"")).collect::<Vec<_>>();
        let (list, key) = (list.join(" "), secret.public_key());
        let input = format!("{LABEL}({list});keyid=\"{key}\";tag=\"{origin}\"");
        let mut fields: Vec<_> = fields.into_iter().collect();
        let complete = OrderedRequest {
            fields: &fields,
            ..*self
        };
        let base = complete.base(&SignatureInput::parse(input.as_bytes())?)?;
        let signature = format!("{LABEL}:{}:", base64_encode(secret.sign(&base).as_bytes()));
        fields.push((SIGNATURE_FIELD.to_owned(), signature.into_bytes()));
        fields.push((INPUT_FIELD.to_owned(), input.into_bytes()));
        fields.sort();
        Ok(fields)
    }

    /// The request's signature, or `None` if it is anonymous. `is_origin` tells whether a text is the
    /// origin of an epoch of the service.
    ///
    /// # Errors
    /// The first rule that the request breaks.
    pub fn signature(
        &self,
        is_origin: impl Fn(&str) -> bool,
    ) -> Result<Option<ClientSignature>, ClientSignatureError> {
        let Some(input) = SignatureInput::of(self.fields)? else {
            return Ok(None);
        };
        if !is_origin(input.tag()) {
            let tag = input.tag().to_owned();
            return Err(ClientSignatureError::Tag { tag });
        }
        let base = self.base(&input)?;
        let value = self.field(SIGNATURE_FIELD).map(std::str::from_utf8);
        let value = value.and_then(|it| it.ok()?.strip_prefix(LABEL)?.strip_prefix(':'));
        let bytes = value.and_then(|it| base64_array(it.strip_suffix(':')?).ok());
        Ok(Some(ClientSignature {
            key: input.key(),
            base,
            signature: Signature::from_bytes(bytes.ok_or(ClientSignatureError::Signature)?),
        }))
    }

    /// The signature base (RFC 9421 §2.5), if it determines the whole request.
    fn base(&self, input: &SignatureInput<'_>) -> Result<Vec<u8>, ClientSignatureError> {
        self.check_coverage(input)?;
        self.check_expiry(input)?;
        let (path, query) = match self.target.find('?') {
            // `@query` is the same with and without it, and the app could tell them apart.
            Some(at) if at + 1 == self.target.len() => {
                return Err(ClientSignatureError::EmptyQuery);
            }
            Some(at) => self.target.split_at(at),
            None => (self.target, "?"),
        };
        let (key, mut base) = (self.key.to_string(), Vec::with_capacity(1024));
        for name in input.components() {
            let value = match *name {
                "@method" => self.method.as_bytes(),
                "@path" => path.as_bytes(),
                "@query" => query.as_bytes(),
                "idempotency-key" => key.as_bytes(),
                _ => self.field(name).ok_or_else(|| {
                    let name = (*name).to_owned();
                    ClientSignatureError::Absent { name }
                })?,
            };
            for part in [b"\"", name.as_bytes(), b"\": ", value, b"\n"] {
                base.extend_from_slice(part);
            }
        }
        self.check_content()?;
        base.extend_from_slice(b"\"@signature-params\": ");
        base.extend_from_slice(input.as_str().as_bytes());
        Ok(base)
    }

    fn check_coverage(&self, input: &SignatureInput<'_>) -> Result<(), ClientSignatureError> {
        if !self.fields.is_sorted_by(|one, next| one.0 < next.0) {
            return Err(ClientSignatureError::Unsorted);
        }
        let mut names = self.fields.iter().map(|(name, _)| name.as_str());
        let missing = COMPONENTS.into_iter().find(|name| !input.covers(name));
        match missing.or_else(|| names.find(|name| !input.includes_field(name))) {
            Some(name) => Err(ClientSignatureError::Uncovered {
                name: name.to_owned(),
            }),
            None => Ok(()),
        }
    }

    /// The key's expiry is what ends a signature, so `expires` must not promise an earlier end.
    fn check_expiry(&self, input: &SignatureInput<'_>) -> Result<(), ClientSignatureError> {
        let expiry = key_expiry_ms(self.key.as_str()).ok_or(ClientSignatureError::NoExpiry)?;
        match input.expires() {
            Some(seconds) if seconds < expiry / 1000 => Err(ClientSignatureError::Expires),
            _ => Ok(()),
        }
    }

    /// Only SHA-256 binds a large body, because replicas order it by that digest.
    fn check_content(&self) -> Result<(), ClientSignatureError> {
        let value = self.field(DIGEST_FIELD).unwrap_or_default();
        let digests = Parser::new(value).parse::<Dictionary>().unwrap_or_default();
        let matches = digests.iter().any(|(algorithm, entry)| {
            let ListEntry::Item(item) = entry else {
                return false;
            };
            let own = |claimed: &[u8]| claimed == self.content.as_bytes();
            algorithm.as_str() == "sha-256"
                && matches!(&item.bare_item, BareItem::ByteSequence(claimed) if own(claimed))
        });
        matches.then_some(()).ok_or(ClientSignatureError::Content)
    }

    /// The fields are sorted by now.
    fn field(&self, name: &str) -> Option<&[u8]> {
        let place = self.fields.binary_search_by(|it| it.0.as_str().cmp(name));
        Some(&self.fields[place.ok()?].1)
    }
}

impl ClientSignature {
    /// Verifies it strictly, and returns the client's key.
    ///
    /// # Errors
    /// [`ClientSignatureError::WeakKey`] or [`ClientSignatureError::Mismatch`].
    pub fn verify(&self) -> Result<PublicKey, ClientSignatureError> {
        let key = PublicKey::from_bytes(self.key).map_err(|_| ClientSignatureError::WeakKey)?;
        let verified = key.verify_strict(&self.base, &self.signature);
        verified.map_or(Err(ClientSignatureError::Mismatch), |()| Ok(key))
    }

    /// The key that it claims to be made with, in base64.
    pub fn client(&self) -> String {
        base64_encode(&self.key)
    }

    /// A digest of everything that [`ClientSignature::verify`] reads, for caching its result.
    pub fn digest(&self) -> Digest {
        let parts = [&self.key[..], self.signature.as_bytes(), &self.base];
        Digest::tagged("byzantine-client-signature/v1", &parts)
    }
}

fn is_signature_field(name: &str) -> bool {
    name == INPUT_FIELD || name == SIGNATURE_FIELD
}
