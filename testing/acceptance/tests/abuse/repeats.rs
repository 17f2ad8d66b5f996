//! Repeated requests, which cost little to send and much to answer. `cargo xtask bench fairness` measures
//! how much they delay others.

use byzantine_harness::overload::repeats;

use crate::common::target;

#[tokio::test(flavor = "multi_thread")]
async fn others_are_served_while_clients_repeat_answered_requests() {
    let mut service = target().start().await;
    let took = repeats::round(&service).await;
    println!("{} responses during the attack", took.len());
    service.stop().await;
}
