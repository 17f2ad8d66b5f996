//! The programs and tests of `testing/acceptance/`, after what they start is built.

use std::process::Command;

use crate::Done;
use crate::command::{BUILD_ALL, built, command, run as run_command};

/// The programs that the soak test runs.
const BUILD: &str =
    "cargo build --locked --package byz --package wallet --package byzantine-acceptance";

pub(crate) fn run(arguments: &[String]) -> Done {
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

/// Runs the soak with programs as they are shipped.
pub(crate) fn soak(arguments: &[String]) -> Done {
    run_command(command(BUILD).arg("--release"))?;
    let program = built("").join("../release/soak");
    run_command(Command::new(program).args(arguments))
}

/// Runs the benchmark of restarts with programs as they are shipped.
pub(crate) fn restarts(arguments: &[String]) -> Done {
    run_command(command(BUILD).arg("--release"))?;
    let program = built("").join("../release/restarts");
    run_command(Command::new(program).args(arguments))
}

/// Runs the long tests, or those whose name has a word in it.
pub(crate) fn acceptance(arguments: &[String]) -> Done {
    run_command(&mut command(BUILD_ALL))?;
    let line = "cargo test --locked --workspace --test acceptance --";
    run_command(command(line).args(arguments))
}

/// Runs the attacks, against other programs where `--programs DIRECTORY` names some.
pub(crate) fn abuse(arguments: &[String]) -> Done {
    run_command(&mut command(BUILD_ALL))?;
    let mut tests = command("cargo test --locked --workspace --test abuse --");
    match arguments {
        [option, directory, rest @ ..] if option == "--programs" => {
            let directory = std::path::absolute(directory);
            let directory = directory.map_err(|error| format!("no such directory: {error}"))?;
            // The attacked service is taken from beside the tests where it lacks; `byz` must not be.
            if !directory.join("byz").is_file() {
                let directory = directory.display();
                return Err(format!(
                    "{directory} has no program `byz`: build it there, or name another"
                ));
            }
            run_command(tests.args(rest).env("BYZANTINE_PROGRAMS", directory))
        }
        _ => run_command(tests.args(arguments)),
    }
}
