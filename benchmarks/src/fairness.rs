//! Benchmark: the latency of one client while others overload the service.

use std::time::Duration;

use byzantine_harness::Launch;
use byzantine_harness::overload::{crowd, repeats};
use byzantine_harness::programs::program;
use clap::Parser;

use crate::measuring::{Results, Target, percentile_ms};

const MAX_MEDIAN_SECONDS: f64 = 0.5;
const MAX_P99_SECONDS: f64 = 1.0;

/// Measures one client beside 32 that repeat answered requests, and then beside one that uploads,
/// downloads and holds connections open. With the defaults it needs 50 GB of disk.
#[derive(Parser)]
pub(crate) struct Arguments {
    /// The length of each of the three rounds of the second attack
    #[arg(long, default_value_t = 180, value_parser = clap::value_parser!(u64).range(1..=3600))]
    seconds: u64,
}

pub(crate) async fn run(arguments: Arguments) -> Result<Results, String> {
    let launch = Launch::command(&[&program("target").display().to_string()]);
    let launch = launch.with_options(&["--no-project"]);
    let took = repeats::round(&launch.clone().start().await).await;
    let median = percentile_ms(&took, 50) / 1000.0;

    let (service, time) = (launch.start().await, Duration::from_secs(arguments.seconds));
    let mut worst = 0.0_f64;
    for round in 0..3 {
        let took = crowd::round(&service, round, time).await;
        let p99 = percentile_ms(&took, 99) / 1000.0;
        println!("round {round}: {} responses, p99 {p99:.2} s", took.len());
        worst = worst.max(p99);
        tokio::time::sleep(time / 3).await;
    }
    let targets = [
        Target::at_most("p50 beside repeats, in seconds", median, MAX_MEDIAN_SECONDS),
        Target::at_most("p99 beside a flood, in seconds", worst, MAX_P99_SECONDS),
    ];
    Ok(Results::new("", targets))
}
