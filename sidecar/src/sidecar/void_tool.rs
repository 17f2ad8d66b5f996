//! `byzantine-sidecar void`: what `byz void` runs in a pod, since the images have no shell.

use std::path::PathBuf;
use std::process::ExitCode;

use byzantine_config::Config;
use byzantine_recovery::Position;
use clap::Parser;

use crate::storage::void_approval::VoidApproval;

/// Approve voiding the request at which this replica's replay has stopped.
#[derive(Debug, Parser)]
#[command(bin_name = "byzantine-sidecar void")]
struct Command {
    /// The request, as the replica's status names it.
    #[arg(value_name = "SEQUENCE.INDEX")]
    request: Position,
    /// The sidecar's configuration.
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    /// Which replica this is, where all share one configuration.
    #[arg(long, value_name = "N")]
    replica: Option<u8>,
}

/// Runs the subcommand `void`, if the process was started with it.
pub fn run_void_tool() -> Option<ExitCode> {
    if std::env::args_os().nth(1)? != "void" {
        return None;
    }
    if let Err(why) = approve(&Command::parse_from(std::env::args_os().skip(1))) {
        eprintln!("cannot record the approval: {why}");
        return Some(ExitCode::FAILURE);
    }
    Some(ExitCode::SUCCESS)
}

fn approve(command: &Command) -> Result<(), String> {
    let config = Config::load_for(&command.config, command.replica);
    let data = config.map_err(|error| error.to_string())?.data;
    let given = VoidApproval::of(&data).give(command.request);
    given.map_err(|error| format!("{}: {error}", data.display()))
}
