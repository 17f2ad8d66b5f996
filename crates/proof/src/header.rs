//! How a proof travels: as an RFC 9651 Display String in `Byzantine-Proof`, or behind a `Link`.

use sfv::{BareItem, Item, Parser};

use crate::digest::Digest;
use crate::error::ProofError;
use crate::fields::trim;
use crate::leaf::ResponseLeaf;

/// The response header that carries a proof.
pub const PROOF_HEADER: &str = "byzantine-proof";

/// The link relation of a proof that is too long for a header.
pub const PROOF_RELATION: &str = "https://byzantine.dev/rel/proof";

/// Below this lie the proofs that are linked to.
pub(crate) const PROOF_PAGES: &str = "/.well-known/byzantine/proof/";

/// A longer header value travels as a link: common proxies buffer 4 kB of headers.
pub const MAX_INLINE_BYTES: usize = 3 * 1024;

/// The longest header value that is looked at.
const MAX_HEADER_BYTES: usize = 192 * 1024;

/// The value of [`PROOF_HEADER`] for a proof's text.
pub fn encode_header(proof: &str) -> String {
    let mut value = String::with_capacity(proof.len() + 128);
    value.push_str("%\"");
    let is_plain = |byte: &u8| matches!(byte, b' '..=b'~') && !matches!(byte, b'%' | b'"');
    let mut start = 0;
    for (at, byte) in proof.bytes().enumerate().filter(|(_, it)| !is_plain(it)) {
        // Within a character, the range is empty.
        value.push_str(proof.get(start..at).unwrap_or_default());
        let digit = |half: u8| char::from(b"0123456789abcdef"[usize::from(half)]);
        value.extend(['%', digit(byte >> 4), digit(byte & 15)]);
        start = at + 1;
    }
    value.push_str(&proof[start..]);
    value.push('"');
    value
}

/// Reads a value of [`PROOF_HEADER`]; only the form that [`encode_header`] writes is accepted, so
/// that no byte of it can be changed unnoticed. Outer white space is no part of a field value.
///
/// # Errors
/// [`ProofError::Header`] or [`ProofError::TooLong`].
pub fn decode_header(value: &[u8]) -> Result<String, ProofError> {
    let value = trim(value);
    if value.len() > MAX_HEADER_BYTES {
        let (length, limit) = (value.len(), MAX_HEADER_BYTES);
        return Err(ProofError::TooLong {
            format: "Byzantine-Proof",
            length,
            limit,
        });
    }
    let item = Parser::new(value)
        .parse::<Item>()
        .map_err(|_| ProofError::Header)?;
    match item.bare_item {
        BareItem::DisplayString(text) if encode_header(&text).as_bytes() == value => Ok(text),
        _ => Err(ProofError::Header),
    }
}

/// Where the proof of an answer can be fetched: the hash of client and key, and that of the leaf,
/// in hexadecimal. Who guesses a key does not know the leaf, which covers all that was answered.
pub fn proof_path(leaf: &ResponseLeaf) -> String {
    let secret = Digest::of(leaf.to_text().as_bytes());
    format!("{PROOF_PAGES}{}/{secret}", leaf.key)
}

/// The value of the `Link` header that stands for a long proof.
pub fn proof_link(leaf: &ResponseLeaf) -> String {
    format!("<{}>; rel=\"{PROOF_RELATION}\"", proof_path(leaf))
}

/// The target of a `Link` value as [`proof_link`] writes it.
pub fn linked_proof(value: &[u8]) -> Option<&str> {
    let value = std::str::from_utf8(value).ok()?;
    let (target, relation) = value.strip_prefix('<')?.split_once(">; rel=")?;
    let (key, leaf) = target.strip_prefix(PROOF_PAGES)?.split_once('/')?;
    let hashes = Digest::from_hex(key).is_some() && Digest::from_hex(leaf).is_some();
    let exact = relation == format!("\"{PROOF_RELATION}\"") && hashes;
    exact.then_some(target)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn it_is_a_display_string() {
        let value = encode_header("— 100% \"x\"\n");
        assert_eq!(value, "%\"%e2%80%94 100%25 %22x%22%0a\"");
        assert_eq!(
            decode_header(value.as_bytes()).as_deref(),
            Ok("— 100% \"x\"\n")
        );
    }

    #[test]
    fn every_other_form_is_refused() {
        let bad = [
            "",
            "x",
            "\"x\"",
            "%\"x",
            "%\"%0A\"",
            "%\"%41\"",
            "%\"x\";a=1",
            "%\"%ff\"",
            "%\"x\", %\"y\"",
            "%\"x\"y",
            ":YQ==:",
        ];
        for value in bad {
            assert!(decode_header(value.as_bytes()).is_err(), "{value}");
        }
        let long = encode_header(&"x".repeat(MAX_HEADER_BYTES));
        assert!(decode_header(long.as_bytes()).is_err());
    }

    #[test]
    fn links_are_recognised() {
        let leaf = crate::leaf::tests::leaf();
        let path = proof_path(&leaf);
        assert_eq!(
            linked_proof(proof_link(&leaf).as_bytes()),
            Some(path.as_str())
        );
        let (guessed, _) = path.rsplit_once('/').unwrap();
        let link = format!("<{guessed}>; rel=\"{PROOF_RELATION}\"");
        assert_eq!(linked_proof(link.as_bytes()), None);
        assert_eq!(linked_proof(b"</>; rel=\"next\""), None);
    }

    proptest! {
        #[test]
        fn any_text_returns(text in any::<String>()) {
            prop_assert_eq!(decode_header(encode_header(&text).as_bytes()), Ok(text));
        }
    }
}
