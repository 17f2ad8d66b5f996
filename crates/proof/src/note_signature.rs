//! The signature lines of a C2SP signed note, and the names of the keys that make them.

use std::fmt;

use crate::base64_text::{base64_array, base64_decode, base64_encode};
use crate::digest::Digest;
use crate::error::ProofError;
use crate::keys::PublicKey;

/// One signature line of a note.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NoteSignature {
    /// The key's name.
    pub name: String,
    /// The key's identifier.
    pub id: KeyId,
    /// The signature in the form of its type.
    pub bytes: Vec<u8>,
}

impl NoteSignature {
    pub(crate) fn parse(line: &str) -> Option<Self> {
        let (name, encoded) = line.strip_prefix("— ")?.split_once(' ')?;
        let named = !name.is_empty() && !name.contains(|c: char| c.is_whitespace() || c == '+');
        let bytes = base64_decode(encoded)?;
        let (id, signature) = bytes.split_first_chunk()?;
        let whole = named && !signature.is_empty();
        let (name, bytes) = (name.to_owned(), signature.to_vec());
        whole.then_some(Self {
            name,
            id: KeyId(*id),
            bytes,
        })
    }
}

impl fmt::Display for NoteSignature {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let encoded = base64_encode(&[&self.id.0[..], &self.bytes].concat());
        writeln!(formatter, "— {} {encoded}", self.name)
    }
}

/// The first four bytes of SHA-256(name, LF, type, key).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct KeyId(pub [u8; 4]);

impl KeyId {
    pub(crate) fn of(name: &str, algorithm: u8, key: &PublicKey) -> Self {
        let digest = Digest::of_parts(&[name.as_bytes(), &[b'\n', algorithm], key.as_bytes()]);
        let [a, b, c, d, ..] = *digest.as_bytes();
        Self([a, b, c, d])
    }
}

impl fmt::Display for KeyId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&hex::encode(self.0))
    }
}

pub(crate) fn verifier_key_text(name: &str, algorithm: u8, key: &PublicKey) -> String {
    let id = KeyId::of(name, algorithm, key);
    let material = base64_encode(&[&[algorithm], &key.as_bytes()[..]].concat());
    format!("{name}+{id}+{material}")
}

/// Reads `<name>+<id>+<base64>`, insisting on name, type and id.
pub(crate) fn parse_verifier_key(
    text: &str,
    name: &str,
    algorithm: u8,
) -> Result<PublicKey, ProofError> {
    let expected = "<origin>[/r<i>]+<key id>+<key>";
    let refused = || ProofError::Grammar {
        format: "verifier key",
        line: 1,
        expected,
    };
    let material = text.splitn(3, '+').nth(2).ok_or_else(refused)?;
    let [kind, key @ ..] = base64_array::<33>(material)?;
    let key = PublicKey::from_bytes(key)?;
    let exact = kind == algorithm && verifier_key_text(name, algorithm, &key) == text;
    if exact { Ok(key) } else { Err(refused()) }
}
