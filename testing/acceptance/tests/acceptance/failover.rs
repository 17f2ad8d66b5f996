//! How long clients wait when the primary goes: of each time, the longest wait of any payment.
//!
//! The full measure has the strict limits, and needs programs as they are shipped:
//!
//! ```sh
//! cargo build --release --package byz --package wallet
//! BYZANTINE_PROGRAMS=$PWD/target/release BYZANTINE_KILLS=100 cargo xtask acceptance failover --nocapture
//! ```

use std::time::Duration;

use byzantine_harness::failover::{kill_primaries, vanish};
use byzantine_harness::network::Network;
use byzantine_harness::size;

#[tokio::test(flavor = "multi_thread")]
async fn a_killed_primary_is_replaced_at_once() {
    let waits = kill_primaries(full_measure().unwrap_or(3)).await;
    judge("killed", waits, [100, 500].map(Duration::from_millis));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_primary_that_vanishes_is_replaced_before_the_timeout() {
    Network::run_test(async |network| {
        let mut waits = Vec::new();
        for _ in 0..full_measure().map_or(1, |kills| kills.div_ceil(10)) {
            waits.push(vanish(&network).await);
        }
        judge("vanished", waits, [Duration::from_secs(1); 2]);
    })
    .await;
}

fn full_measure() -> Option<usize> {
    size::given("BYZANTINE_KILLS")
}

/// `strict` are the limits of the median and of the longest wait in the full measure.
fn judge(how: &str, mut waits: Vec<Duration>, strict: [Duration; 2]) {
    println!("{waits:.0?}");
    waits.sort_unstable();
    let times = waits.len();
    let (median, longest) = (waits[times / 2], waits[times - 1]);
    println!("{how} {times} times: median {median:.1?}, longest {longest:.1?}");
    if full_measure().is_some() {
        assert!(
            median <= strict[0] && longest <= strict[1],
            "the limits are {strict:?}"
        );
    }
}
