//! `cargo xtask api`: the libraries still offer the Rust API of each recorded release.

use crate::Done;
use crate::command::{command, run as run_command};

/// Tests the checker, which depends on rustdoc's unstable output, and then runs it.
pub(crate) fn run(arguments: &[String]) -> Done {
    if arguments.is_empty() {
        run_command(&mut command("python3 -B -m unittest discover testing/api"))?;
    }
    run_command(command("python3 -B testing/api/check.py").args(arguments))
}
