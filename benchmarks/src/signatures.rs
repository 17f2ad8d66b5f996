//! Benchmark: the throughput of signed writes, as a share of that of unsigned ones.

use std::time::{Duration, Instant};

use bytes::Bytes;
use byzantine_consensus::Request;
use byzantine_harness::programs::program;
use byzantine_harness::signing::{post, to_http};
use byzantine_harness::{Launch, Service};
use byzantine_proof::{Origin, SecretKey};
use clap::Parser;

use crate::measuring::clients::{Clients, Pace};
use crate::measuring::workload::Workload;
use crate::measuring::{Results, Table, Target, median, number};

/// The least share.
const MIN_RATIO: f64 = 0.7;

const BODY: Bytes = Bytes::from_static(br#"{"from":"ada","to":"bob","amount":5}"#);

/// Runs four replicas of an app that does almost nothing, and alternates between unsigned and signed
/// writes. Requests are signed in advance, because clients have their own processors.
#[derive(Parser)]
pub(crate) struct Arguments {
    /// Requests in flight
    #[arg(long, default_value_t = 64)]
    clients: usize,
    /// Requests of each kind in one round
    #[arg(long, default_value_t = 10_000)]
    requests: u32,
    /// Rounds; the median of their ratios counts
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u8).range(1..))]
    rounds: u8,
}

pub(crate) async fn run(arguments: Arguments) -> Result<Results, String> {
    let launch = Launch::command(&[&program("target").display().to_string()]);
    let mut service = launch.with_options(&["--client-signatures"]).start().await;
    let origin = service.policy().origin().clone();
    let (count, clients) = (arguments.requests, arguments.clients);
    throughput(&service, &requests(count / 10, Some(&origin)), clients).await?;
    let mut rounds = Vec::new();
    for round in 1..=arguments.rounds {
        let unsigned = throughput(&service, &requests(count, None), clients).await?;
        let signed = throughput(&service, &requests(count, Some(&origin)), clients).await?;
        println!("round {round}: unsigned {unsigned:.0}/s, signed {signed:.0}/s");
        rounds.push([unsigned, signed, signed / unsigned]);
    }
    service.stop().await;
    let [unsigned, signed, ratio] = [0, 1, 2].map(|at| median(rounds.iter().map(|it| it[at])));
    let mut table = Table::new(&["Figure", "Measured"]);
    table.row("Unsigned writes/s", [number(unsigned)]);
    table.row("Signed writes/s", [number(signed)]);
    table.row(
        "One verification, µs",
        [number(1e6 * verification(&origin))],
    );
    let name = "Throughput of signed writes, relative to unsigned ones";
    Ok(Results::new(
        table,
        [Target::at_least(name, ratio, MIN_RATIO)],
    ))
}

/// Writes that are signed for `origin`, each by another client, or unsigned ones.
fn requests(count: u32, origin: Option<&Origin>) -> Vec<Request> {
    let request = |_| {
        let request = post("/transfers", &BODY);
        let Some(origin) = origin else { return request };
        let secret = SecretKey::from_seed(&std::array::from_fn(|_| fastrand::u8(..)));
        request
            .signed(&secret, origin)
            .expect("its key has an expiry")
    };
    (0..count).map(request).collect()
}

/// Responses per second.
async fn throughput(
    service: &Service,
    requests: &[Request],
    clients: usize,
) -> Result<f64, String> {
    let workload = Workload::prepared(requests.iter().map(|it| to_http(it, &BODY, "")));
    let gateways: Vec<_> = service
        .replicas()
        .map(|it| service.gateway_address(it))
        .collect();
    let pace = Pace::Closed {
        duration: Duration::MAX,
        requests: u32::try_from(requests.len()).expect("it was given as one"),
    };
    let mut clients = Clients::new(&gateways, clients, &workload.proved()).await;
    let tally = clients.run(pace).await;
    match tally.failed() {
        0 => Ok(tally.rate()),
        _ => Err(format!("requests failed: {:?}", tally.errors)),
    }
}

/// What the consensus thread of each replica spends on one signed request: the median in seconds.
fn verification(origin: &Origin) -> f64 {
    let verify = |request: &Request| {
        let started = Instant::now();
        let signature = request.client_signature(|_| true).ok().flatten();
        assert!(signature.is_some_and(|it| it.verify().is_ok()));
        started.elapsed().as_secs_f64()
    };
    median(requests(1000, Some(origin)).iter().map(verify))
}
