//! What an app does to a connection after a response harms no other request.

pub(crate) mod wire;

use std::cell::Cell;
use std::fs;
use std::time::Duration;

use byzantine_scripted::{Launch, Process, Reply, Request, Service, run};
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use serde_json::json;
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;
use tokio::time::sleep;
use wire::{assert_no_difference, call, caught_up, read_head, request, send, starts, with_body};

/// Longer than a sidecar keeps an idle connection.
const IDLE: Duration = Duration::from_secs(1);

const STRAY: &str = "HTTP/1.1 402 Payment Required\r\nContent-Length: 8\r\n\r\ndeclined";

/// A counter whose server spoils its connections without notice, as real servers do.
///
/// POST adds one, and every response has the total. The path `/status/N` chooses the status. After a
/// response other than a 200 with a body, the next request on that connection is not executed. The
/// server does not exit while a connection is open. During the fault `flaky`, `/flaky` drops its
/// connection without any effect.
async fn careless(process: Process) -> u8 {
    let file = process.directory.join("total");
    let total = Cell::new(fs::read_to_string(&file).map_or(0, |text| text.parse().unwrap()));
    let (listener, mut connections) = (process.listen().await, FuturesUnordered::new());
    loop {
        tokio::select! {
            () = process.terminated() => break,
            Some(_) = connections.next() => {}
            Ok((stream, _)) = listener.accept() => connections.push(converse(&process, &total, stream)),
        }
    }
    drop(listener);
    connections.count().await;
    fs::write(file, total.get().to_string()).unwrap();
    0
}

async fn converse(process: &Process, total: &Cell<u32>, mut stream: TcpStream) -> Option<()> {
    // What the next request gets in place of its response.
    let mut spoiled = None::<&str>;
    loop {
        let request = read_head(&mut stream).await?;
        let (method, path) = (request.word(0), request.word(1));
        if spoiled.is_some() || (path == "/flaky" && process.has("flaky")) {
            let bytes = spoiled.unwrap_or_default().as_bytes();
            return stream.write_all(bytes).await.ok();
        }
        total.update(|total| total + u32::from(method == "POST"));
        let status = path.strip_prefix("/status/").unwrap_or("200");
        let body = total.get().to_string();
        let note = match path {
            "/folded" => "X-Note: one\r\n two\r\n",
            _ => "",
        };
        let length = body.len();
        let mut response = format!("HTTP/1.1 {status} \r\nContent-Length: {length}\r\n{note}\r\n");
        if method == "HEAD" || matches!(status, "204" | "304") {
            spoiled = Some(STRAY);
        } else {
            response += &body;
            spoiled = (status != "200").then_some("");
        }
        stream.write_all(response.as_bytes()).await.ok()?;
        if request.values("connection") == [b"close"] {
            return None;
        }
    }
}

/// A service of the last behavior version that reuses connections.
/// Before adoption: connections are reused.
fn reusing(kind: &str) -> Launch {
    Launch::new(kind, careless).of_version(3)
}

async fn assert_adds(service: &Service, total: u32) {
    let response = call(service, "POST", "/").await;
    let body = String::from_utf8_lossy(&response.body);
    assert_eq!((response.status(), &*body), (200, &*total.to_string()));
}

#[test]
fn a_new_service_asks_to_close_only_behind_a_body_that_could_be_a_request() {
    run(async {
        let echo = async |process: Process| {
            let headers = async |request: Request| Reply::json(200, &request.headers);
            process.serve_at_most(usize::MAX, headers).await.code()
        };
        let service = Launch::new("Memory", echo).start().await;
        for (body, closes) in [
            (String::new(), false),
            ("x".repeat(128 << 10), false),
            ("x".repeat(1 + (128 << 10)), true),
            ("POST / HTTP/1.1\r\n\r\n".to_owned(), true),
        ] {
            let sent = with_body(request(&service, "POST", "/echo"), body.into());
            let response = send(&service, &sent).await;
            let headers = response.json().to_string();
            assert_eq!(response.status(), 200, "{headers}");
            assert_eq!(headers.contains("connection"), closes, "{headers}");
        }
    });
}

#[test]
fn a_connection_is_not_reused_after_an_error_or_a_response_without_a_body() {
    run(async {
        let mut service = reusing("Memory").start().await;
        let spoilers = [("GET", 500), ("HEAD", 200), ("GET", 204), ("GET", 304)];
        for ((method, status), total) in spoilers.into_iter().zip(1..) {
            let response = call(&service, method, &format!("/status/{status}")).await;
            assert_eq!(response.status(), status);
            assert_adds(&service, total).await;
        }
        service.kill_everything().await;
        service.start().await;
        assert_adds(&service, 5).await;
        assert_no_difference(&service).await;
        assert!(!service.log_of(0).contains("failed on a reused connection"));
    });
}

#[test]
fn a_replay_that_meets_a_closing_connection_is_repeated_with_new_ones() {
    run(async {
        let mut service = reusing("Memory").start().await;
        for total in 1..=4 {
            assert_eq!(call(&service, "GET", "/status/404").await.status(), 404);
            sleep(IDLE).await;
            assert_adds(&service, total).await;
        }
        service.stop().await;
        service.start().await;
        assert_adds(&service, 5).await;
        assert_no_difference(&service).await;
    });
}

#[test]
fn a_write_with_a_502_that_took_effect_is_not_lost_to_a_closing_connection() {
    run(async {
        let mut service = reusing("Memory").start().await;
        assert_eq!(call(&service, "GET", "/status/404").await.status(), 404);
        sleep(IDLE).await;
        assert_eq!(call(&service, "POST", "/status/502").await.status(), 502);
        assert_adds(&service, 2).await;
        service.stop().await;
        service.start().await;
        assert_adds(&service, 3).await;
    });
}

/// Release 0.2.0 left such histories: a write that followed a 500 got a 502 and never ran.
#[test]
fn a_history_with_many_writes_that_never_reached_the_app_replays() {
    run(async {
        let mut service = reusing("Memory").start().await;
        service.faults.add("flaky");
        for total in 1..=6 {
            assert_eq!(call(&service, "POST", "/flaky").await.status(), 502);
            assert_adds(&service, total).await;
        }
        service.stop().await;
        service.faults.clear("flaky");
        service.start().await;
        assert_adds(&service, 7).await;
    });
}

#[test]
fn an_app_that_waits_for_its_connections_passes_busy_restart_points() {
    run(async {
        let settings = json!({"directory": {"restartEvery": 10}});
        let service = reusing("Directory").with(settings).start().await;
        for total in 1..=25 {
            assert_adds(&service, total).await;
        }
        assert!(starts(&service).iter().all(|starts| *starts >= 3));
        assert!(!service.console().contains("did not exit"));
    });
}

#[test]
fn the_log_names_the_cause_of_an_unusable_response() {
    run(async {
        let service = reusing("Memory").start().await;
        assert_eq!(call(&service, "GET", "/folded").await.status(), 502);
        caught_up(&service).await;
        let log = service.log_of(0);
        let names_cause =
            |line: &str| line.contains("GET /folded") && line.contains("invalid HTTP header");
        assert!(log.lines().any(names_cause), "{log}");
    });
}
