//! Benchmark: throughput, memory and restart time as the ledger grows.

mod history;
pub(crate) mod run;

use std::time::Duration;

use byzantine_harness::traffic::allow_connections;
use clap::{Parser, value_parser};

use crate::measuring::workload::Workload;
use crate::measuring::{Results, Target, build_go_programs, launch_counter, launch_wallet};
use history::History;
use run::Run;

const BODY_BYTES: usize = 100;

/// Two backups, because `byz run` gives up on a process that crashes five times in a minute.
const EARLY_VICTIM: u8 = 1;
const LATE_VICTIM: u8 = 2;

/// Sends many requests to four replicas with default settings. It fails if a request fails, the
/// throughput falls, a sidecar's memory grows, or a restart takes longer as the ledger grows.
#[derive(Parser)]
#[command(after_help = "With --programs DIR, the programs in DIR are used instead of a new build.")]
pub(crate) struct Arguments {
    /// Requests before the last measurements; the first restarts follow a tenth of them
    #[arg(long, default_value_t = 1_000_000, value_parser = value_parser!(u32).range(100..=1_000_000_000))]
    requests: u32,
    /// Requests in flight
    #[arg(long, default_value_t = 200, value_parser = value_parser!(u32).range(1..=4096))]
    clients: u32,
    /// The time over which the first and the last throughput are measured
    #[arg(long, default_value_t = 60, value_parser = value_parser!(u64).range(1..=3600))]
    seconds: u64,
    /// Use the wallet instead of the Go counter
    #[arg(long)]
    wallet: bool,
    /// Only check that the benchmark works: a few requests, and no targets
    #[arg(long, conflicts_with_all = ["requests", "clients", "seconds"])]
    pub(crate) smoke: bool,
}

pub(crate) async fn run(arguments: Arguments) -> Result<Results, String> {
    let (requests, clients, window, restarts) = if arguments.smoke {
        (100, 8, Duration::from_millis(100), 1)
    } else {
        let window = Duration::from_secs(arguments.seconds);
        (arguments.requests, arguments.clients, window, 3)
    };
    allow_connections(clients as usize);
    let go_programs = tempfile::tempdir().expect("a temporary directory can be created");
    if !arguments.wallet {
        build_go_programs(go_programs.path())?;
    }
    let (launch, workload) = if arguments.wallet {
        (launch_wallet(), Workload::pay())
    } else {
        (
            launch_counter(go_programs.path()),
            Workload::add(BODY_BYTES),
        )
    };
    let workload = workload.proved();

    let mut run = Run::start(launch.clone(), workload.clone(), clients).await?;
    run.load_until(requests / 10).await?;
    let early_restart = run.restarts(EARLY_VICTIM, restarts).await?;
    run.load_until(requests).await?;
    eprintln!("alternating with a new service");
    let mut new = Run::start(launch, workload, clients).await?;
    run.alternate_with(&mut new, window).await?;
    let late_restart = run.restarts(LATE_VICTIM, restarts).await?;

    let history = History {
        slices: run.slices,
        new_service: new.slices,
        early_restart,
        late_restart,
    };
    let targets = history.targets(window);
    let size = format!("Requests: {}, from {clients} clients.", run.sent);
    if arguments.smoke {
        return Ok(Results::new(
            format!("{}\n\n{size}", Target::table(&targets)),
            [],
        ));
    }
    Ok(Results::new(size, targets))
}
