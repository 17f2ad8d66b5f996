//! An online backup, encrypted or as its plaintext, which anybody can write. And the keys of age.

use std::io::Read as _;

use byzantine_maintenance::backup::{Decryptor, Identities, Recipient, unpack_decrypted};
use byzantine_proof::Policy;

const IDENTITY: &str = include_str!("../../../acceptance/fixtures/online-backup-1/identity");
const POLICY: &str = include_str!("../../../acceptance/fixtures/online-backup-1/directory.policy");

/// Nothing is written beside the directory, and a refused backup leaves nothing at all.
pub(super) fn check(bytes: &[u8]) {
    check_keys(&String::from_utf8_lossy(bytes));
    let identities = Identities::parse(IDENTITY).expect("the fixture is an identity");
    let mut plain = Vec::new();
    let decrypted =
        Decryptor::new(bytes, &identities).and_then(|mut it| it.read_to_end(&mut plain));
    let plain = if decrypted.is_ok() { &plain } else { bytes };
    let policy = Policy::parse(POLICY).expect("the fixture is a policy");
    let parent = tempfile::tempdir().expect("there is a temporary directory");
    let unpacked = unpack_decrypted(plain, &policy, &parent.path().join("backup"));
    let left = std::fs::read_dir(parent.path()).expect("it exists").count();
    assert_eq!(left, usize::from(unpacked.is_ok()));
    if let Ok(unpacked) = unpacked {
        assert_eq!(Policy::of(unpacked.chain.at(0).membership()), policy);
    }
}

/// An identity is read in either case, and a recipient in one form only.
fn check_keys(text: &str) {
    let is_identity = |text: &str| Identities::parse(text).is_ok();
    assert_eq!(is_identity(text), is_identity(&text.to_ascii_lowercase()));
    if text.parse::<Recipient>().is_ok() {
        assert!(
            text.len() == 62 && text == text.to_ascii_lowercase(),
            "{text}"
        );
    }
}
