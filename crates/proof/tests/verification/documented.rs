//! Every error name of the verifier is explained where people look it up.

use std::fs;
use std::path::Path;

#[test]
fn every_error_name_is_in_the_specification() {
    let package = Path::new(env!("CARGO_MANIFEST_DIR"));
    let code = fs::read_to_string(package.join("src/verify_error.rs")).unwrap();
    let specification = fs::read_to_string(package.join("../../docs/proof-format.md")).unwrap();
    let plain = |name: &&str| {
        name.bytes()
            .all(|byte| byte == b'_' || byte.is_ascii_uppercase())
    };
    let texts = code.split('"').filter(|text| text.starts_with("E_"));
    let names = texts.filter(plain);
    let names: Vec<_> = names.collect();
    assert!(names.len() >= 10, "{names:?}");
    for name in names {
        assert!(specification.contains(&format!("`{name}`")), "{name}");
    }
}
