//! A reconfiguration proof has one form, and what a client stores of an epochs file loads again.

use byzantine_proof::{Epochs, Policy, Reconfiguration};

const POLICY: &str = include_str!("../../../../crates/proof/vectors/policy.txt");

pub(super) fn check(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let mut again = Epochs::new(Policy::parse(POLICY).expect("the vector is a policy"));
    if let Ok(proof) = Reconfiguration::parse(&text) {
        assert_eq!(proof.to_text(), text);
        // The search could not get past the digest of a recovery record.
        if let Some(digest) = proof.recovery_digest() {
            again.accept(digest);
        }
    }
    let mut epochs = again.clone();
    // The proofs before an invalid one are kept.
    let _ = epochs.load(&text);
    assert_eq!(again.load(epochs.as_text()), Ok(()));
    assert_eq!(again, epochs);
}
