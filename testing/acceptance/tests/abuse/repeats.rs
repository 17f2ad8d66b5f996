//! Repeated requests, which cost little to send and much to answer. `cargo xtask fairness` measures
//! how much they delay others.

use byzantine_acceptance::overload::repeats;

use crate::common::target;

#[tokio::test(flavor = "multi_thread")]
async fn who_repeats_an_answered_request_delays_nobody() {
    let mut service = target().start().await;
    let took = repeats::round(&service).await;
    // A client that was kept out during the attack would get one response, afterwards.
    assert!(took.len() > 1, "only one response, after {took:?}");
    service.stop().await;
}
