//! A read proof has one form.

use byzantine_proof::ReadProof;

pub(super) fn check(bytes: &[u8]) {
    if let Ok(text) = std::str::from_utf8(bytes)
        && let Ok(proof) = ReadProof::parse(text)
    {
        assert_eq!(proof.to_text(), text);
    }
}
