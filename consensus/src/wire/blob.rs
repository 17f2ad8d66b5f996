//! Long bodies: they lie beside the core, each in a file of its own, and travel by themselves. What
//! is ordered, voted on and kept here has their names alone.

use borsh::{BorshDeserialize, BorshSerialize};
use bytes::Bytes;
use byzantine_proof::Digest;
use std::io::{Error, ErrorKind, Read, Write};

use crate::limits::{BLOB_BYTES, INLINE_BYTES};

/// The name of some bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, BorshSerialize, BorshDeserialize)]
pub struct Blob {
    /// Their SHA-256.
    pub digest: Digest,
    /// How many they are.
    pub length: u64,
}

impl Blob {
    /// The name of `bytes`.
    pub fn of(bytes: &[u8]) -> Self {
        Self {
            digest: Digest::of(bytes),
            length: bytes.len() as u64,
        }
    }

    /// Whether bytes of this length lie beside the core: each has one form only.
    pub const fn is_apart(&self) -> bool {
        self.length > INLINE_BYTES as u64 && self.length <= BLOB_BYTES as u64
    }
}

/// The body of a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Body {
    /// All of it.
    Inline(Bytes),
    /// The name of a long one.
    Blob(Blob),
}

/// Stands in place of an inline body's length where a name follows.
const NAMED: u32 = u32::MAX;

impl Body {
    /// What is ordered of a body: itself, or its name where it is long.
    pub fn of(bytes: Bytes) -> Self {
        if bytes.len() <= INLINE_BYTES {
            Self::Inline(bytes)
        } else {
            Self::Blob(Blob::of(&bytes))
        }
    }

    /// The name of a body that lies apart.
    pub const fn blob(&self) -> Option<Blob> {
        match self {
            Self::Inline(_) => None,
            Self::Blob(blob) => Some(*blob),
        }
    }

    /// How many bytes it has.
    pub const fn len(&self) -> u64 {
        match self {
            Self::Inline(bytes) => bytes.len() as u64,
            Self::Blob(blob) => blob.length,
        }
    }

    /// Whether it has none.
    pub const fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Its SHA-256.
    pub fn digest(&self) -> Digest {
        match self {
            Self::Inline(bytes) => Digest::of(bytes),
            Self::Blob(blob) => blob.digest,
        }
    }
}

impl From<Bytes> for Body {
    fn from(bytes: Bytes) -> Self {
        Self::of(bytes)
    }
}

impl BorshSerialize for Body {
    fn serialize<W: Write>(&self, writer: &mut W) -> Result<(), Error> {
        match self {
            Self::Inline(bytes) => bytes.serialize(writer),
            Self::Blob(blob) => (NAMED, blob).serialize(writer),
        }
    }
}

impl BorshDeserialize for Body {
    fn deserialize_reader<R: Read>(reader: &mut R) -> Result<Self, Error> {
        let length = u32::deserialize_reader(reader)?;
        let other_form = || Error::new(ErrorKind::InvalidData, "a body in the wrong form");
        if length == NAMED {
            let blob = Some(Blob::deserialize_reader(reader)?).filter(Blob::is_apart);
            return blob.map(Self::Blob).ok_or_else(other_form);
        }
        let length = usize::try_from(length).ok();
        let length = length.filter(|length| *length <= INLINE_BYTES);
        let mut bytes = vec![0; length.ok_or_else(other_form)?];
        reader.read_exact(&mut bytes)?;
        Ok(Self::Inline(Bytes::from(bytes)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn body(length: usize) -> Body {
        Body::of(Bytes::from(vec![b'x'; length]))
    }

    fn read(bytes: &[u8]) -> Option<Body> {
        borsh::from_slice(bytes).ok()
    }

    #[test]
    fn a_long_body_is_a_name_and_a_short_one_itself() {
        for (length, apart) in [(0, false), (INLINE_BYTES, false), (INLINE_BYTES + 1, true)] {
            let body = body(length);
            assert_eq!(body.blob().is_some(), apart, "{length}");
            assert_eq!(body.len(), length as u64);
            assert_eq!(body.digest(), Digest::of(&vec![b'x'; length]));
            assert_eq!(read(&borsh::to_vec(&body).unwrap()), Some(body));
        }
    }

    #[test]
    fn no_body_has_two_forms() {
        let long = Body::Inline(Bytes::from(vec![b'x'; INLINE_BYTES + 1]));
        assert_eq!(read(&borsh::to_vec(&long).unwrap()), None);
        for length in [0, INLINE_BYTES as u64, BLOB_BYTES as u64 + 1] {
            let digest = Digest::of(b"");
            let named = Body::Blob(Blob { digest, length });
            assert_eq!(read(&borsh::to_vec(&named).unwrap()), None, "{length}");
        }
    }
}
