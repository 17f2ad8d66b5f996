//! A configuration has one form, and so have its successor and the seal in a label.

use byzantine_config::{Operation, Seal, SecretName};
use byzantine_proof::{Change, Configuration};

pub(super) fn check(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    for label in text.split_whitespace() {
        if Operation::of_label(label) == Some(Operation::Purge) {
            let name = label.split('.').next().unwrap_or_default();
            let stem = name.rsplit_once("-purge-").unwrap_or_default().0;
            assert_eq!(name, Operation::purge_name(stem));
        }
        if let Some(seal) = Seal::of_label(label) {
            assert!(label.ends_with(&seal.label("", SecretName::of_label(label))));
        }
    }
    let Ok(configuration) = Configuration::parse(&text) else {
        return;
    };
    assert_eq!(configuration.to_text(), text);
    assert!(configuration.change_to(&configuration).is_err());
    let mut http = configuration.http().clone();
    http.key_retention_ms ^= 1;
    for change in [Change::Http(http), Change::Abort] {
        if let Ok(next) = configuration.successor(change.clone()) {
            assert_eq!(configuration.change_to(&next), Ok(change));
        }
    }
}
