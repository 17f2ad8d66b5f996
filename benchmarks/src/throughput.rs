//! Benchmark: latency and throughput of Byzantine beside the bare app, a fan-out proxy and etcd.

mod cases;
mod floor;
mod plot;
mod replay;
mod report;
mod rounds;
mod systems;

use std::path::Path;
use std::time::{Duration, Instant};

use byzantine_harness::traffic::allow_connections;
use clap::{Parser, value_parser};

use crate::measuring::{Results, build_go_programs, processes};
use cases::{CASES, Case, DECIDING_ROUNDS, Kind, ROUNDS};
use floor::Costs;
use report::Report;

/// Samples of each cost of the floor.
const COST_SAMPLES: usize = 500;

/// Between them, these use every system, app and kind of loop.
const SMOKE_CASES: [&str; 2] = ["wallet-1", "open-250"];
const SMOKE_CLIENTS: usize = 8;
const SMOKE_ROUND: Duration = Duration::from_millis(100);

/// Measures the bare app, a fan-out proxy, etcd and Byzantine in interleaved rounds, and fails if a
/// request fails or Byzantine misses a target. A baseline takes turns with them. A run of all parts on a quiet machine rewrites
/// benchmarks/README.md.
#[derive(Parser)]
#[command(after_help = after_help())]
pub(crate) struct Arguments {
    /// Parts such as clients-200, or dimensions such as body; the default is all
    #[arg(value_name = "PART")]
    cases: Vec<String>,
    /// Rounds of each part; the median counts. The default is 3, or 15 if it decides a target
    #[arg(long, value_parser = value_parser!(u8).range(1..))]
    rounds: Option<u8>,
    /// The duration of one system's turn in a round
    #[arg(long, default_value_t = 2, value_parser = value_parser!(u64).range(1..=600))]
    seconds: u64,
    /// Only check that the benchmark works: one short round, no targets, and no change in docs
    #[arg(long, conflicts_with_all = ["rounds", "seconds"])]
    pub(crate) smoke: bool,
}

fn after_help() -> String {
    let cases = CASES.map(|case| case.name).join(", ");
    format!(
        "With --programs DIR, the programs in DIR are used instead of a new build.\n\nParts: {cases}"
    )
}

impl Arguments {
    pub(crate) fn is_complete(&self) -> bool {
        !self.smoke && cases::select(&self.cases).is_ok_and(|it| it.len() == CASES.len())
    }
}

pub(crate) async fn run(
    mut arguments: Arguments,
    baseline: Option<&Path>,
) -> Result<Results, String> {
    if arguments.smoke && arguments.cases.is_empty() {
        arguments.cases = SMOKE_CASES.map(String::from).into();
    }
    let mut cases = cases::select(&arguments.cases)?;
    for case in cases.iter_mut().filter(|_| arguments.smoke) {
        case.clients = case.clients.min(SMOKE_CLIENTS);
    }
    let report = measure(&arguments, &cases, baseline).await?;
    let mut results = report.results()?;
    if arguments.smoke {
        results.targets.clear();
    }
    Ok(results)
}

async fn measure(
    arguments: &Arguments,
    cases: &[Case],
    baseline: Option<&Path>,
) -> Result<Report, String> {
    let (rounds, duration) = if arguments.smoke {
        (Some(1), SMOKE_ROUND)
    } else {
        (arguments.rounds, Duration::from_secs(arguments.seconds))
    };
    let count = rounds.map_or_else(
        || format!("{DECIDING_ROUNDS} in the cases that decide a target and {ROUNDS} in others"),
        |it| it.to_string(),
    );
    let conditions = format!(
        "Rounds: {count}, with {duration:?} for each system.{}",
        etcd_version(cases)?
    );
    // The fan-out has a connection from each client, and one for it to each of four apps.
    allow_connections(5 * cases.iter().map(|it| it.clients).max().unwrap_or(0));
    let go_programs = tempfile::tempdir().expect("a temporary directory can be created");
    build_go_programs(go_programs.path())?;
    let costs = Costs::measure(COST_SAMPLES);
    let costs = costs.map_err(|error| format!("cannot measure the floor: {error}"))?;
    let (started, mut measured) = (Instant::now(), Vec::new());
    for (case, number) in cases.iter().zip(1..) {
        let seconds = started.elapsed().as_secs();
        eprintln!(
            "{} ({number} of {}, after {seconds} s)",
            case.name,
            cases.len()
        );
        let rounds = rounds.unwrap_or_else(|| case.default_rounds());
        measured
            .push(rounds::measure(*case, (go_programs.path(), baseline), rounds, duration).await?);
    }
    Ok(Report {
        conditions,
        costs,
        measured,
    })
}

/// A sentence, if a case needs etcd.
fn etcd_version(cases: &[Case]) -> Result<String, String> {
    if !cases
        .iter()
        .any(|it| it.section.systems().contains(&Kind::Etcd))
    {
        return Ok(String::new());
    }
    Ok(format!(" {}.", processes::etcd_version()?))
}
