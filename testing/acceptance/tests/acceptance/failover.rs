//! The replicas replace a primary as soon as their links to it end, and lose no payment.
//!
//! The harness checks both. `cargo xtask bench failover` and `packet-loss` measure the clients' wait.

use byzantine_harness::failover::{kill_primaries, vanish};
use byzantine_harness::network::Network;

#[tokio::test(flavor = "multi_thread")]
async fn a_killed_primary_is_replaced_at_once() {
    kill_primaries(3).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_primary_that_vanishes_is_replaced_before_the_timeout() {
    Network::run_test(async |network| {
        vanish(&network).await;
    })
    .await;
}
