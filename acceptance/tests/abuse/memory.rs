//! Large answers and bodies: one client asks for more than all replicas have memory for.

use std::sync::Arc;

use byzantine_acceptance::comeback::caught_up;
use byzantine_acceptance::service::Part;
use byzantine_acceptance::{Call, Client, Load};
use byzantine_sidecar::status::ObservationKind;

use crate::common::{SIDECAR_BYTES, most_memory, target};

/// Answers of 1 MB each, no two alike.
fn downloads(name: &str, count: usize) -> Vec<Call> {
    let download = |number| Call::get(format!("/big?{name}-{number}"), format!("{name}-{number}"));
    (0..count).map(download).collect()
}

async fn download(client: &Arc<Client>, name: &str, count: usize, at_once: usize) {
    let answered = Load::start(client, downloads(name, count), at_once)
        .finish()
        .await;
    for (call, answer) in answered {
        assert_eq!(
            (answer.status(), answer.verified.body.len()),
            (200, 1_000_000)
        );
        assert!(answer.verified.body.starts_with(call.key.as_bytes()));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn large_answers_stay_on_disk() {
    let mut service = target().start().await;
    download(&service.client(), "a", 400, 100).await;
    let most = most_memory(&service, |_| true);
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
    let others = (0..3).map(|replica| service.gateway(replica)).collect();
    let client = Arc::new(Client::new(others, service.policy()));
    download(&client, "b", 250, 250).await;
    // One by one, so that the others pass a checkpoint and have the large ones in the ledger only.
    let small = (0..300).map(|number| Call::get("/", format!("small-{number}")));
    Load::start(&client, small.collect(), 1).finish().await;
    // Resumed, it would find all votes in its sockets, and need nobody's ledger.
    service.kill(3, Part::Sidecar);
    caught_up(&mut service, 3).await;
    for (_, kind, replica) in service.observed(None).await {
        assert_ne!(kind, ObservationKind::InvalidMessage, "of {replica:?}");
    }
    // It has the contents, too: it can prove them alone.
    let again = downloads("b", 1).remove(0);
    let answer = service
        .client()
        .once(&again, 3)
        .await
        .expect("it has the answer");
    assert!(answer.body.starts_with(b"b-0"));
    service.stop().await;
}
