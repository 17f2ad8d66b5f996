//! What readers and the main process leave each other in their databases.

use byzantine_harness::programs::repository;
use byzantine_harness::{Call, Launch, Service};
use serde_json::json;

use super::{READERS, assert_no_difference, metric, new_key, page, read, readers};

fn command(journal_mode: &str) -> Launch {
    let project = repository().join("testing/acceptance/apps/projects/accounts");
    let command = ["python3", "-S", "app.py", journal_mode, "{data}"];
    Launch::command(&command).in_project(&project)
}

fn launch(journal_mode: &str) -> Launch {
    let launch = command(journal_mode).with_options(&["--state", "directory"]);
    launch.with_options(&READERS)
}

fn post(path: &str) -> Call {
    Call::post(path, &json!(0), new_key())
}

/// Each database is new, and each read leaves a lock behind.
async fn no_read_is_stale_and_no_write_fails(journal_mode: &str) {
    let mut service = launch(journal_mode).start().await;
    let client = service.client();
    for place in ["project", "data", "home"] {
        for (name, query) in [("first", ""), ("second", ""), ("third", "?flock")] {
            let path = format!("/{place}/{name}");
            for notes in 1..=2 {
                assert_eq!(page(&client, post(&path)).await, notes, "{path}");
                let shown = page(&client, read(&format!("{path}{query}"))).await;
                assert_eq!(shown, notes, "{path}");
            }
        }
    }
    assert_no_difference(&mut service).await;
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_read_is_stale_and_no_write_fails_in_wal_mode() {
    no_read_is_stale_and_no_write_fails("WAL").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_read_is_stale_and_no_write_fails_with_a_rollback_journal() {
    no_read_is_stale_and_no_write_fails("DELETE").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reader_with_an_idle_connection_in_wal_mode_is_kept() {
    let mut service = launch("WAL").start().await;
    let (client, first) = (service.client(), readers(&service, 0).await);
    for notes in 1..=3 {
        for path in ["/project/a", "/data/a", "/home/a"] {
            assert_eq!(page(&client, post(path)).await, notes);
            assert_eq!(page(&client, read(&format!("{path}?only"))).await, notes);
        }
    }
    assert_eq!(readers(&service, 0).await, first);
    assert!(metric(&service, 0, "byzantine_reader_starts_total").await < 3.0);
    service.stop().await;
}

async fn reads_go_on_after(mut service: Service, fatal: &str) {
    let client = service.client();
    assert_eq!(page(&client, post("/data/a")).await, 1);
    assert_eq!(client.call(&post(fatal), 0).await.status(), 502);
    assert_eq!(page(&client, read("/data/a?only")).await, 1);
    service.kill_everything();
    service.start().await;
    assert_eq!(page(&client, read("/data/a?only")).await, 1);
    assert_eq!(page(&client, post("/data/a")).await, 2);
    assert_no_difference(&mut service).await;
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn reads_go_on_after_a_worker_has_died_within_a_transaction_on_all_replicas() {
    reads_go_on_after(launch("DELETE").start().await, "/data/a?die").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_with_a_response_is_not_undone_if_only_two_apps_leave_a_journal() {
    let mut service = launch("DELETE").start().await;
    let client = service.client();
    assert_eq!(page(&client, post("/data/a")).await, 1);
    assert_eq!(client.call(&post("/data/a?proxy"), 0).await.status(), 504);
    assert_eq!(page(&client, post("/data/a")).await, 3);
    assert_eq!(page(&client, read("/data/a?only")).await, 3);
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn reads_go_on_after_such_a_worker_has_exceeded_the_timeout() {
    let (files, state) = (
        tempfile::tempdir().unwrap(),
        json!({"type": "Directory", "crashSafe": true}),
    );
    let app = json!({"image": "unused", "state": state, "timeout": "2s", "readers": 2});
    let manifest = super::manifest(files.path(), &json!({"app": app}));
    let launch = command("DELETE").with_options(&["-f", &manifest]);
    reads_go_on_after(launch.start().await, "/data/a?late").await;
}
