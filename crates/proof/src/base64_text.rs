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
