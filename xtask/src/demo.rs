//! The demos, and the programs and tests of `testing/acceptance/`, after what they start is built.

mod kind;
mod monitoring;

use std::env;
use std::process::Command;

use crate::command::{BUILD_ALL, built, command, run as run_command};
use crate::{Done, options, suite};

/// The programs that the settlement test runs.
const BUILD: &str =
    "cargo build --locked --package byz --package wallet --package byzantine-acceptance";

/// Runs the demo that the first argument names, or else the wallet's.
pub(crate) fn run(arguments: &[String]) -> Done {
    if let [name, rest @ ..] = arguments
        && name == "kind"
    {
        return kind::run(rest);
    }
    println!("Building the programs (the first build takes a few minutes)");
    run_command(&mut command(BUILD_ALL))?;
    run_command(Command::new(built("demo")).args(arguments))
}

/// Runs programs that nobody changed, or those named, on four replicas.
///
/// # Errors
/// When they cannot be built, or one does not answer alike everywhere.
pub(crate) fn programs(arguments: &[String]) -> Done {
    run_command(&mut command(BUILD_ALL))?;
    run_command(Command::new(built("programs")).args(arguments))
}

/// Runs real replicas through seeded schedules of faults.
pub(crate) fn chaos(arguments: &[String]) -> Done {
    run_command(&mut command(BUILD_ALL))?;
    run_command(Command::new(built("chaos")).args(arguments))
}

/// Runs the banks' settlement test with programs as they are shipped.
pub(crate) fn settlement(arguments: &[String]) -> Done {
    run_command(command(BUILD).args(["--package", "bank", "--release"]))?;
    let program = built("").join("../release/settlement");
    run_command(Command::new(program).args(arguments))
}

/// Runs a suite with real processes, on other programs if `--programs DIRECTORY` names some.
pub(crate) fn tests(name: &str, arguments: &[String]) -> Done {
    let (programs, arguments) = options::take(arguments, "--programs")?;
    let mut tests = suite::tests(name, &arguments);
    if let Some(directory) = programs {
        let path = std::path::absolute(&directory);
        let path = path.map_err(|error| format!("{directory}: {error}"))?;
        // A missing app is taken from beside the tests; `byz` must not be.
        if !path.join("byz").is_file() {
            return Err(format!(
                "{directory} has no program `byz`: build it there, or name another"
            ));
        }
        let others = env::var_os("PATH").unwrap_or_default();
        let search = env::join_paths(env::split_paths(&others).chain([built("")]));
        tests.env("PATH", search.map_err(|error| format!("PATH: {error}"))?);
        tests.env("BYZANTINE_PROGRAMS", path);
    }
    run_command(&mut command(BUILD_ALL))?;
    run_command(&mut tests)
}
