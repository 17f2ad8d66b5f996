//! An app that responds before it has read the body costs at most that request.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::fs;
use std::path::Path;

use byzantine_harness::comeback::caught_up;
use byzantine_harness::message::Message;
use byzantine_harness::programs::{byz, repository};
use byzantine_harness::service::Part;
use byzantine_harness::{Launch, Service};

fn command(cuts: &Path) -> [String; 3] {
    let app = repository().join("testing/acceptance/apps/unread.py");
    ["python3".as_ref(), &*app, cuts].map(|it| it.display().to_string())
}

fn launch(cuts: &Path) -> Launch {
    Launch::command(&command(cuts).each_ref().map(String::as_str)).sharing(cuts)
}

fn call(service: &Service, method: &str, target: &str, length: usize) -> Message {
    let address = service.gateway_address(0);
    let request = Message::request(method, target, address);
    let mut request = request.with("Content-Length", length.to_string());
    request.body = vec![b'x'; length];
    request.send(address)
}

/// The count of all requests, with this one.
fn count(service: &Service, length: usize) -> usize {
    let response = call(service, "POST", "/", length);
    let body = String::from_utf8_lossy(&response.body);
    assert_eq!(response.status(), 200, "{body}");
    body.trim().parse().unwrap()
}

fn apps(service: &Service) -> Vec<String> {
    let pid = |it| service.pid(it, Part::App).unwrap().to_string();
    service.replicas().map(pid).collect()
}

async fn assert_no_blame(service: &mut Service) {
    for replica in service.replicas() {
        caught_up(service, replica).await;
        let status = service.status(replica).await.unwrap();
        assert_eq!(status.app.replay_differences, None);
    }
    let told = byz(["status", "--data", service.data().to_str().unwrap()]).output;
    assert!(
        !told.is_empty() && !told.contains("wrong response"),
        "{told}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_handler_gets_the_whole_body_after_its_response_and_an_audit_keeps_a_cut_write() {
    const LONG: usize = 12 << 20;
    let cuts = tempfile::tempdir().unwrap();
    let launch = launch(cuts.path()).with_options(&["--faults", "0"]);
    let mut service = launch.prepare().await;
    service.expect_replicas(1);
    service.start().await;
    fs::write(cuts.path().join("one"), "").unwrap();
    assert_eq!(call(&service, "POST", "/", 10).status(), 502);
    assert_eq!(call(&service, "POST", "/later", LONG).status(), 200);
    assert_eq!(count(&service, 0), LONG + 3);
    service.stop().await;

    fs::write(cuts.path().join("one"), "").unwrap();
    let (data, command) = (service.data(), command(cuts.path()));
    let audit = [
        "audit",
        "--replay",
        "--data",
        data.to_str().unwrap(),
        "--no-project",
        "--",
    ];
    let ran = byz(audit.into_iter().chain(command.iter().map(String::as_str)));
    assert_eq!(ran.code, Some(0), "{ran:#?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn downloads_with_a_body_from_pythons_file_server_harm_no_other_client() {
    const FILE: usize = 1 << 20;
    let project = tempfile::tempdir().unwrap();
    fs::write(project.path().join("file"), vec![b'f'; FILE]).unwrap();
    let command = ["python3", "-m", "http.server", "--bind=127.0.0.1", "{port}"];
    let mut service = Launch::command(&command)
        .in_project(project.path())
        .start()
        .await;
    let started = apps(&service);
    for length in [10, 20_000, 200_000].repeat(4) {
        let response = call(&service, "GET", "/file", length);
        let got = (response.status(), response.body.len());
        assert!(matches!(got, (200, FILE) | (502, _)), "{got:?}");
        assert_eq!(call(&service, "HEAD", "/file", 0).status(), 200);
    }
    assert_no_blame(&mut service).await;
    assert_eq!(apps(&service), started);
    service.stop().await;
}
