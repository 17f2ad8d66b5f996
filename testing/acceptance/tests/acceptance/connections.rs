//! What an app does to a connection after a response harms no other request.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use byzantine_harness::comeback::caught_up;
use byzantine_harness::message::Message;
use byzantine_harness::programs::repository;
use byzantine_harness::{Launch, Service};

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
