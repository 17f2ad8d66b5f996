//! The length and digest of a body, which is all that a proof says about it.

use std::io;

use crate::digest::Digest;
use crate::sha256::Sha256;
use crate::verify_error::VerifyError;

/// The length and SHA-256 of a body.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Content {
    /// The length in bytes.
    pub length: u64,
    /// SHA-256 of the bytes.
    pub digest: Digest,
}

impl Content {
    /// The length and digest of a body in memory.
    pub fn of(bytes: &[u8]) -> Self {
        Self {
            length: bytes.len() as u64,
            digest: Digest::of(bytes),
        }
    }

    /// The error for a body that differs from this certified one.
    pub(crate) fn mismatch(self, received: Self) -> VerifyError {
        VerifyError::Body {
            certified_length: self.length,
            certified: self.digest,
            received_length: received.length,
            received: received.digest,
        }
    }
}

/// Computes the [`Content`] of a body that arrives in pieces.
#[derive(Debug, Clone, Default)]
pub struct ContentHasher {
    length: u64,
    hasher: Sha256,
}

impl ContentHasher {
    /// Adds the next piece.
    pub fn update(&mut self, bytes: &[u8]) {
        self.length += bytes.len() as u64;
        self.hasher.update(bytes);
    }

    /// The length and digest of all pieces.
    pub fn finish(self) -> Content {
        Content {
            length: self.length,
            digest: Digest::from_bytes(self.hasher.finalize()),
        }
    }
}

impl io::Write for ContentHasher {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.update(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
