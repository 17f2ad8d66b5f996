//! Benchmark: how long clients wait when the primary is killed.

use byzantine_harness::failover::kill_primaries;
use clap::Parser;

use crate::measuring::{Target, median};

const MAX_MEDIAN_MS: f64 = 100.0;

/// Kills the wallet's primary while eight clients pay, and records the longest wait each time.
#[derive(Parser)]
pub(crate) struct Arguments {
    /// Kills; the median counts
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u16).range(1..))]
    kills: u16,
}

pub(crate) async fn run(arguments: Arguments) -> Result<Vec<Target>, String> {
    let waits = kill_primaries(arguments.kills.into()).await;
    let wait = median(waits.iter().map(|it| 1000.0 * it.as_secs_f64()));
    Ok(vec![Target::at_most(
        "Median wait, in ms",
        wait,
        MAX_MEDIAN_MS,
    )])
}
