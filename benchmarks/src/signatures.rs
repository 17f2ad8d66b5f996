//! Benchmark: the throughput of signed writes, as a share of that of unsigned ones.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use bytes::Bytes;
use byzantine_consensus::Request;
use byzantine_harness::exchange::Http;
use byzantine_harness::programs::program;
use byzantine_harness::signing::{post, to_http};
use byzantine_harness::{Launch, Service};
use byzantine_proof::{Origin, SecretKey};
use clap::Parser;
use tokio::task::JoinSet;

use crate::measuring::Target;

/// The least share.
const MIN_RATIO: f64 = 0.7;

const BODY: Bytes = Bytes::from_static(br#"{"from":"ada","to":"bob","amount":5}"#);

const TIMEOUT: Duration = Duration::from_mins(1);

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

pub(crate) async fn run(arguments: Arguments) -> Result<Vec<Target>, String> {
    let launch = Launch::command(&[&program("target").display().to_string()]);
    let mut service = launch.with_options(&["--client-signatures"]).start().await;
    let origin = service.policy().origin().clone();
    let (count, clients) = (arguments.requests, arguments.clients);
    throughput(&service, requests(count / 10, Some(&origin)), clients).await;
    let mut ratios = Vec::new();
    for round in 1..=arguments.rounds {
        let unsigned = throughput(&service, requests(count, None), clients).await;
        let signed = throughput(&service, requests(count, Some(&origin)), clients).await;
        println!("round {round}: unsigned {unsigned:.0}/s, signed {signed:.0}/s");
        ratios.push(signed / unsigned);
    }
    service.stop().await;
    ratios.sort_by(f64::total_cmp);
    let ratio = ratios[ratios.len() / 2];
    println!(
        "signed writes keep {:.0}% (at least {:.0}%)",
        100.0 * ratio,
        100.0 * MIN_RATIO
    );
    println!("one verification takes {:.0?}", verification(&origin));
    let name = "Throughput of signed writes, relative to unsigned ones";
    Ok(vec![Target::at_least(name, ratio, MIN_RATIO)])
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
async fn throughput(service: &Service, requests: Vec<Request>, clients: usize) -> f64 {
    let count = u32::try_from(requests.len()).expect("it was given as one");
    let (queue, mut tasks) = (Arc::new(Mutex::new(requests)), JoinSet::new());
    let started = Instant::now();
    for replica in service.replicas().cycle().take(clients) {
        let (queue, gateway) = (Arc::clone(&queue), service.gateway(replica));
        tasks.spawn(async move {
            let (http, next) = (Http::default(), || queue.lock().ok()?.pop());
            while let Some(request) = next() {
                let response = http.send(to_http(&request, &BODY, &gateway), TIMEOUT).await;
                let response = response.expect("the gateway responds");
                assert_eq!(response.status, 200, "{}", response.text());
            }
        });
    }
    tasks.join_all().await;
    f64::from(count) / started.elapsed().as_secs_f64()
}

/// What the consensus thread of each replica spends on one signed request: the median time.
fn verification(origin: &Origin) -> Duration {
    let verify = |request: &Request| {
        let started = Instant::now();
        let signature = request.client_signature(|_| true).ok().flatten();
        assert!(signature.is_some_and(|it| it.verify().is_ok()));
        started.elapsed()
    };
    let mut times: Vec<_> = requests(1000, Some(origin)).iter().map(verify).collect();
    times.sort();
    times[times.len() / 2]
}
