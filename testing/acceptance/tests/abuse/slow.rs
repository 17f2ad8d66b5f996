//! A request that takes longer than `app.timeout`.

use std::sync::Arc;
use std::time::Duration;

use byzantine_harness::eventually::eventually;
use byzantine_harness::programs::program;
use byzantine_harness::service::{Part, Service};
use byzantine_harness::{Call, Launch};
use serde_json::json;

/// How long the others go on while one is slow, and after it.
const MEANWHILE: Duration = Duration::from_secs(8);

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_request_costs_others_no_answer_and_the_app_no_restart() {
    let mut service = start_with("app: {image: local, healthPath: /, timeout: 1s}").await;
    let client = service.client();
    let slow = Call::post("/slow", &json!(3), "slow");
    let slow = {
        let client = Arc::clone(&client);
        tokio::spawn(async move { client.call(&slow, 0).await })
    };
    let started = std::time::Instant::now();
    for number in 0.. {
        let call = Call::post("/x", &json!(number), format!("other-{number}"));
        let answer = client.call(&call, number).await;
        assert_eq!(answer.status(), 200, "{:?}", answer.verified);
        if started.elapsed() > MEANWHILE {
            break;
        }
    }
    let slow = slow.await.expect("it is answered");
    assert_eq!(slow.status(), 502, "nobody knew the answer in time");
    // Whoever is rebuilt runs it again, and waits as long.
    service.kill(3, Part::App);
    eventually("the app of replica 3 is rebuilt", async || {
        let status = service.status(3).await?;
        (status.past.replayed_calls > 1 && status.app.healthy).then_some(())
    })
    .await;
    let console = service.console();
    assert!(!console.contains("; restarting it: "), "{console}");
    service.stop().await;
}

/// Starts the target with that below `spec` of its manifest.
pub(crate) async fn start_with(spec: &str) -> Service {
    let home = tempfile::tempdir().expect("a temporary directory can be made");
    let manifest = home.path().join("service.yaml");
    let text = format!(
        "apiVersion: byzantine.dev/v1alpha1\nkind: ByzantineService\nmetadata:\n  name: target\n\
         spec:\n  {spec}\n"
    );
    std::fs::write(&manifest, text).expect("a temporary file can be written");
    let launch = Launch::command(&[&program("target").display().to_string()]);
    let launch = launch.with_options(&["-f", &manifest.display().to_string()]);
    launch.start().await
}
