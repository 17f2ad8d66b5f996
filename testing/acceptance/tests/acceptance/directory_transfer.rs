//! The snapshots of a `Directory` app: a replica recovers from a certified one although a peer is
//! faulty.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::fs;
use std::path::Path;

use byzantine_adversary::Fault;
use byzantine_base::telemetry::status::{ObservationKind, Status};
use byzantine_harness::comeback::{caught_up, ledgers_are_equal, votes_again};
use byzantine_harness::eventually::{eventually, until};
use byzantine_harness::machine::Machine;
use byzantine_harness::programs::repository;
use byzantine_harness::service::Part;
use byzantine_harness::{Call, Launch, Service};
use serde_json::json;

const VICTIM: u8 = 2;

/// Offers a snapshot with an escaping path, and corrupts the chunks of real ones.
const FAULTY: u8 = 0;

const RESTART_EVERY: usize = 20;

/// Bodies are kept for a minute, the shortest time allowed. This is longer, in seconds.
const EXPIRY: i64 = 61;

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_that_lost_all_but_its_keys_recovers_although_a_peer_is_faulty() {
    let [project, clocks] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let mut machine = Machine::preloaded(clocks.path());
    let launch = shelf(project.path()).with_fault(FAULTY, Fault::FalseSnapshot);
    let mut service = launch.on(&machine).start().await;
    let mut uploads = 0;
    upload(&service, &mut uploads, 600_000, 1).await;
    // Far more than may be replayed after the transfer.
    upload(&service, &mut uploads, 100, 4 * RESTART_EVERY).await;
    machine.advance(EXPIRY);
    eventually("bodies are pruned", async || {
        // Agreed time advances only with requests.
        upload(&service, &mut uploads, 100, 1).await;
        let is_pruned = all(&service, |status| status.past.first_bodies > 1).await;
        is_pruned.then_some(())
    })
    .await;

    service.stop().await;
    remove_all_but_keys(&service.data().join(format!("replica-{VICTIM}")));
    start_with_the_faulty_peer_as_a_source(&mut service).await;
    caught_up(&mut service, VICTIM).await;
    let status = service.status(VICTIM).await.unwrap();
    assert!(
        status.past.first_bodies > 1 && status.past.restored_sequence.is_some(),
        "{status:?}"
    );
    assert!(
        status.past.replayed_calls <= 2 * RESTART_EVERY as u64,
        "{status:?}"
    );
    assert!(!service.logs().contains("mallory"));

    // The stop has ended with a point, and the next one is passed with the call after it.
    upload(&service, &mut uploads, 100, RESTART_EVERY + 1).await;
    let before = status.directory.unwrap().certified_ordinal;
    let certified = async || service.status(VICTIM).await?.directory?.certified_ordinal;
    until("its own snapshot is certified", certified, |now| {
        *now > before
    })
    .await;
    votes_again(&service, VICTIM).await;
    // Without another replica, this response is certified only if the victim's files are right.
    service.pause(VICTIM + 1);
    let files = service
        .client()
        .call(&Call::get("/files", "all-the-files"), VICTIM.into())
        .await;
    service.resume(VICTIM + 1);
    assert_eq!(files.json().as_array().map(Vec::len), Some(uploads));
    let observed = service.observed(None).await;
    assert!(
        observed
            .iter()
            .all(|it| it.1 != ObservationKind::WrongAnswer),
        "{observed:?}"
    );
    service.stop().await;
    ledgers_are_equal(&service);
}

/// Two correct peers could complete the transfer before the faulty one has connected, so one of them
/// is held back until the victim has refused a chunk.
async fn start_with_the_faulty_peer_as_a_source(service: &mut Service) {
    service.spawn();
    let third = async || service.pid(VICTIM + 1, Part::Sidecar);
    eventually("the third peer has a process", third).await;
    service.pause(VICTIM + 1);
    let refusal = "a snapshot chunk does not match its digest";
    eventually(refusal, async || {
        service.logs().contains(refusal).then_some(())
    })
    .await;
    service.resume(VICTIM + 1);
    for replica in service.replicas() {
        service.ready(replica).await;
    }
}

fn shelf(project: &Path) -> Launch {
    fs::copy(
        repository().join("testing/acceptance/apps/shelf.py"),
        project.join("shelf.py"),
    )
    .unwrap();
    let manifest = json!({
        "apiVersion": "byzantine.dev/v1alpha1",
        "kind": "ByzantineService",
        "metadata": {"name": "shelf"},
        "spec": {
            "app": {
                "image": "shelf",
                "command": ["python3", "shelf.py", "/data"],
                "local": {"command": ["python3", "shelf.py", "{data}"]},
                "port": 8080,
                "state": {"type": "Directory", "path": "/data", "restartEvery": RESTART_EVERY},
            },
            "http": {"keyRetention": "1m"},
            "consensus": {"checkpointInterval": 8},
            "storage": {"ledger": {"keepBodies": "1m"}},
        },
    });
    fs::write(project.join("shelf.yaml"), manifest.to_string()).unwrap();
    let launch = Launch::command(&[]).with_options(&["-f", "shelf.yaml"]);
    launch.in_project(project)
}

async fn upload(service: &Service, uploads: &mut usize, bytes: usize, count: usize) {
    let client = service.client();
    for _ in 0..count {
        *uploads += 1;
        let body = json!([*uploads, "x".repeat(bytes)]);
        let call = Call::post(
            format!("/{uploads}"),
            &body,
            format!("upload-number-{uploads}"),
        );
        assert_eq!(client.call(&call, *uploads % 4).await.status(), 200);
    }
}

async fn all(service: &Service, holds: impl Fn(&Status) -> bool) -> bool {
    let mut all = true;
    for replica in service.replicas() {
        all &= service
            .status(replica)
            .await
            .is_some_and(|status| holds(&status));
    }
    all
}

fn remove_all_but_keys(replica: &Path) {
    for entry in fs::read_dir(replica).unwrap() {
        let path = entry.unwrap().path();
        if !path.is_dir() {
            fs::remove_file(path).unwrap();
        } else if !path.ends_with("keys") {
            fs::remove_dir_all(path).unwrap();
        }
    }
}
