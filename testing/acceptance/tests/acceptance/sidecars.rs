//! What a sidecar refuses: data that it must not touch, and orders on its administration port.

use std::time::Duration;

use byzantine_harness::Launch;
use byzantine_harness::exchange::Http;
use byzantine_harness::programs::{byz, program};
use http_body_util::Full;

/// For a page of the administration.
const PAGE_TIMEOUT: Duration = Duration::from_secs(10);

#[tokio::test(flavor = "multi_thread")]
async fn data_that_are_in_use_or_of_another_version_are_refused() {
    let mut service = Launch::wallet().start().await;
    let config = service.data().join("replica-0/sidecar.json");
    let mut second = std::process::Command::new(program("byzantine-sidecar"));
    let output = second
        .arg("--config")
        .arg(config)
        .output()
        .expect("a sidecar starts");
    let told = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(!output.status.success(), "{told}");
    assert!(
        told.contains("another process uses the data directory"),
        "{told}"
    );
    service.stop().await;
    let format = service.data().join("replica-0/ledger/FORMAT");
    std::fs::remove_file(format).expect("data name their format; the first version's did not");
    let data = service.data().display().to_string();
    let run = byz(["run", "--data", &data, "--", "wallet"]);
    for part in ["written by another version", "--fresh"] {
        assert!(run.errors.contains(part), "{run:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_administration_port_tells_and_changes_nothing() {
    let mut service = Launch::wallet().start().await;
    let port = service.administration(0);
    let asked = async |method: &str, path: &str| {
        let request = http::Request::builder()
            .method(method)
            .uri(format!("{port}{path}"));
        let request = request.body(Full::default()).expect("the request is valid");
        let page = Http::default()
            .send(request, PAGE_TIMEOUT)
            .await
            .expect("the port answers");
        (page.status, page.text())
    };
    let (status, metrics) = asked("GET", "/metrics").await;
    assert!(
        status == 200 && metrics.contains("\nbyzantine_quorum 3\n"),
        "{metrics}"
    );
    assert_eq!(asked("GET", "/livez").await.0, 200);
    assert_eq!(asked("GET", "/livez/app").await.0, 200);
    assert_eq!(
        asked("GET", "/wait-for-drain").await,
        (200, "drained\n".to_owned())
    );
    assert_eq!(asked("GET", "/secrets").await.0, 404);
    assert_eq!(asked("POST", "/status").await.0, 405);
    service.stop().await;
}
