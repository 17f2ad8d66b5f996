//! Checks of the launcher's C code that need their own compiler options.

use std::process::Command;

use crate::support::{IS_ARM64, build, outcome};

/// The code that reads a processor's instructions runs on any other.
const PROCESSORS: [&str; 2] = ["x86_64", "arm64"];

fn compiler(name: &str, processor: &str) -> Command {
    let mut compiler = Command::new(name);
    compiler.arg(format!("-I../../../launcher/{processor}"));
    compiler
}

#[test]
fn generated_and_damaged_programs_are_parsed_within_bounds() {
    for processor in PROCESSORS {
        let mut compiler = compiler("cc", processor);
        compiler.args(["-fsanitize=address,undefined", "-fno-sanitize-recover=all"]);
        let mut parsers = Command::new(build(compiler, "parsers", &["parsers.c"]));
        parsers.args(["1", "20000"]);
        let (code, stderr) = outcome(parsers.env("ASAN_OPTIONS", "detect_leaks=0"));
        assert_eq!(code, Some(0), "{processor}: {stderr}");
    }
}

#[test]
#[ignore = "needs Clang and five minutes; `cargo xtask nightly` runs it"]
fn fuzzing_finds_no_memory_error() {
    for processor in PROCESSORS {
        let corpus = tempfile::tempdir().unwrap();
        let mut generate = Command::new(build(compiler("cc", processor), "sample", &["parsers.c"]));
        generate.args(["1", "0"]).arg(corpus.path().join("sample"));
        assert_eq!(outcome(&mut generate).0, Some(0));
        let mut clang = compiler("clang", processor);
        clang.args(["-DFUZZ", "-O1", "-fno-sanitize-recover=all"]);
        clang.arg("-fsanitize=fuzzer,address,undefined");
        let mut fuzzer = Command::new(build(clang, "fuzzer", &["parsers.c"]));
        fuzzer.args(["-max_total_time=150", "-timeout=10"]);
        fuzzer.current_dir(env!("CARGO_TARGET_TMPDIR"));
        let (code, stderr) = outcome(fuzzer.arg(corpus.path()));
        assert_eq!(code, Some(0), "{processor}: {stderr}");
    }
}

/// No chain of the agent's calls is deeper than three frames of this size.
#[test]
fn the_agent_fits_on_a_goroutine_stack() {
    for source in [
        "launcher/agent/agent_go.c",
        "launcher/agent/agent_waits.c",
        "library/common/database_variables.c",
        "library/common/ip_address.c",
        "library/common/loopback.c",
        "library/common/outbound.c",
        "library/common/reader.c",
        "library/common/refused_writes.c",
        "library/common/unix_sockets.c",
        "library/common/upstreams.c",
    ] {
        let mut compiler = compiler("cc", PROCESSORS[usize::from(IS_ARM64)]);
        compiler.args(["-c", "-O2", "-fPIC", "-D_GNU_SOURCE", "-ffreestanding"]);
        compiler.args(["-mgeneral-regs-only", "-Werror"]);
        compiler.args((!IS_ARM64).then_some("-mno-red-zone"));
        compiler.args(["-fno-stack-protector", "-Wframe-larger-than=176"]);
        build(compiler, "agent.o", &[&format!("../../../{source}")]);
    }
}
