//! Void writes in a service that was recovered, which has lost its lists of skipped calls.

use std::fs;
use std::sync::Arc;

use byzantine_consensus::Sequence;
use byzantine_harness::comeback::caught_up;
use byzantine_harness::eventually::until;
use byzantine_harness::machine::Machine;
use byzantine_harness::programs::repository;
use byzantine_harness::recovery::{destroy, digest, recover};
use byzantine_harness::{Call, Launch};
use byzantine_store::snapshots::Snapshots;
use serde_json::json;

use super::Counter;

/// The sequences between two snapshots.
const INTERVAL: u64 = 128;

const MANIFEST: &str = "\
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata: {name: counter}
spec:
  consensus: {checkpointInterval: 8}
  http: {keyRetention: 1m}
  storage: {ledger: {keepBodies: 1m}}
  app:
    image: counter
    determinism: Own
    state: {type: Memory, snapshotPath: /snapshot}
";

#[tokio::test(flavor = "multi_thread")]
async fn the_only_snapshot_stays_if_it_lies_between_a_void_write_and_its_last_vote() {
    let mut counter = with_pruned_bodies().await;
    let before = counter.service.status(0).await.unwrap();
    fs::write(counter.faults.path().join("scarce"), "").unwrap();
    assert_eq!(counter.write("/heavy").await, 502);
    let void = async || counter.service.voids(0).await.map(|it| it.void.len());
    until("it is void", void, |it| *it == Some(1)).await;
    assert_eq!(counter.write("/add").await, 200);
    caught_up(&mut counter.service, 0).await;
    counter.service.stop().await;

    // Where the votes fall depends on timing, so the survivors get the snapshot that they would have
    // taken directly after the write.
    destroy(&counter.service, &[2, 3]);
    for replica in [0, 1] {
        let directory = counter.service.replica_directory(replica);
        let store = Arc::new(Snapshots::open(directory.join("ledger/snapshots")).unwrap());
        store.give_up();
        let sequence = Sequence(before.settled_sequence + 1);
        let mut writer = store.begin(sequence, before.ordinal + 1).unwrap();
        writer.write(br#"{"count": 1}"#).unwrap();
        writer.finish().unwrap();
    }
    let client = counter.service.following(None);
    let recovered = recover(&counter.service, &["--yes"]);
    client.accept_recovery(digest(&recovered)).await;
    counter.service.start().await;
    assert_eq!(client.call(&Call::get("/", "count"), 2).await.json(), 2);
    let logs = counter.service.console() + &counter.service.logs();
    assert!(!logs.contains("a write that is now void"), "{logs}");
}

/// A count of 1, and no snapshot due for half an interval.
async fn with_pruned_bodies() -> Counter {
    let faults = tempfile::tempdir().unwrap();
    let file = faults.path().join("service.yaml");
    fs::write(&file, MANIFEST).unwrap();
    let app = repository().join("testing/acceptance/apps/brittle.py");
    let [app, file, directory] = [&*app, &*file, faults.path()].map(|it| it.to_str().unwrap());
    let mut machine = Machine::preloaded(faults.path());
    let launch = Launch::command(&["python3", "-S", app, "Memory", "{data}", directory]);
    let launch = launch
        .on(&machine)
        .with_options(&["--no-project", "-f", file]);
    let service = launch.start().await;
    let mut counter = Counter { service, faults };
    let client = counter.service.client();
    client
        .call(&Call::post("/add", &json!(1), "first"), 0)
        .await;
    machine.advance(120);
    for read in 0.. {
        assert!(read < 8 * INTERVAL, "no bodies are pruned");
        client
            .call(&Call::get("/", format!("read-{read}")), 0)
            .await;
        let mut is_due = true;
        for replica in [0, 1] {
            let status = counter.service.status(replica).await.unwrap();
            is_due &=
                status.past.first_bodies > 1 && status.settled_sequence % INTERVAL < INTERVAL / 2;
        }
        if is_due {
            break;
        }
    }
    caught_up(&mut counter.service, 0).await;
    counter.all_connected().await;
    counter
}
