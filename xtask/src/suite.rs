//! The test suites that start real processes. `.config/nextest.toml` says which tests run together.

use std::process::Command;

use crate::command::{command, output};

/// The options of the standard test harness that nextest accepts too.
const COMMON: [&str; 4] = ["--exact", "--ignored", "--include-ignored", "--skip"];

/// The command that runs a suite, with `arguments` for the test harness.
///
/// It selects the whole workspace: with another selection, Cargo would compile dependencies again.
pub(crate) fn tests(suite: &str, arguments: &[String]) -> Command {
    let mut options = arguments.iter().filter(|it| it.starts_with('-'));
    let concurrent = options.all(|option| COMMON.contains(&option.as_str())) && has_nextest();
    let runner = if concurrent { "nextest run" } else { "test" };
    let line = format!("cargo {runner} --locked --workspace --test {suite} --");
    let mut tests = command(&line);
    tests.env("RUST_TEST_THREADS", "1").args(arguments);
    tests
}

fn has_nextest() -> bool {
    let found = output(&mut command("cargo nextest --version")).is_ok();
    if !found {
        println!("Running one test at a time. Install cargo-nextest to run them concurrently.");
    }
    found
}
