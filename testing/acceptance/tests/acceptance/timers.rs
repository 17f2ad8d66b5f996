//! A file that each replica's timer saves during another request does not prevent a snapshot.

use byzantine_harness::eventually::until;
use byzantine_harness::programs::{byz, repository};
use byzantine_harness::{Call, Launch};
use serde_json::json;

#[tokio::test(flavor = "multi_thread")]
async fn the_snapshot_of_a_file_that_a_timer_saves_is_certified() {
    let [project, saved] = [(); 2].map(|()| tempfile::tempdir().expect("a directory"));
    let app = repository().join("testing/acceptance/apps/saver.py");
    std::fs::copy(app, project.path().join("saver.py")).expect("a copy");
    let marks = saved.path().display().to_string();
    let launch = Launch::command(&["python3", "-S", "saver.py", &marks]).sharing(saved.path());
    let launch = launch.with_options(&["--state", "directory"]);
    let mut service = launch.in_project(project.path()).start().await;
    let client = service.client();
    client.call(&Call::post("/", &json!({}), "write"), 0).await;
    for replica in service.replicas() {
        client.call(&Call::get("/", replica.to_string()), 0).await;
        let mark = saved.path().join(replica.to_string());
        until("the timer", async || mark.exists(), |it| *it).await;
    }
    let data = service.data().display().to_string();
    let ran = byz(["snapshot", "--data", &data]);
    assert_eq!(ran.code, Some(0), "{ran:?}");
    // Each app continues with the snapshot's time, which a replay finds too.
    let time = client
        .call(&Call::post("/time", &json!({}), "time"), 0)
        .await;
    assert_eq!(time.status(), 200);
    let status = byz(["status", "--data", &data]).output;
    assert!(!status.contains("another response"), "{status}");
    service.kill_everything();
    service.start().await;
    let read = service.client().call(&Call::get("/", "after"), 0).await;
    assert_eq!(read.verified.body, b"1");
    service.stop().await;
}
