//! Benchmark: how long clients wait when the primary's packets are dropped.

use byzantine_harness::failover::vanish;
use byzantine_harness::network::Network;
use clap::Parser;

use crate::failover::summarize;
use crate::measuring::{Results, Target, percentile_ms};

const MAX_WAIT_MS: f64 = 1000.0;

/// Drops the packets of the wallet's primary while eight clients pay, and records the longest wait
/// each time. It runs in its own network namespace, and needs unshare, ip and iptables.
#[derive(Parser)]
pub(crate) struct Arguments {
    /// Trials, each on a new service
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u16).range(1..))]
    trials: u16,
}

pub(crate) async fn run(arguments: Arguments) -> Result<Results, String> {
    let (network, mut waits) = (Network::enter()?, Vec::new());
    for trial in 1..=arguments.trials {
        let wait = vanish(&network).await;
        println!("trial {trial} of {}: {wait:.0?}", arguments.trials);
        waits.push(wait);
    }
    let (table, _) = summarize("The primary's packets are dropped", &waits);
    let target = Target::at_most(
        "Longest wait, in ms",
        percentile_ms(&waits, 100),
        MAX_WAIT_MS,
    );
    Ok(Results::new(table, [target]))
}
