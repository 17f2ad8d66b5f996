//! Benchmark: how long clients wait while a replica makes an online backup.

use std::time::{Duration, Instant};

use byzantine_harness::backups;
use byzantine_harness::wallet::Wallet;
use byzantine_harness::{Launch, Service};
use clap::Parser;
use tokio::sync::watch;

use crate::measuring::{Results, Table, Target, milliseconds, number};

const CLIENTS: usize = 32;

/// The payments between two lines of progress.
const ROUND: usize = 10_000;

const MAX_WAIT_MS: f64 = 1000.0;

/// Backs up each replica of the wallet in turn while 32 clients pay, and records the longest wait.
#[derive(Parser)]
pub(crate) struct Arguments {
    /// The payments in the ledger before the first backup
    #[arg(long, default_value_t = 200_000)]
    payments: usize,
}

pub(crate) async fn run(arguments: Arguments) -> Result<Results, String> {
    let service = Launch::wallet().start().await;
    let client = service.client();
    let mut wallet = Wallet::open(&client, CLIENTS).await;
    for paid in (0..arguments.payments).step_by(ROUND) {
        eprintln!("{paid:>9} of {} payments", arguments.payments);
        let count = ROUND.min(arguments.payments - paid);
        wallet.pay(&format!("history-{paid}"), count).await;
    }
    let refused = || client.refusals().values().sum::<usize>();
    let (before, mut longest) = (refused(), Duration::ZERO);
    let mut table = Table::new(&["Replica", "Backup, MB", "Duration, s", "Longest wait, ms"]);
    for replica in service.replicas() {
        let (stop, stopped) = watch::channel(false);
        let mut load = wallet.keep_paying(Duration::ZERO, stopped);
        load.more(CLIENTS).await;
        let (megabytes, seconds) = back_up(&service, replica).await?;
        load.more(CLIENTS).await;
        stop.send_replace(true);
        let wait = wallet.finish(load).await;
        eprintln!("replica {replica} was backed up in {seconds:.1} s");
        longest = longest.max(wait);
        table.row(
            replica,
            [megabytes, seconds, milliseconds(wait)].map(number),
        );
    }
    let targets = [
        Target::at_most("Longest wait, in ms", milliseconds(longest), MAX_WAIT_MS),
        Target::none("Failed requests", refused() - before),
    ];
    Ok(Results::new(table, targets))
}

/// Returns the size in megabytes and the duration in seconds.
async fn back_up(service: &Service, replica: u8) -> Result<(f64, f64), String> {
    let began = Instant::now();
    let file = backups::take(service, replica).await;
    let seconds = began.elapsed().as_secs_f64();
    let bytes = std::fs::metadata(file).map_err(|it| it.to_string())?.len();
    let kilobytes = u32::try_from(bytes / 1000).unwrap_or(u32::MAX);
    Ok((f64::from(kilobytes) / 1000.0, seconds))
}
