//! A policy that was read and is written again says the same.

use byzantine_proof::Policy;

pub(super) fn check(bytes: &[u8]) {
    if let Ok(policy) = Policy::from_bytes(bytes) {
        let written = policy.to_string();
        assert_eq!(Policy::parse(&written), Ok(policy), "{written}");
    }
}
