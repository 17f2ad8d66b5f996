//! Lets libFuzzer look for bytes that break a decoder; `BYZANTINE_FUZZ_TARGET` names which.

#![no_main]

use std::sync::LazyLock;

use byzantine_fuzzing::{Check, DECODERS};
use libfuzzer_sys::fuzz_target;

static CHECK: LazyLock<Check> = LazyLock::new(|| {
    let name = std::env::var("BYZANTINE_FUZZ_TARGET").unwrap_or_default();
    let named = DECODERS.iter().find(|(decoder, _)| *decoder == name);
    named
        .unwrap_or_else(|| panic!("no decoder is named `{name}`"))
        .1
});

fuzz_target!(|bytes: &[u8]| CHECK(bytes));
