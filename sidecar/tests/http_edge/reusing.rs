//! `connections: Reuse`, with a server that can be told to break its declaration.

use std::sync::{Arc, Mutex};

use byzantine_base::config::StateKind;
use byzantine_test_support::eventually_async;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

use crate::app::Bench;

/// A whole response that nobody has asked for.
const STRAY: &str = "HTTP/1.1 402 Payment Required\r\ncontent-length: 8\r\n\r\ndeclined";

/// The executor reads so much at once, so what follows stays unread.
const FULL_READ: usize = 8 << 10;

/// Calls that spoil their connection, which shows only once the next is sent.
const LATE_FAULTS: [&str; 5] = [
    "POST /ignores-next",
    "POST /drops-next",
    "POST /garbles-next",
    "POST /leaves-body",
    "POST /leaves-long-body",
];

/// The calls that one process has executed, each with its position on its connection.
type Calls = Arc<Mutex<Vec<(u64, u32)>>>;

struct Server {
    calls: Calls,
    _running: JoinSet<()>,
}

impl Server {
    async fn start(bench: &mut Bench) -> Self {
        bench.name_next_instance();
        let (calls, mut running) = (Calls::default(), JoinSet::new());
        let listener = loop {
            // The task of the last process ends at the next turn of the runtime.
            tokio::task::yield_now().await;
            if let Ok(listener) = TcpListener::bind(bench.address).await {
                break listener;
            }
        };
        let shared = Arc::clone(&calls);
        running.spawn(async move {
            let mut connections = JoinSet::new();
            loop {
                let (stream, _) = listener.accept().await.unwrap();
                connections.spawn(serve(BufReader::new(stream), Arc::clone(&shared)));
            }
        });
        Self {
            calls,
            _running: running,
        }
    }

    fn ordinals(&self) -> Vec<u64> {
        self.calls.lock().unwrap().iter().map(|it| it.0).collect()
    }

    fn positions(&self) -> Vec<u32> {
        self.calls.lock().unwrap().iter().map(|it| it.1).collect()
    }
}

/// The target and the ordinal of the next request.
async fn next_request(stream: &mut BufReader<TcpStream>) -> Option<(String, Option<u64>)> {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        (stream.read_line(&mut head).await.ok()).filter(|it| *it > 0)?;
    }
    let field = |name: &str| {
        head.lines()
            .find_map(|it| it.strip_prefix(name)?.parse().ok())
    };
    let mut body = stream.take(field("content-length: ").unwrap_or(0));
    body.read_to_end(&mut Vec::new()).await.ok()?;
    let target = head.split(' ').nth(1)?.to_owned();
    Some((target, field("byzantine-ordinal: ")))
}

fn response(status: &str, body: &str) -> String {
    let length = body.len();
    format!("HTTP/1.1 {status} X\r\ncontent-length: {length}\r\n\r\n{body}")
}

fn announcing_close(response: &str) -> String {
    response.replacen("\r\n", "\r\nconnection: close\r\n", 1)
}

/// Responds with the number of calls that it has executed. Like a durable app, it recognizes a
/// second attempt at the last one only if that is asked for with `/once`.
async fn serve(mut stream: BufReader<TcpStream>, calls: Calls) -> Option<()> {
    let mut before = String::new();
    for position in 1.. {
        let (target, ordinal) = next_request(&mut stream).await?;
        if before == "/ignores-next" {
            return None;
        }
        if before.starts_with("/leaves-") {
            let length = if before.contains("long") {
                FULL_READ
            } else {
                1
            };
            let refusal = announcing_close(&response("501", &"x".repeat(length)));
            return stream.write_all(refusal.as_bytes()).await.ok();
        }
        let total = {
            let mut calls = calls.lock().unwrap();
            let is_known = target == "/once" && calls.last().map(|it| it.0) == ordinal;
            calls.extend(ordinal.filter(|_| !is_known).map(|it| (it, position)));
            calls.len().to_string()
        };
        let usual = response("200", &total);
        let text = match (&*before, &*target) {
            ("/drops-next", _) => return None,
            ("/garbles-next", _) => format!("surplus{usual}"),
            (_, "/applied") => response("200", &format!("{{\"ordinal\":{total}}}")),
            (_, "/500") => response("500", &total),
            (_, "/204") => response("204", ""),
            (_, "/announces") => announcing_close(&usual),
            (_, "/surplus") => usual + STRAY,
            (_, "/unread") => {
                let padding = "x".repeat(FULL_READ - usual.len() - "\r\nx: ".len());
                usual.replacen("\r\n", &format!("\r\nx: {padding}\r\n"), 1) + STRAY
            }
            _ => usual,
        };
        stream.write_all(text.as_bytes()).await.ok()?;
        if target == "/closes" {
            return None;
        }
        before = target;
    }
    None
}

async fn reusing(kind: StateKind) -> (Bench, Server) {
    let mut bench = Bench::reusing(kind, false);
    let server = Server::start(&mut bench).await;
    (bench, server)
}

fn trimmed(outcomes: &[String]) -> Vec<&str> {
    outcomes.iter().map(|it| it.trim_end()).collect()
}

