//! Base64 in which every value has exactly one form.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use crate::error::ProofError;

/// Standard, padded base64.
pub(crate) fn base64_encode(bytes: &[u8]) -> String {
    STANDARD.encode(bytes)
}

/// Standard, padded base64 without stray bits; anything else is `None`.
pub(crate) fn base64_decode(text: &str) -> Option<Vec<u8>> {
    let bytes = STANDARD.decode(text).ok()?;
    // The engine refuses stray bits itself; this holds whatever engine is configured.
    (STANDARD.encode(&bytes) == text).then_some(bytes)
}

/// Base64 of exactly `N` bytes.
pub(crate) fn base64_array<const N: usize>(text: &str) -> Result<[u8; N], ProofError> {
    let bytes = base64_decode(text).and_then(|bytes| bytes.try_into().ok());
    bytes.ok_or(ProofError::Base64 { bytes: N })
}

/// The base64 of 32 bytes, without an allocation.
pub(crate) struct Base64Of32([u8; 44]);

impl Base64Of32 {
    pub(crate) fn new(bytes: &[u8; 32]) -> Self {
        let mut text = [0; 44];
        // 32 bytes always take 44 characters.
        let _ = STANDARD.encode_slice(bytes, &mut text);
        Self(text)
    }

    /// The bytes of which `text` is the one form.
    pub(crate) fn decode(text: &str) -> Option<[u8; 32]> {
        let mut bytes = [0; 33];
        STANDARD.decode_slice(text, &mut bytes).ok()?;
        let [bytes @ .., _] = bytes;
        (Self::new(&bytes).0 == text.as_bytes()).then_some(bytes)
    }

    pub(crate) fn as_str(&self) -> &str {
        std::str::from_utf8(&self.0).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_canonical_base64_is_read() {
        assert_eq!(base64_decode("YQ=="), Some(b"a".to_vec()));
        for bad in ["YR==", "YQ=", "YQ", "YQ==\n", " YQ==", "Y Q=", "-_8="] {
            assert_eq!(base64_decode(bad), None, "{bad}");
        }
    }
}
