//! The demos and the programs of `testing/acceptance/`, after what they start is built.

mod kind;
mod monitoring;

use std::process::Command;

use crate::Done;
use crate::command::{built, command, run as run_command};
use crate::programs::{self, Programs};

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
    println!("Building the programs (the first build takes several minutes)");
    tool("demo", arguments)
}

/// Runs a program of the workspace that starts services.
pub(crate) fn tool(name: &str, arguments: &[String]) -> Done {
    let (programs, arguments) = Programs::take(arguments)?;
    let mut tool = Command::new(built(name));
    programs::provide(&programs.build(&[name])?, &mut tool)?;
    run_command(tool.args(arguments))
}

/// Runs the banks' settlement test with programs as they are shipped.
pub(crate) fn settlement(arguments: &[String]) -> Done {
    run_command(command(BUILD).args(["--package", "bank", "--release"]))?;
    let program = built("").join("../release/settlement");
    run_command(Command::new(program).args(arguments))
}
