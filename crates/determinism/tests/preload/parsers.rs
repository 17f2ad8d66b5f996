//! The library's parsers, on generated input and under `AddressSanitizer`.

use std::process::Command;

use crate::libc::{compile, sanitized};

#[test]
fn generated_input_is_parsed_within_bounds() {
    for name in ["parsers.c", "classes.c", "configurations.c"] {
        succeeds(Command::new(sanitized(name)).args(["1", "20000"]));
    }
}

#[test]
#[ignore = "needs Clang and eight minutes; `cargo xtask nightly` runs it"]
fn fuzzing_finds_no_memory_error() {
    for name in ["classes.c", "configurations.c", "variables.c"] {
        let mut clang = Command::new("clang");
        clang.args([
            "-DFUZZ",
            "-fsanitize=fuzzer,address,undefined",
            "-fno-sanitize-recover=all",
        ]);
        let mut fuzzer = Command::new(compile(clang, &[name], "fuzzer"));
        fuzzer.current_dir(env!("CARGO_TARGET_TMPDIR"));
        succeeds(fuzzer.args(["-max_total_time=150", "-timeout=10"]));
    }
}

fn succeeds(command: &mut Command) {
    let output = command
        .env("ASAN_OPTIONS", "detect_leaks=0")
        .output()
        .expect("it was just compiled");
    let [said, errors] = [&output.stdout, &output.stderr].map(|text| String::from_utf8_lossy(text));
    assert!(output.status.success(), "{said}{errors}");
}
