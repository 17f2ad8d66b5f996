//! Benchmark: how long clients wait when the primary is killed.

use std::time::Duration;

use byzantine_harness::failover::kill_primaries;
use clap::Parser;

use crate::measuring::{Results, Table, Target, median, milliseconds, number, percentile_ms};

const MAX_MEDIAN_MS: f64 = 100.0;

/// Kills the wallet's primary while eight clients pay, and records the longest wait each time.
#[derive(Parser)]
pub(crate) struct Arguments {
    /// Kills; the median counts
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u16).range(1..))]
    kills: u16,
}

pub(crate) async fn run(arguments: Arguments) -> Result<Results, String> {
    let waits = kill_primaries(arguments.kills.into()).await;
    let (table, wait) = summarize("The primary is killed", &waits);
    let target = Target::at_most("Median wait, in ms", wait, MAX_MEDIAN_MS);
    Ok(Results::new(table, [target]))
}

/// The table of a fault's waits, and their median in milliseconds.
pub(crate) fn summarize(fault: &str, waits: &[Duration]) -> (Table, f64) {
    let wait = median(waits.iter().copied().map(milliseconds));
    let longest = percentile_ms(waits, 100);
    let mut table = Table::new(&["Fault", "Trials", "Median ms", "Max ms"]);
    table.row(
        fault,
        [waits.len().to_string(), number(wait), number(longest)],
    );
    (table, wait)
}
