//! Benchmark: the latency that tentative execution saves, as a share of the delay of a link.

use std::time::Duration;

use byzantine_harness::Call;
use byzantine_harness::relayed::Relayed;
use clap::Parser;

use crate::measuring::{Results, Table, Target, median, milliseconds, number};

/// The one-way delay of each link between two replicas.
const DELAY: Duration = Duration::from_millis(5);

/// The time that the app takes for a call.
const SLOW_APP: Duration = Duration::from_millis(10);
const FAST_APP: Duration = Duration::from_micros(200);

/// The least saving with the slow app, in link delays.
const MIN_SAVING: f64 = 0.8;

/// Runs two services of four replicas, one with tentative execution and one without, on links with
/// 5 ms of delay. One client alternates between them, and verifies every response.
#[derive(Parser)]
pub(crate) struct Arguments {
    /// Requests to each service in one round
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u16).range(1..))]
    requests: u16,
    /// Rounds; the median of their savings counts
    #[arg(long, default_value_t = 7, value_parser = clap::value_parser!(u8).range(1..))]
    rounds: u8,
}

pub(crate) async fn run(arguments: Arguments) -> Result<Results, String> {
    let launch = Relayed::launch(&["--state", "none"]);
    let without = Relayed::start(launch.clone(), DELAY).await;
    let launch = launch.with_options(&["--tentative-execution"]);
    let with = Relayed::start(launch, DELAY).await;
    for service in [&without, &with] {
        latency(service, FAST_APP, 10).await;
    }
    let mut table = Table::new(&[
        "The app's time",
        "p50 without it, ms",
        "With it, ms",
        "Saving, ms",
    ]);
    let saving = compare([&without, &with], SLOW_APP, &arguments, &mut table).await;
    compare([&without, &with], FAST_APP, &arguments, &mut table).await;
    let used = with.tentative_calls(0, "used").await;
    let discarded = with.tentative_calls(0, "discarded").await;
    println!("replica 0 used {used} tentative calls and discarded {discarded}");
    let name = "Saving of tentative execution, in link delays";
    let targets = [Target::at_least(name, saving, MIN_SAVING)];
    Ok(Results::new(table, targets))
}

/// Adds the latencies for one app to the table, and returns the saving in link delays.
async fn compare(
    services: [&Relayed; 2],
    app: Duration,
    arguments: &Arguments,
    table: &mut Table,
) -> f64 {
    let mut rounds = Vec::new();
    for round in 1..=arguments.rounds {
        let mut pair = [0.0; 2];
        for side in if round % 2 == 0 { [1, 0] } else { [0, 1] } {
            pair[side] = latency(services[side], app, arguments.requests).await;
        }
        let [without, with] = pair;
        println!("app of {app:?}, round {round}: p50 {without:.2} ms without, {with:.2} ms with");
        rounds.push([without, with, without - with]);
    }
    let [without, with, saved] = [0, 1, 2].map(|at| median(rounds.iter().map(|it| it[at])));
    table.row(
        format!("{} ms", milliseconds(app)),
        [without, with, saved].map(number),
    );
    saved / milliseconds(DELAY)
}

/// The median latency of writes at the primary's gateway, in milliseconds.
async fn latency(relayed: &Relayed, app: Duration, requests: u16) -> f64 {
    let (service, mut times) = (relayed.service(), Vec::new());
    let status = service.status(0).await.expect("the replica responds");
    let (client, target) = (service.client(), format!("/work?{}", app.as_micros()));
    for _ in 0..requests {
        let key = format!("{:x}", fastrand::u128(..));
        let call = Call {
            method: "POST",
            ..Call::get(&target, key)
        };
        let response = client.call(&call, status.primary.into()).await;
        assert_eq!(response.status(), 200);
        times.push(milliseconds(response.waited));
    }
    median(times)
}
