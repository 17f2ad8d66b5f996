//! Benchmark: what the agreed clock and random numbers add to a request.

use std::time::Instant;

use byzantine_harness::{Call, Client, Launch, Service};
use clap::Parser;

use crate::measuring::{Results, Target, median};

const MAX_RATIO: f64 = 1.25;

const SERVER: &str =
    "require('http').createServer((_, to) => to.end('well')).listen(process.env.PORT)";

/// Runs a Node.js server with its own clock and with the agreed one. One client alternates between
/// the two services.
#[derive(Parser)]
pub(crate) struct Arguments {
    /// Rounds of 30 requests; the median of their ratios counts
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u8).range(1..))]
    rounds: u8,
}

pub(crate) async fn run(arguments: Arguments) -> Result<Results, String> {
    let mut services = Vec::new();
    for determinism in ["own", "provided"] {
        let launch = Launch::command(&["node", "-e", SERVER]);
        let launch = launch.with_options(&["--no-project", "--determinism", determinism]);
        services.push(launch.start().await);
    }
    let clients: Vec<_> = services.iter().map(Service::client).collect();
    let mut ratios = Vec::new();
    for round in 0..arguments.rounds {
        let (mut own, mut provided) = (0.0, 0.0);
        for number in 0..30 {
            let call = Call::get("/", format!("{round}-{number}"));
            own += seconds(&clients[0], &call).await;
            provided += seconds(&clients[1], &call).await;
        }
        ratios.push(provided / own);
    }
    for service in &mut services {
        service.stop().await;
    }
    let name = "Time of a request, relative to an app with its own clock";
    let targets = [Target::at_most(name, median(ratios), MAX_RATIO)];
    Ok(Results::new("", targets))
}

async fn seconds(client: &Client, call: &Call) -> f64 {
    let started = Instant::now();
    assert_eq!(client.call(call, 0).await.status(), 200);
    started.elapsed().as_secs_f64()
}
