//! The first digest of a request: what every client can rebuild from what it sent.
//!
//! It is SHA-256 of an RFC 9421 §2.5 signature base over the method, the target, the idempotency
//! key, the content digest, `authorization` and `content-type`.

use std::fmt::Write as _;

use crate::base64_text::base64_encode;
use crate::digest::Digest;
use crate::error::ProofError;
use crate::forwarding::{ALWAYS_FORWARDED, forwarded};
use crate::idempotency_key::IdempotencyKey;
use crate::request_fields::{FieldNames, RequestFields};
use crate::text::is_token;

const USUAL_BASE_BYTES: usize = 512;

/// The components that every base has, in this order.
pub(crate) const COMPONENTS: [&str; 5] = [
    "@method",
    "@path",
    "@query",
    "idempotency-key",
    "content-digest",
];

/// A request as its sender knows it.
#[derive(Debug, Clone, Copy)]
pub struct RequestParts<'a> {
    /// The method, in the case it was sent.
    pub method: &'a str,
    /// The absolute path as sent, percent-encoded; empty means `/`.
    pub path: &'a str,
    /// What follows `?` in the target, if there is a `?`.
    pub query: Option<&'a str>,
    /// The idempotency key.
    pub key: &'a IdempotencyKey,
    /// SHA-256 of the content, which is empty if there is none.
    pub content: Digest,
    /// The header fields, in order; letter case of names does not matter.
    pub headers: &'a [(&'a str, &'a [u8])],
}

/// A signature base and both digests.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RequestBase {
    /// The base, without a line feed at its end.
    pub text: String,
    /// SHA-256 of the text: the leaf's `request`.
    pub digest: Digest,
    /// The second digest, over all other fields that reach the app.
    pub fields: RequestFields,
}

impl RequestParts<'_> {
    /// What a gateway builds and a verifier rebuilds; `dropped` is the service's own list.
    ///
    /// # Errors
    /// [`ProofError::Method`], [`ProofError::Target`], [`ProofError::FieldName`] or
    /// [`ProofError::RequestField`] for what no gateway takes.
    pub fn base(&self, dropped: &FieldNames) -> Result<RequestBase, ProofError> {
        let mut fields = forwarded(self.headers, dropped);
        if let Some((name, _)) = fields.iter().find(|(_, value)| has_control(value)) {
            return Err(ProofError::RequestField { name: name.clone() });
        }
        let own = ALWAYS_FORWARDED.map(|name| Some(name).zip(fields.remove(name)));
        let text = self.text(own.into_iter().flatten())?;
        let digest = Digest::of(text.as_bytes());
        let fields = RequestFields::of(digest, &fields, dropped.clone())?;
        Ok(RequestBase {
            text,
            digest,
            fields,
        })
    }

    /// The signature base over these header fields.
    pub(crate) fn text<'a>(
        &self,
        fields: impl Iterator<Item = (&'a str, Vec<u8>)>,
    ) -> Result<String, ProofError> {
        let mut text = self.fixed_lines()?;
        let mut further = String::new();
        for (name, value) in fields {
            // RFC 9421 §2.1.3: a signature base is ASCII, so another value is a byte sequence.
            let start = further.len() + 1;
            further.extend([" \"", name, "\""]);
            if let Some(value) = std::str::from_utf8(&value).ok().filter(|it| it.is_ascii()) {
                text.extend([&further[start..], ": ", value, "\n"]);
            } else {
                further.push_str(";bs");
                text.extend([&further[start..], ": :", &base64_encode(&value), ":\n"]);
            }
        }
        text.push_str("\"@signature-params\": (");
        for (position, name) in COMPONENTS.into_iter().enumerate() {
            text.extend([if position == 0 { "\"" } else { " \"" }, name, "\""]);
        }
        text.extend([&further, ");tag=\"byzantine-request\""]);
        Ok(text)
    }

    fn fixed_lines(&self) -> Result<String, ProofError> {
        if !is_token(self.method) {
            return Err(ProofError::Method {
                method: self.method.chars().take(100).collect(),
            });
        }
        let path = if self.path.is_empty() { "/" } else { self.path };
        check_path(path)?;
        let query = self.query.unwrap_or_default();
        check_target(query)?;
        let mut text = String::with_capacity(USUAL_BASE_BYTES);
        // Writing to a String cannot fail.
        let _ = write!(
            text,
            "\"@method\": {}\n\"@path\": {path}\n\"@query\": ?{query}\n\
             \"idempotency-key\": {}\n\"content-digest\": sha-256=:{}:\n",
            self.method,
            self.key,
            self.content.base64().as_str(),
        );
        Ok(text)
    }
}

fn has_control(value: &[u8]) -> bool {
    value
        .iter()
        .any(|byte| byte.is_ascii_control() && *byte != b'\t')
}

fn check_path(path: &str) -> Result<(), ProofError> {
    let dots = path.split('/').any(is_dot_segment);
    if path.starts_with('/') && !path.contains('?') && !dots {
        check_target(path)
    } else {
        Err(ProofError::Target {
            target: path.chars().take(100).collect(),
        })
    }
}

fn is_dot_segment(segment: &str) -> bool {
    let dots = [".", "..", "%2e", "%2e.", ".%2e", "%2e%2e"];
    dots.iter().any(|it| it.eq_ignore_ascii_case(segment))
}

/// Visible ASCII without a fragment.
fn check_target(target: &str) -> Result<(), ProofError> {
    if target
        .bytes()
        .all(|byte| byte.is_ascii_graphic() && byte != b'#')
    {
        Ok(())
    } else {
        Err(ProofError::Target {
            target: target.chars().take(100).collect(),
        })
    }
}
