//! What ordinary apps do works behind a gateway, and one request harms no other.

use std::fs;
use std::time::Duration;

use byzantine_harness::message::Message;
use byzantine_scripted::{Launch, Process, Service, run};
use serde_json::{Value, json};
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;
use tokio::time::sleep;

use crate::connections::wire::{call, read_head, request, send, starts};

const EVENTS: &str = "Content-Type: text/event-stream; charset=utf-8\r\n";

/// An HTTP/1.0 server with one thread, and a route for each thing that a gateway can get wrong.
async fn quirks(process: Process) -> u8 {
    let (listener, mut requests, mut writes) = (process.listen().await, 0, 0);
    loop {
        let (mut stream, _) = listener.accept().await.unwrap();
        let Some(request) = read_head(&mut stream).await else {
            continue;
        };
        requests += 1;
        writes += u32::from(request.word(0) == "POST");
        let (status, fields, body) = match request.word(1) {
            "/throw" => continue,
            "/die" => return 1,
            "/exit" => {
                // Closes the connection long before the process ends.
                drop(stream);
                sleep(Duration::from_millis(500)).await;
                return 1;
            }
            "/stream" => {
                ping(stream).await;
                continue;
            }
            "/events" => (200, EVENTS, "data: all\n\n".to_owned()),
            "/replica" => (200, "", process.replica.to_string()),
            "/debug-page" => (500, "", process.replica.to_string()),
            _ => {
                let client = request.values("x-forwarded-for").pop();
                let client = client.map(String::from_utf8_lossy);
                let seen = json!({"requests": requests, "writes": writes, "client": client});
                (200, "", seen.to_string())
            }
        };
        let length = body.len();
        let reply = format!("HTTP/1.0 {status} \r\n{fields}Content-Length: {length}\r\n\r\n{body}");
        // The sidecar may have left.
        drop(stream.write_all(reply.as_bytes()).await);
    }
}

/// Sends events until the connection fails.
async fn ping(mut stream: TcpStream) {
    let mut text = format!("HTTP/1.0 200 \r\n{EVENTS}\r\n: ping\n\n");
    while stream.write_all(text.as_bytes()).await.is_ok() {
        ": ping\n\n".clone_into(&mut text);
        sleep(Duration::from_millis(50)).await;
    }
}

fn launch() -> Launch {
    Launch::new("Memory", quirks)
}

/// What the app says that it has received.
fn report(response: &Message) -> Value {
    assert_eq!(response.status(), 200, "{}", response.json());
    response.json()
}

async fn seen(service: &Service, method: &str) -> Value {
    report(&call(service, method, "/").await)
}

async fn assert_problem(service: &Service, request: (&str, &str), status: u16, cause: &str) {
    let response = call(service, request.0, request.1).await;
    let problem = response.json();
    assert_eq!(response.status(), status, "{request:?}: {problem}");
    let kind = format!("https://byzantine.dev/problems/{cause}");
    assert_eq!(problem["type"], kind, "{problem}");
    let blamed = problem.to_string().contains("not deterministic");
    assert_eq!(blamed, cause == "replicas-differ", "{problem}");
}

#[test]
fn a_public_ledger_has_no_clients_address() {
    run(async {
        let launch = launch().with(json!({"http": {"publicLedger": true}}));
        let mut service = launch.with_replicas(1).prepare();
        // Only a service with this secret may publish its ledger.
        fs::write(service.data().join("secret"), "0".repeat(64)).unwrap();
        service.start().await;
        let remote = request(&service, "GET", "/").with("X-Forwarded-For", "203.0.113.9");
        let seen = report(&send(&service, &remote).await);
        assert_eq!(seen["client"], "192.88.99.1");
    });
}

#[test]
fn a_failing_request_costs_its_own_client_only() {
    run(async {
        let mut service = launch().start().await;
        let before = starts(&service);
        for (method, target, status, cause) in [
            ("GET", "/throw", 502, "no-response"),
            ("POST", "/throw", 502, "no-response"),
            ("GET", "/stream", 405, "event-stream"),
            ("GET", "/debug-page", 502, "application-error"),
            ("GET", "/replica", 502, "replicas-differ"),
        ] {
            assert_problem(&service, (method, target), status, cause).await;
        }
        let events = call(&service, "GET", "/events").await;
        assert_eq!(events.status(), 200);
        assert_eq!(events.body, b"data: all\n\n");
        let state = seen(&service, "GET").await;
        assert_eq!([&state["requests"], &state["writes"]], [7, 1]);
        assert_eq!(starts(&service), before, "no app was restarted");

        // The replay meets the same failures.
        service.stop().await;
        service.start().await;
        assert_eq!(seen(&service, "GET").await["requests"], 8);
        let status = service.status(0).await.unwrap();
        assert_eq!(status.app.replay_differences, None);
    });
}

#[test]
fn a_request_that_ends_the_app_is_left_out_and_the_next_one_is_not() {
    run(async {
        for target in ["/die", "/exit"] {
            let service = launch().start().await;
            assert_problem(&service, ("POST", target), 502, "no-response").await;
            assert_eq!(seen(&service, "POST").await["writes"], 1, "after {target}");
        }
    });
}

#[test]
fn an_endless_stream_on_post_is_closed_after_the_timeout() {
    run(async {
        let settings = json!({"app": {"timeout": "2s"}});
        let mut service = launch().with(settings).start().await;
        assert_problem(&service, ("POST", "/stream"), 502, "no-response").await;
        assert_eq!(seen(&service, "POST").await["writes"], 2);
        service.stop().await;
        service.start().await;
        assert_eq!(seen(&service, "POST").await["writes"], 3);
    });
}
