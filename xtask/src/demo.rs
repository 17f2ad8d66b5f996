//! The programs and tests of `testing/acceptance/`, after what they start is built.

use std::process::Command;

use crate::Done;
use crate::command::{BUILD_ALL, built, command, run as run_command};

/// The programs that the soak test runs.
const BUILD: &str =
    "cargo build --locked --package byz --package wallet --package byzantine-acceptance";

/// Demos with a program of their own, `demo-NAME`.
const NAMED: [&str; 2] = ["banks", "index"];

/// Runs the demo that the first argument names, or else the wallet's.
pub(crate) fn run(arguments: &[String]) -> Done {
    let (program, arguments) = match arguments {
        [name, rest @ ..] if NAMED.contains(&name.as_str()) => (format!("demo-{name}"), rest),
        _ => ("demo".to_owned(), arguments),
    };
    println!("Building the programs (the first build takes a few minutes)");
    run_command(&mut command(BUILD_ALL))?;
    run_command(Command::new(built(&program)).args(arguments))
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

/// Runs the banks' settlement test with programs as they are shipped.
pub(crate) fn settlement(arguments: &[String]) -> Done {
    run_command(command(BUILD).args(["--package", "bank", "--release"]))?;
    let program = built("").join("../release/settlement");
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
