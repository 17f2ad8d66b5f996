//! One client does at once whatever costs a gateway something, and another one is served as ever.
//! `cargo xtask bench fairness` measures its latency.
//!
//! The full measure needs an optimised `byz`, and 50 GB of disk:
//! `BYZANTINE_SECONDS=180 cargo xtask abuse --programs target/release crowd`.

use std::time::Duration;

use byzantine_harness::overload::crowd;

use crate::common::{SIDECAR_BYTES, most_memory, present_memory, seconds, target};

/// How much more a sidecar may use after the last round than after the first.
const GROWTH: u64 = 10_000_000;

#[tokio::test(flavor = "multi_thread")]
async fn a_rude_client_neither_stops_a_polite_one_nor_exhausts_memory() {
    let time = seconds(15);
    // Short rounds begin cold.
    let growth = if time < Duration::from_mins(1) {
        3 * GROWTH
    } else {
        GROWTH
    };
    let mut service = target().start().await;
    let mut after = Vec::new();
    for round in 0..3 {
        let took = crowd::round(&service, round, time).await;
        let most = most_memory(&service, |_| true);
        let slow = took[took.len() * 99 / 100];
        println!(
            "round {round}: {} answers, 99 of 100 within {slow:?}; at most {most} bytes",
            took.len()
        );
        assert!(most < SIDECAR_BYTES, "a sidecar uses {most} bytes");
        tokio::time::sleep(time / 3).await;
        after.push(present_memory(&service));
    }
    println!("memory after each round: {after:?}");
    assert!(
        after[2] <= after[0] + growth,
        "it grows from round to round: {after:?}"
    );
    service.stop().await;
}
