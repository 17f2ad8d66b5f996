//! How the sidecar's program and its subcommands begin and end.

use std::fmt::Display;
use std::process::ExitCode;

/// The arguments of the subcommand `name`, if the process was started with it.
pub(super) fn subcommand<P: clap::Parser>(name: &str) -> Option<P> {
    let is_asked = std::env::args_os().nth(1)? == name;
    is_asked.then(|| P::parse_from(std::env::args_os().skip(1)))
}

/// The exit code for a result. An error is printed after `prefix`.
pub(super) fn exit_code(prefix: &str, result: Result<(), impl Display>) -> ExitCode {
    let Err(error) = result else {
        return ExitCode::SUCCESS;
    };
    eprintln!("{prefix}{error}");
    ExitCode::FAILURE
}
