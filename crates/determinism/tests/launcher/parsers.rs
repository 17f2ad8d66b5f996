//! Checks of the launcher's C code that need their own compiler options.

use std::process::Command;

use crate::support::{build, outcome};

#[test]
fn generated_and_damaged_programs_are_parsed_within_bounds() {
    let mut compiler = Command::new("cc");
    compiler.args(["-fsanitize=address,undefined", "-fno-sanitize-recover=all"]);
    let mut parsers = Command::new(build(compiler, "parsers", &["parsers.c"]));
    parsers.args(["1", "20000"]);
    let (code, stderr) = outcome(parsers.env("ASAN_OPTIONS", "detect_leaks=0"));
    assert_eq!(code, Some(0), "{stderr}");
}

/// The agent's deepest chain of calls has three frames.
#[test]
fn the_agent_fits_on_a_goroutine_stack() {
    let mut compiler = Command::new("cc");
    compiler.args(["-c", "-O2", "-fPIC", "-D_GNU_SOURCE", "-ffreestanding"]);
    compiler.args(["-mgeneral-regs-only", "-mno-red-zone", "-Werror"]);
    compiler.args(["-fno-stack-protector", "-Wframe-larger-than=176"]);
    let source = "../../../launcher/x86_64/agent_go.c";
    build(compiler, "agent.o", &[source]);
}
