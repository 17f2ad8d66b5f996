//! `cargo xtask fuzz`: libFuzzer on the decoders, from the kept inputs on.

use std::fs::{create_dir_all, read_dir};
use std::num::NonZeroU32;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::Done;
use crate::command::{command, output, root, run as run_command, unless_any};

/// What makes rustc count branches for libFuzzer; no nightly compiler is needed for it.
const INSTRUMENTATION: &str = "-Cpasses=sancov-module -Cllvm-args=-sanitizer-coverage-level=4 \
     -Cllvm-args=-sanitizer-coverage-inline-8bit-counters \
     -Cllvm-args=-sanitizer-coverage-pc-table -Cllvm-args=-sanitizer-coverage-trace-compares \
     -Clink-dead-code -Ccodegen-units=1";

/// What libFuzzer shall look out for.
const OPTIONS: &str = "-print_final_stats=1 -timeout=10 -rss_limit_mb=2048";

/// The limit on the length of inputs, unless a kept one is longer: libFuzzer would cut that off.
const INPUT_BYTES: u64 = 4096;

/// Builds with instrumentation, and lets libFuzzer look for some minutes at each decoder, or at
/// those named. That needs a C++ compiler. What reaches something new goes to `target/fuzz/found`,
/// where the next run begins. A decoder that fails does not keep the others from being tried.
pub(crate) fn run(arguments: &[String]) -> Done {
    let minutes = arguments
        .first()
        .map_or("10", String::as_str)
        .parse::<NonZeroU32>();
    let minutes = minutes.map_err(|_| "cargo xtask fuzz MINUTES [DECODER...]".to_owned())?;
    let program = build()?;
    let corpora = root().join("testing/fuzzing/corpora");
    let names = match arguments.get(1..) {
        Some(named) if !named.is_empty() => named.to_vec(),
        _ => output(command("ls").arg(&corpora))?
            .lines()
            .map(str::to_owned)
            .collect(),
    };
    let mut failed = Vec::new();
    for name in names {
        println!("{name}: {minutes} min");
        if let Err(error) = look(&program, &name, minutes.get() * 60, &corpora.join(&name)) {
            failed.push(format!("{name}: {error}"));
        }
    }
    unless_any("these decoders failed", &failed)
}

/// For a named platform, since build scripts would else be instrumented, too.
fn build() -> Result<PathBuf, String> {
    let (target, host) = (
        root().join("target/fuzz"),
        output(&mut command("rustc --print host-tuple"))?,
    );
    let mut build = command("cargo build --release --manifest-path testing/libfuzzer/Cargo.toml");
    build
        .args(["--target", &host])
        .arg("--target-dir")
        .arg(&target);
    run_command(build.env("RUSTFLAGS", INSTRUMENTATION))?;
    Ok(target.join(host).join("release/byzantine-libfuzzer"))
}

fn look(program: &Path, name: &str, seconds: u32, kept: &Path) -> Done {
    let [found, broken] =
        ["found", "broken"].map(|one| root().join("target/fuzz").join(one).join(name));
    for directory in [&found, &broken] {
        create_dir_all(directory).map_err(|error| format!("{}: {error}", directory.display()))?;
    }
    let inputs = read_dir(kept).map_err(|error| format!("{}: {error}", kept.display()))?;
    let lengths = inputs.flatten().filter_map(|it| it.metadata().ok());
    let longest = lengths.map(|it| it.len()).fold(INPUT_BYTES, u64::max);
    let mut fuzzer = Command::new(program);
    fuzzer
        .env("BYZANTINE_FUZZ_TARGET", name)
        .args(OPTIONS.split_whitespace());
    fuzzer.arg(format!("-max_len={longest}"));
    fuzzer.arg(format!("-artifact_prefix={}/", broken.display()));
    run_command(
        fuzzer
            .arg(format!("-max_total_time={seconds}"))
            .arg(found)
            .arg(kept),
    )
}
