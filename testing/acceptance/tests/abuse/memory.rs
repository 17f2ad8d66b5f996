//! Large answers and bodies: one client asks for more than all replicas have memory for.
//!
//! The full measure: `BYZANTINE_ANSWERS=1000 cargo xtask abuse large_answers --nocapture`.

use std::ops::Range;
use std::sync::Arc;

use byzantine_base::telemetry::status::ObservationKind;
use byzantine_harness::comeback::caught_up;
use byzantine_harness::service::Part;
use byzantine_harness::{Call, Client, Load, size};

use crate::common::{SIDECAR_BYTES, most_memory, target};

/// What a sidecar may gain in the second half of the answers: a sixth of 200 of them.
const GROWTH: u64 = 33_000_000;

fn answers(usual: usize) -> usize {
    size::given("BYZANTINE_ANSWERS").unwrap_or(usual)
}

/// Asks for answers of 1 MB, no two alike, in waves. Returns where their leaves are.
async fn download(client: &Arc<Client>, numbers: Range<usize>, at_once: usize) -> Vec<(u64, u32)> {
    let call = |number| Call::get(format!("/big?{number}-"), format!("{number}-"));
    let (calls, mut leaves): (Vec<_>, _) = (numbers.map(call).collect(), Vec::new());
    for wave in calls.chunks(at_once) {
        for (call, answer) in Load::start(client, wave.to_vec(), at_once).finish().await {
            let body = &answer.verified.body;
            assert_eq!((answer.status(), body.len()), (200, 1_000_000));
            assert!(body.starts_with(call.key.as_bytes()));
            leaves.push(answer.leaf());
        }
    }
    leaves
}

#[tokio::test(flavor = "multi_thread")]
async fn large_answers_stay_on_disk() {
    let mut service = target().start().await;
    let (client, count) = (service.client(), answers(400));
    download(&client, 0..count / 2, 100).await;
    let halfway = most_memory(&service, |_| true);
    download(&client, count / 2..count, 100).await;
    let most = most_memory(&service, |_| true);
    println!("{count} answers of 1 MB: at most {halfway} bytes halfway, {most} in the end");
    assert!(most < halfway + GROWTH, "memory grows with the answers");
    assert!(most < SIDECAR_BYTES, "a sidecar uses {most} bytes");
    // A replica that reads its journal back needs no more.
    service.kill(1, Part::Sidecar);
    service.ready(1).await;
    let most = most_memory(&service, |_| true);
    assert!(most < SIDECAR_BYTES, "after a restart {most} bytes");
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_that_was_away_gets_large_answers_one_by_one() {
    let mut service = target().start().await;
    service.pause(3);
    // Many in one batch: together they are longer than any message may be.
    let (client, count) = (service.client_without(3), answers(250));
    let leaves = download(&client, 0..count, 250).await;
    // One by one, so that the others renew their journals and have the large ones in the ledger only.
    let small = (0..300).map(|number| Call::get("/", format!("small-{number}")));
    Load::start(&client, small.collect(), 1).finish().await;
    // Resumed, it would find all votes in its sockets, and need nobody's ledger.
    service.kill(3, Part::Sidecar);
    caught_up(&mut service, 3).await;
    for (_, kind, replica) in service.observed(None).await {
        assert_ne!(kind, ObservationKind::InvalidMessage, "of {replica:?}");
    }
    // It has the contents, too: it can prove them alone.
    (0..3).for_each(|other| service.pause(other));
    let alone = Arc::new(Client::new(vec![service.gateway(3)], service.policy()));
    assert_eq!(download(&alone, 0..count, 4).await, leaves);
    (0..3).for_each(|other| service.resume(other));
    let most = most_memory(&service, |_| true);
    println!("the replica that was away proves all {count} answers; at most {most} bytes");
    assert!(most < SIDECAR_BYTES, "a sidecar uses {most} bytes");
    service.stop().await;
}
