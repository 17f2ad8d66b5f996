//! Which request is blamed when the main process ends between two calls.

use std::fs;
use std::time::Duration;

use byzantine_harness::Call;
use byzantine_harness::eventually::{until, within};
use byzantine_harness::service::Part;
use serde_json::json;

use super::{Lookup, VICTIM, assert_no_difference, new_key, page, write, write_and_read};

/// The search must pause just before that write, where a replay passes over a reader's call.
#[tokio::test(flavor = "multi_thread")]
async fn a_write_that_follows_a_read_and_ends_the_app_after_a_varying_delay_is_named() {
    let app = Lookup::new();
    let service = app.start(&[]).await;
    let client = service.client();
    write_and_read(&client, 0..2).await;
    page(&client, Call::post("/explode", &json!(0), new_key())).await;
    let stopped = async || {
        let log = fs::read_to_string(service.replica_directory(0).join("sidecar.log")).ok()?;
        let mut lines = log.lines();
        let named = lines.find(|line| line.contains("POST /explode (request"));
        named.map(str::to_owned)
    };
    let detail = within(Duration::from_mins(10), "the replay stops", stopped).await;
    assert!(detail.contains("after its response"), "{detail}");
    // The app is crash-safe, and its files have the write.
    service.printed("continues from kept files").await;
    page(&client, write()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_call_whose_connection_is_refused_is_not_given_up() {
    let app = Lookup::new();
    let launch = app.launch(&["--health-path", "/health"]);
    let mut service = launch.start().await;
    let deaf = app.0.path().join(format!("deaf-{VICTIM}"));
    fs::write(&deaf, "").unwrap();
    // Only a start has a health check.
    service.kill(VICTIM, Part::App);
    let log = service.replica_directory(VICTIM).join("sidecar.log");
    let count = |text: &str| fs::read_to_string(&log).unwrap().matches(text).count();
    let size = async || fs::metadata(&deaf).unwrap().len();
    until("it is deaf", size, |it| *it > 0).await;
    page(&service.following(Some(VICTIM)), write()).await;
    let failures = async || (count("a call to the app failed"), count("will skip it"));
    let (_, skips) = until("it is refused", failures, |it| it.0 > 2 || it.1 > 0).await;
    assert_eq!(skips, 0);
    fs::write(deaf.with_extension("cured"), "").unwrap();
    assert_no_difference(&mut service).await;
    service.stop().await;
}
