//! Benchmark: the use of memory and disk over a long run with kills.
//!
//! Four replicas of the wallet, payments at a steady rate, and every now and then a SIGKILL to a
//! sidecar or an app, the next one only when all have come back. In the end nothing acknowledged
//! may be lost, the ledgers must be equal, and memory and disk must have stayed where they were.

mod footprint;
mod kills;
mod verdict;

use std::path::PathBuf;
use std::time::Duration;

use byzantine_harness::comeback::{caught_up, ledgers_are_equal};
use byzantine_harness::service::Launch;
use byzantine_harness::wallet::Wallet;
use clap::Parser;
use tokio::sync::watch;

use crate::measuring::{Results, Table};

/// Payments under way at a time; more wait, as clients do.
const IN_FLIGHT: usize = 64;

/// Short retention, so that a run of minutes shows what a service of months does.
const SPEC: &str = "  \
  http: {keyRetention: 1m}
  consensus: {checkpointInterval: 96}
  storage: {ledger: {keepBodies: 1m}}";

/// Runs the wallet for long, under load and kills, and says whether it stayed as it was.
#[derive(Parser)]
pub(crate) struct Arguments {
    /// How long the load goes on
    #[arg(long, default_value_t = 30)]
    minutes: u64,
    /// What decides who is killed, and when
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Payments a second, of all clients together
    #[arg(long, default_value_t = 50)]
    rate: u32,
    /// Where the samples go
    #[arg(long, default_value = "target/soak.csv")]
    csv: PathBuf,
}

pub(crate) async fn run(arguments: Arguments) -> Result<Results, String> {
    let mut service = Launch::wallet_with(SPEC).start().await;
    let mut wallet = Wallet::open(&service.client(), IN_FLIGHT).await;
    let (stop, stopped) = watch::channel(false);
    let pause = Duration::from_secs(1) / arguments.rate.max(1);
    let load = wallet.keep_paying(pause, stopped.clone());
    let samples = footprint::sample(service.data(), load.progress(), stopped);
    let samples = tokio::spawn(samples);
    let time = Duration::from_secs(arguments.minutes * 60);
    let kills = kills::repeat(&mut service, arguments.seed, time).await;
    stop.send_replace(true);
    wallet.finish(load).await;
    let samples = samples.await.expect("samples can be taken");
    for replica in service.replicas() {
        caught_up(&mut service, replica).await;
    }
    wallet.check("the end").await;
    service.stop().await;
    ledgers_are_equal(&service);
    let found = wallet.look_up(&service);
    footprint::write(&arguments.csv, &samples);
    let mut table = Table::new(&["Figure", "Measured"]);
    table.row(
        "Acknowledged payments, each present in every ledger",
        [found.to_string()],
    );
    table.row("Processes killed", [kills::summary(&kills)]);
    Ok(Results::new(table, verdict::judge(&samples)))
}
