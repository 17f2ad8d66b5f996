//! Benchmark: the latency of unordered reads, as a share of that of ordered ones.

use std::time::{Duration, Instant};

use byzantine_harness::Launch;
use byzantine_harness::exchange::Http;
use byzantine_harness::programs::program;
use byzantine_proof::{PROOF_HEADER, READ_HEADER, READ_PROOF_HEADER};
use clap::Parser;
use http_body_util::Full;

use crate::measuring::Target;

/// The largest share.
const MAX_RATIO: f64 = 0.5;

const TIMEOUT: Duration = Duration::from_mins(1);

/// Runs four replicas of an app that does almost nothing. One client alternates between ordered and
/// unordered reads, and asks the gateways in turn. A read that falls back to ordering counts as an
/// unordered one. No proof is verified, because clients have their own processors.
#[derive(Parser)]
pub(crate) struct Arguments {
    /// Reads of each kind in one round
    #[arg(long, default_value_t = 2000, value_parser = clap::value_parser!(u32).range(1..))]
    requests: u32,
    /// Rounds; the median of their ratios counts
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u8).range(1..))]
    rounds: u8,
}

struct Measured {
    p50: Duration,
    p99: Duration,
    /// How many responses had a logged proof.
    ordered: u32,
}

pub(crate) async fn run(arguments: Arguments) -> Result<Vec<Target>, String> {
    let Arguments { requests, rounds } = arguments;
    let launch = Launch::command(&[&program("target").display().to_string()]);
    let options = ["--determinism", "own", "--read-only-path", "/count"];
    let mut service = launch.with_options(&options).start().await;
    let urls = service.replicas().map(|it| service.gateway(it) + "/count");
    let (http, urls) = (Http::default(), urls.collect::<Vec<_>>());
    measure(&http, &urls, requests.div_ceil(10), false).await;
    let (mut ratios, mut fell_back) = (Vec::new(), 0.0);
    for round in 1..=rounds {
        let ordered = measure(&http, &urls, requests, false).await;
        let unordered = measure(&http, &urls, requests, true).await;
        println!(
            "round {round}: ordered p50 {:.2?}, p99 {:.2?}; unordered p50 {:.2?}, p99 {:.2?}",
            ordered.p50, ordered.p99, unordered.p50, unordered.p99
        );
        ratios.push(unordered.p50.div_duration_f64(ordered.p50));
        fell_back += f64::from(unordered.ordered) / f64::from(requests) / f64::from(rounds);
    }
    service.stop().await;
    ratios.sort_by(f64::total_cmp);
    let ratio = ratios[ratios.len() / 2];
    println!(
        "unordered reads take {:.0}% of the time (at most {:.0}%); {:.2}% fell back to ordering",
        100.0 * ratio,
        100.0 * MAX_RATIO,
        100.0 * fell_back
    );
    let name = "p50 of unordered reads, relative to ordered ones";
    Ok(vec![Target::at_most(name, ratio, MAX_RATIO)])
}

async fn measure(http: &Http, urls: &[String], count: u32, unordered: bool) -> Measured {
    let (mut times, mut ordered) = (Vec::new(), 0);
    for (_, url) in (0..count).zip(urls.iter().cycle()) {
        let key = format!("{:032x}", fastrand::u128(..));
        let mut request = http::Request::get(url).header("idempotency-key", key);
        if unordered {
            request = request.header(READ_HEADER, "1");
        }
        let request = request.body(Full::default()).expect("its parts are valid");
        let started = Instant::now();
        let response = http
            .send(request, TIMEOUT)
            .await
            .expect("the gateway responds");
        times.push(started.elapsed());
        let proofs = [PROOF_HEADER, READ_PROOF_HEADER].map(|it| response.header(it).is_some());
        assert!(
            response.status == 200 && proofs[0] != proofs[1],
            "{response:?}"
        );
        ordered += u32::from(proofs[0]);
    }
    times.sort();
    Measured {
        p50: times[times.len() / 2],
        p99: times[times.len() * 99 / 100],
        ordered,
    }
}
