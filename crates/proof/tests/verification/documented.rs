//! Every error code of the verifier is explained where people look it up.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use byzantine_proof::ERROR_CODES;

fn read(path: &str) -> String {
    fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(path)).unwrap()
}

/// The codes in the source of `VerifyError`, so that a new one cannot be overlooked.
fn codes_in_source() -> BTreeSet<String> {
    let plain = |name: &&str| {
        name.bytes()
            .all(|byte| byte == b'_' || byte.is_ascii_uppercase())
    };
    let source = read("src/verify_error.rs");
    let texts = source.split('"').filter(|text| text.starts_with("E_"));
    let codes: BTreeSet<_> = texts.filter(plain).map(str::to_owned).collect();
    assert!(codes.len() >= 10, "{codes:?}");
    codes
}

#[test]
fn every_error_name_is_in_the_specification() {
    let specification = read("../../docs/proof-format.md");
    for name in codes_in_source() {
        assert!(specification.contains(&format!("`{name}`")), "{name}");
    }
}

#[test]
fn every_error_code_is_listed_once() {
    let mut expected = codes_in_source();
    let of_clients = [
        "E_POLICY",
        "E_KEY_TAKEN",
        "E_EPOCH",
        "E_RECOVERED",
        "E_CHECKPOINT_EXPIRED",
    ];
    expected.extend(of_clients.map(str::to_owned));
    let mut listed: Vec<&str> = ERROR_CODES.iter().map(|it| it.code).collect();
    listed.sort_unstable();
    assert_eq!(listed, Vec::from_iter(expected));
}