#[tokio::test]
async fn a_connection_ends_with_its_batch_or_an_unusual_response_also_in_a_replay() {
    let (mut bench, server) = reusing(StateKind::Memory).await;
    bench.run(&["POST /"; 3]).await;
    let unusual = ["POST /500", "POST /204", "POST /announces"];
    let calls: Vec<_> = unusual.iter().flat_map(|it| ["POST /", it]).collect();
    bench.run(&[&calls[..], &["POST /"]].concat()).await;
    let positions = [1, 2, 3, 1, 2, 1, 2, 1, 2, 1];
    assert_eq!(server.positions(), positions);

    drop(server);
    let server = Server::start(&mut bench).await;
    eventually_async("the replay", || server.ordinals().len() == positions.len()).await;
    assert_eq!(server.positions(), positions);
    bench.until(|it| it.healthy && it.detail.is_empty()).await;
}

#[tokio::test]
async fn a_read_that_could_run_beside_others_shares_no_connection_whether_it_does_or_not() {
    for concurrent_reads in [false, true] {
        let mut bench = Bench::reusing(StateKind::Memory, concurrent_reads);
        let server = Server::start(&mut bench).await;
        bench
            .run(&["POST /", "GET /", "GET /", "POST /", "POST /"])
            .await;
        assert_eq!(server.positions(), [1, 1, 1, 1, 2]);
    }
}

#[tokio::test]
async fn a_body_after_head_is_not_the_next_response() {
    let (mut bench, server) = reusing(StateKind::Durable).await;
    let outcomes = bench.run(&["GET /", "HEAD /", "POST /", "POST /"]).await;
    assert_eq!(outcomes, ["200 1", "200 ", "200 3", "200 4"]);
    assert_eq!(server.positions(), [1, 2, 1, 1]);
}

#[tokio::test]
async fn what_arrives_before_the_next_request_ends_the_reuse_and_costs_no_restart() {
    let stray = "no valid response, after request 1.1";
    for (fault, why) in [
        ("POST /surplus", stray),
        ("POST /unread", stray),
        ("POST /closes", "without notice, at request 1.2"),
    ] {
        let (mut bench, server) = reusing(StateKind::Memory).await;
        let outcomes = bench.run(&["POST /", fault, "POST /", "POST /"]).await;
        assert_eq!(trimmed(&outcomes)[2..], ["200 3", "200 4"], "{fault}");
        assert_eq!(server.positions(), [1, 2, 1, 1], "{fault}");
        bench
            .until(|it| it.healthy && it.detail.contains(why))
            .await;
    }
}

#[tokio::test]
async fn stray_bytes_behind_the_last_call_of_a_batch_end_the_reuse_too() {
    let (mut bench, server) = reusing(StateKind::Memory).await;
    bench.run(&["POST /unread"]).await;
    assert_eq!(bench.run(&["POST /", "POST /"]).await, ["200 2", "200 3"]);
    assert_eq!(server.positions(), [1, 1, 1]);
}

#[tokio::test]
async fn a_call_that_fails_on_a_reused_connection_runs_once_in_a_rebuilt_app() {
    for fault in LATE_FAULTS {
        let (mut bench, server) = reusing(StateKind::Memory).await;
        let batch = bench.batch(&["POST /", fault, "POST /", "POST /"]);
        bench.send(batch).await;
        bench.until(|it| it.diverged.is_some()).await;
        assert!(server.ordinals().len() <= 3, "{fault}");
        drop(server);
        let server = Server::start(&mut bench).await;
        assert_eq!(bench.outcomes().await, ["200 1", "200 2", "200 3", "200 4"]);
        assert_eq!(server.ordinals(), [1, 2, 3, 4], "{fault}");
        assert_eq!(server.positions(), [1, 2, 1, 1], "{fault}");

        bench.stop_executor().await;
        drop(server);
        let server = Server::start(&mut bench).await;
        bench.restart_executor();
        assert_eq!(bench.run(&["POST /", "POST /"]).await, ["200 5", "200 6"]);
        assert_eq!(server.positions(), [1, 2, 1, 1, 1, 1], "{fault}");
        let has_cause = |detail: &str| detail.contains("gets a new connection");
        bench.until(|it| it.healthy && has_cause(&it.detail)).await;
    }
}

#[tokio::test]
async fn a_durable_app_gets_such_a_call_again_without_a_restart() {
    for fault in LATE_FAULTS {
        let (mut bench, server) = reusing(StateKind::Durable).await;
        let outcomes = bench.run(&[fault, "POST /once", "POST /"]).await;
        assert_eq!(outcomes, ["200 1", "200 2", "200 3"], "{fault}");
        assert_eq!(server.ordinals(), [1, 2, 3], "{fault}");
    }
}

#[tokio::test]
async fn a_stateless_app_does_not_get_such_a_write_again() {
    let (mut bench, server) = reusing(StateKind::None).await;
    let outcomes = bench.run(&["POST /drops-next", "POST /", "POST /"]).await;
    assert_eq!(outcomes, ["200 1", "lost", "200 3"]);
    assert_eq!(server.ordinals(), [1, 2, 3]);
}
