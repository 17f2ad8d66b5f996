//! The banks' demo: `cargo xtask demo banks` builds and runs it.
//!
//! Three replicated banks and `bank courier` settle orders. Every value shown comes from a verified
//! response.

mod payments;
mod visit;

use std::path::PathBuf;
use std::time::Instant;

use byzantine_harness::banks::{Banks, Setup};
use clap::Parser;
use tokio::signal::unix::{SignalKind, signal};

/// Runs three banks on four replicas each, and pays from the first to the last.
#[derive(Parser)]
pub(crate) struct Arguments {
    /// Leave the banks and the courier running afterwards, until Ctrl-C
    #[arg(long)]
    keep: bool,
    /// Start the banks without making any payment
    #[arg(long, alias = "no-story", requires = "keep")]
    no_payments: bool,
    /// Once the banks are ready, write their URLs, key files and process ids to this file as JSON
    #[arg(long, requires = "keep", value_name = "FILE")]
    describe: Option<PathBuf>,
}

#[tokio::main]
pub(crate) async fn run(arguments: &Arguments) {
    let [mut interrupt, mut terminate] = [SignalKind::interrupt(), SignalKind::terminate()]
        .map(|kind| signal(kind).expect("these signals can be handled"));
    // A signal drops the demo, which ends its processes and deletes its files.
    tokio::select! {
        () = show(arguments) => {}
        _ = interrupt.recv() => println!("\nStopped."),
        _ = terminate.recv() => println!("\nStopped."),
    }
}

async fn show(arguments: &Arguments) {
    println!("Starting the banks A, V and B: three independent services of four replicas each.");
    let started = Instant::now();
    let mut banks = Banks::start(Setup::default()).await;
    let courier = banks.courier(&["--interval", "500ms"]);
    if !arguments.no_payments {
        payments::narrate(&banks).await;
        println!("\nThis took {:.1} s.", started.elapsed().as_secs_f64());
    }
    if arguments.keep {
        visit::invite(&banks);
        if let Some(file) = &arguments.describe {
            visit::describe(&banks, file);
        }
        std::future::pending::<()>().await;
    }
    drop(courier);
    banks.stop().await;
    println!("Next: `cargo xtask demo banks --keep` for the web pages, or docs/guides/banks.md.");
}
