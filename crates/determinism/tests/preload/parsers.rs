//! The library's parsers, on generated input and under `AddressSanitizer`.

use std::process::Command;

use crate::libc::sanitized;

#[test]
fn generated_input_is_parsed_within_bounds() {
    let output = Command::new(sanitized("parsers.c"))
        .args(["1", "20000"])
        .env("ASAN_OPTIONS", "detect_leaks=0")
        .output()
        .expect("it was just compiled");
    let [said, errors] = [&output.stdout, &output.stderr].map(|text| String::from_utf8_lossy(text));
    assert!(output.status.success(), "{said}{errors}");
}
