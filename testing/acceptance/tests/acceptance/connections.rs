//! What an app does to a connection after a response harms no other request.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::time::Duration;

use byzantine_harness::comeback::caught_up;
use byzantine_harness::message::Message;
use byzantine_harness::programs::repository;
use byzantine_harness::{Launch, Service};

/// Longer than a sidecar keeps an idle connection.
const IDLE: Duration = Duration::from_secs(1);

#[tokio::test(flavor = "multi_thread")]
async fn a_new_service_serves_a_handmade_server_one_connection_at_a_time() {
    let app = repository().join("testing/acceptance/apps/handmade.py");
    let launch = Launch::command(&["python3", "-S", &app.display().to_string()]);
    let mut service = launch.start().await;
    for target in ["/folded", "/spaced"] {
        assert_eq!(call(&service, "GET", target).values("x-note"), [b"one two"]);
    }
    let zipped = call(&service, "GET", "/zipped");
    let detail = zipped.json()["detail"].to_string();
    assert!(detail.contains("transfer coding `gzip"), "{detail}");

    let targets = ["/excess", "/after", "/after-long", "/excess", "/"];
    for (target, total) in targets.into_iter().zip(["0", "0", "1", "2", "2"]) {
        let response = call(&service, "POST", target);
        assert_eq!(response.body.trim_ascii(), total.as_bytes(), "{target}");
    }
    service.kill_everything();
    service.start().await;
    assert_adds(&service, 2);
    assert_no_difference(&mut service).await;
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_service_asks_to_close_only_behind_a_body_that_could_be_a_request() {
    let app = repository().join("testing/acceptance/apps/journal.py");
    let launch = Launch::command(&["python3", &app.display().to_string()]);
    let mut service = launch.start().await;
    let address = service.gateway_address(0);
    for (body, closes) in [
        (String::new(), false),
        ("x".repeat(128 << 10), false),
        ("x".repeat(1 + (128 << 10)), true),
        ("POST / HTTP/1.1\r\n\r\n".to_owned(), true),
    ] {
        let request = Message::request("POST", "/echo", address);
        let mut request = request.with("Content-Length", body.len().to_string());
        request.body = body.into();
        let headers = request.send(address).json()["headers"].to_string();
        assert_eq!(headers.contains("connection"), closes, "{headers}");
    }
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_connection_is_not_reused_after_an_error_or_a_response_without_a_body() {
    let launch = reusing(&[]);
    let mut service = launch.start().await;
    let spoilers = [("GET", 500), ("HEAD", 200), ("GET", 204), ("GET", 304)];
    for ((method, status), total) in spoilers.into_iter().zip(1..) {
        let response = call(&service, method, &format!("/status/{status}"));
        assert_eq!(response.status(), status);
        assert_adds(&service, total);
    }
    service.kill_everything();
    service.start().await;
    assert_adds(&service, 5);
    assert_no_difference(&mut service).await;
    assert!(!log(&service).contains("failed on a reused connection"));
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replay_that_meets_a_closing_connection_is_repeated_with_new_ones() {
    let launch = reusing(&[]);
    let mut service = launch.start().await;
    for total in 1..=4 {
        assert_eq!(call(&service, "GET", "/status/404").status(), 404);
        tokio::time::sleep(IDLE).await;
        assert_adds(&service, total);
    }
    service.stop().await;
    service.start().await;
    assert_adds(&service, 5);
    assert_no_difference(&mut service).await;
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_with_a_502_that_took_effect_is_not_lost_to_a_closing_connection() {
    let launch = reusing(&[]);
    let mut service = launch.start().await;
    assert_eq!(call(&service, "GET", "/status/404").status(), 404);
    tokio::time::sleep(IDLE).await;
    assert_eq!(call(&service, "POST", "/status/502").status(), 502);
    assert_adds(&service, 2);
    service.stop().await;
    service.start().await;
    assert_adds(&service, 3);
    service.stop().await;
}

/// Release 0.2.0 left such histories: a write that followed a 500 got a 502 and never ran.
#[tokio::test(flavor = "multi_thread")]
async fn a_history_with_many_writes_that_never_reached_the_app_replays() {
    let marker = tempfile::NamedTempFile::new().unwrap();
    let variable = format!("DROP_WHILE={}", marker.path().display());
    let launch = reusing(&[&variable]);
    let mut service = launch.start().await;
    for total in 1..=6 {
        assert_eq!(call(&service, "POST", "/flaky").status(), 502);
        assert_adds(&service, total);
    }
    service.stop().await;
    drop(marker);
    service.start().await;
    assert_adds(&service, 7);
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_that_waits_for_its_connections_passes_busy_restart_points() {
    let project = tempfile::tempdir().unwrap();
    let launch = reusing(&["SAVES=1"]).with_options(&["--state=directory", "--restart-every=10"]);
    let launch = launch.in_project(project.path());
    let mut service = launch.start().await;
    for total in 1..=35 {
        assert_adds(&service, total);
    }
    assert!(!service.console().contains("did not exit"));
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_log_names_the_cause_of_an_unusable_response() {
    let launch = reusing(&[]);
    let mut service = launch.start().await;
    assert_eq!(call(&service, "GET", "/folded").status(), 502);
    caught_up(&mut service, 0).await;
    service.stop().await;
    let log = log(&service);
    let names_cause =
        |line: &str| line.contains("GET /folded") && line.contains("invalid HTTP header");
    assert!(log.lines().any(names_cause), "{log}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_at_another_loopback_address_is_named() {
    let app = "import os, socket, time; port = int(os.environ['PORT']); \
               server = socket.create_server(('127.0.0.2', port)); time.sleep(3600)";
    let mut service = Launch::command(&["python3", "-S", "-c", app])
        .prepare()
        .await;
    service.spawn();
    service.printed("a program listens at 127.0.0.2:").await;
    service.kill_everything();
}

/// A service of the last behavior version that reuses connections.
/// Before adoption: connections are reused.
fn reusing(variables: &[&str]) -> Launch {
    let app = repository().join("testing/acceptance/apps/careless.py");
    let app = app.display().to_string();
    let command = [&["env"], variables, &["python3", "-S", &app]].concat();
    Launch::command(&command).of_version(3)
}

/// The verified response to a request without a body.
fn call(service: &Service, method: &str, target: &str) -> Message {
    let address = service.gateway_address(0);
    let request = Message::request(method, target, address);
    let response = request.send(address);
    let verified = response.verified(&request, &service.policy(), address);
    verified.unwrap_or_else(|error| panic!("{error}: {}", response.to_bytes().escape_ascii()));
    response
}

fn assert_adds(service: &Service, total: u32) {
    let response = call(service, "POST", "/");
    let body = String::from_utf8_lossy(&response.body);
    assert_eq!((response.status(), &*body), (200, &*total.to_string()));
}

async fn assert_no_difference(service: &mut Service) {
    for replica in service.replicas() {
        caught_up(service, replica).await;
        let status = service.status(replica).await.unwrap();
        assert_eq!(status.app.replay_differences, None);
    }
}

fn log(service: &Service) -> String {
    std::fs::read_to_string(service.replica_directory(0).join("sidecar.log")).unwrap()
}
