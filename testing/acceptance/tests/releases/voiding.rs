//! Voiding in a service that a release without it has created.

use std::fs;
use std::time::Duration;

use byzantine_harness::eventually::until;
use byzantine_harness::programs::repository;
use byzantine_harness::{Call, Launch};
use serde_json::json;

use crate::rolling::Upgrade;

/// Several periods of a voter.
const TIME_TO_VOTE: Duration = Duration::from_secs(5);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_write_that_the_release_left_out_is_voided_after_the_last_upgrade() {
    let faults = tempfile::tempdir().unwrap();
    let app = repository().join("testing/acceptance/apps/brittle.py");
    let [app, directory] = [&*app, faults.path()].map(|it| it.to_str().unwrap());
    let command = ["python3", "-S", app, "Memory", ".", directory];
    let launch = Launch::command(&command);
    let mut upgrade = Upgrade::start(launch, command.map(str::to_owned).into()).await;
    let client = upgrade.service.client();
    let write = Call::post("/add", &json!(1), "kept");
    assert_eq!(client.call(&write, 0).await.status(), 200);

    // Nothing restarts the app of a pod, so this does, until the release skips the write.
    let scarce = faults.path().join("scarce");
    fs::write(&scarce, "").unwrap();
    let write = Call::post("/heavy", &json!(1), "fatal");
    let (response, ()) = tokio::join!(client.call(&write, 0), upgrade.restart_apps_until_skipped());
    assert_eq!(response.status(), 502);
    fs::remove_file(scarce).unwrap();

    for replica in [3, 2, 1] {
        upgrade.restart(replica).await;
    }
    tokio::time::sleep(TIME_TO_VOTE).await;
    let status = upgrade.service.voids(3).await.unwrap();
    assert_eq!((status.outdated_members, status.void.len()), (vec![0], 0));

    upgrade.restart(0).await;
    for replica in upgrade.service.replicas() {
        let void = async || upgrade.service.voids(replica).await.map(|it| it.void.len());
        until("it is void", void, |it| *it == Some(1)).await;
    }
    assert_eq!(client.call(&Call::get("/", "count"), 0).await.json(), 1);
    upgrade.finish("/").await;
}
