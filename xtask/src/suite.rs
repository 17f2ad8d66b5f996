//! The test suites that start real processes. `.config/nextest.toml` says which tests run together.

use std::process::{Command, Stdio};

use crate::Done;
use crate::command::{command, output, run as run_command};
use crate::programs::{self, Programs};
use crate::share::Share;

const IGNORED: &str = "--ignored";

/// The options of the standard test harness that nextest accepts too.
const COMMON: [&str; 4] = ["--exact", IGNORED, "--include-ignored", "--skip"];

/// Builds the programs, and runs the tests of a suite that `arguments` select.
pub(crate) fn run(suite: &str, arguments: &[String]) -> Done {
    let (programs, arguments) = Programs::take(arguments)?;
    let (share, mut arguments) = Share::take(&arguments)?;
    let directory = programs.build(&[])?;
    if let Some(share) = share {
        let mut names = list(suite, &arguments)?;
        if !arguments.iter().any(|it| it == IGNORED) {
            let ignored = ignored(suite)?;
            names.retain(|name| !ignored.contains(name));
        }
        let names = share.select(suite, names)?;
        // Without a name, the harness would run every test.
        if names.is_empty() {
            return Err(format!(
                "share {share} has none of these tests\nLeave out --share."
            ));
        }
        arguments.retain(|it| it == "--nocapture");
        arguments.extend(["--exact", "--include-ignored"].map(String::from));
        arguments.extend(names);
    }
    let mut tests = tests(suite, &arguments);
    programs::provide(&directory, &mut tests)?;
    run_command(&mut tests)
}

/// Runs the tests of `byz` that start apps, which `cargo test` ignores.
pub(crate) fn commands(arguments: &[String]) -> Done {
    run("commands", &[arguments, &[IGNORED.to_owned()]].concat())
}

/// The names of the tests that the test harness selects with `arguments`, ignored ones included.
pub(crate) fn list(suite: &str, arguments: &[String]) -> Result<Vec<String>, String> {
    let mut list = command("cargo test --locked --workspace --test");
    list.args([suite, "--", "--list"]).args(arguments);
    let listed = output(list.stderr(Stdio::inherit()))?;
    let names = listed.lines().filter_map(|it| it.strip_suffix(": test"));
    Ok(names.map(String::from).collect())
}

/// The names of the tests that have `#[ignore]`.
pub(crate) fn ignored(suite: &str) -> Result<Vec<String>, String> {
    list(suite, &[IGNORED.to_owned()])
}

/// The command that runs a suite, with `arguments` for the test harness.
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
