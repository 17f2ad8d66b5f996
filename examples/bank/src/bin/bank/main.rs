//! The command line: a replica of a bank, or a courier.

mod courier;
mod server;

use std::error::Error;
use std::process::ExitCode;

use clap::{Parser, Subcommand};
use tokio::signal::unix::{SignalKind, signal};

type Failure = Box<dyn Error + Send + Sync>;

/// One replica of a bank, to be run behind a Byzantine sidecar with client signatures on.
#[derive(Parser)]
#[command(
    name = "bank",
    version,
    args_conflicts_with_subcommands = true,
    subcommand_negates_reqs = true,
    after_help = "Example:\n  byz run -f examples/bank/a.yaml"
)]
struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    server: server::Arguments,
}

#[derive(Subcommand)]
enum Command {
    /// Carry orders and their outcomes between banks
    Courier(courier::Arguments),
}

#[tokio::main]
async fn main() -> ExitCode {
    let Err(error) = run(Arguments::parse()).await else {
        return ExitCode::SUCCESS;
    };
    eprintln!("bank: {error}");
    ExitCode::FAILURE
}

async fn run(arguments: Arguments) -> Result<(), Failure> {
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    let stop = async {
        tokio::select! {
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
        }
    };
    match arguments.command {
        None => server::run(&arguments.server, stop).await,
        Some(Command::Courier(arguments)) => courier::run(&arguments, stop).await,
    }
}
