//! `cargo xtask reads`: the benchmark of unordered reads.

use std::process::Command;

use crate::Done;
use crate::command::{built, command, run as run_command};

const BUILD: &str = "cargo build --locked --release --package byz --package byzantine-acceptance \
     --bin byz --bin target --bin reads";

/// Builds optimized programs and runs the benchmark, which fails if it misses its target.
pub(crate) fn run(arguments: &[String]) -> Done {
    run_command(&mut command(BUILD))?;
    run_command(Command::new(built("").join("../release/reads")).args(arguments))
}
