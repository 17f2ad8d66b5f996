//! Benchmark: the latency of unordered reads, as a share of that of ordered ones.

use std::time::{Duration, Instant};

use byzantine_harness::Launch;
use byzantine_harness::exchange::Http;
use byzantine_harness::programs::program;
use byzantine_proof::{PROOF_HEADER, READ_HEADER, READ_PROOF_HEADER};
use clap::Parser;
use http_body_util::Full;

use crate::measuring::{Results, Table, Target, median, number, percentile_ms};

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
    /// In milliseconds.
    p50: f64,
    p99: f64,
    /// How many responses had a logged proof.
    ordered: u32,
}

pub(crate) async fn run(arguments: Arguments) -> Result<Results, String> {
    let Arguments { requests, rounds } = arguments;
    let launch = Launch::command(&[&program("target").display().to_string()]);
    let options = ["--determinism", "own", "--read-only-path", "/count"];
    let mut service = launch.with_options(&options).start().await;
    let urls = service.replicas().map(|it| service.gateway(it) + "/count");
    let (http, urls) = (Http::default(), urls.collect::<Vec<_>>());
    measure(&http, &urls, requests.div_ceil(10), false).await;
    let mut pairs = Vec::new();
    for round in 1..=rounds {
        let ordered = measure(&http, &urls, requests, false).await;
        let unordered = measure(&http, &urls, requests, true).await;
        println!(
            "round {round}: p50 {:.2} ms ordered, {:.2} ms unordered",
            ordered.p50, unordered.p50
        );
        pairs.push([ordered, unordered]);
    }
    service.stop().await;
    let mut table = Table::new(&["Read", "p50 ms", "p99 ms", "Ordered"]);
    for (side, name) in ["Ordered", "Unordered"].into_iter().enumerate() {
        let all = || pairs.iter().map(|pair| &pair[side]);
        let [p50, p99] = [
            median(all().map(|it| it.p50)),
            median(all().map(|it| it.p99)),
        ]
        .map(number);
        let ordered: f64 = all().map(|it| f64::from(it.ordered)).sum();
        let percent = 100.0 * ordered / f64::from(requests) / f64::from(rounds);
        table.row(name, [p50, p99, format!("{percent:.2}%")]);
    }
    let ratio = median(
        pairs
            .iter()
            .map(|[ordered, unordered]| unordered.p50 / ordered.p50),
    );
    let name = "p50 of unordered reads, relative to ordered ones";
    Ok(Results::new(
        table,
        [Target::at_most(name, ratio, MAX_RATIO)],
    ))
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
    Measured {
        p50: percentile_ms(&times, 50),
        p99: percentile_ms(&times, 99),
        ordered,
    }
}
