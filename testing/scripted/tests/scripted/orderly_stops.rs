//! No event stream holds up the stop of a `Directory` app, and the stop is recorded.

use std::cell::Cell;
use std::fs;
use std::time::Duration;

use byzantine_harness::Call;
use byzantine_harness::eventually::{DEADLINE, eventually, until};
use byzantine_scripted::{Launch, Process, Service, run};
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::restart_points::take_snapshot;

const LAST_CHUNK: &str = "0\r\n\r\n";

/// Serves a silent event stream at `/events`, and the number of open streams at `/open`. After
/// SIGTERM it exits only when all streams are closed.
async fn streaming(process: Process) -> u8 {
    let (listener, streams) = (process.listen().await, Cell::new(0));
    let mut connections = FuturesUnordered::new();
    loop {
        tokio::select! {
            Ok((stream, _)) = listener.accept() => connections.push(respond(stream, &streams)),
            Some(_) = connections.next() => {}
            () = process.terminated(), if streams.get() == 0 => return 0,
        }
    }
}

async fn respond(mut stream: TcpStream, streams: &Cell<u8>) -> Option<()> {
    let head = read_through(&mut stream, "\r\n\r\n").await?;
    if head.starts_with("POST") {
        stream.read_u8().await.ok()?;
    }
    if !head.starts_with("GET /events") {
        let count = streams.get();
        let response = format!("HTTP/1.1 200 OK\r\ncontent-length: 1\r\n\r\n{count}");
        return stream.write_all(response.as_bytes()).await.ok();
    }
    let response = b"HTTP/1.1 200 OK\r\ncontent-type: text/event-stream\r\n\r\ndata: first\n\n";
    stream.write_all(response).await.ok()?;
    streams.update(|count| count + 1);
    let closed = stream.read_u8().await;
    streams.update(|count| count - 1);
    closed.ok().map(drop)
}

/// `None` if the stream ends before `end`.
async fn read_through(stream: &mut TcpStream, end: &str) -> Option<String> {
    let mut seen = String::new();
    while !seen.ends_with(end) {
        seen.push(stream.read_u8().await.ok()?.into());
    }
    Some(seen)
}

async fn request(service: &Service, path: &str) -> TcpStream {
    let address = service.gateway_address(0);
    let mut stream = TcpStream::connect(address).await.unwrap();
    let head = format!("GET {path} HTTP/1.1\r\nhost: {address}\r\nconnection: close\r\n\r\n");
    stream.write_all(head.as_bytes()).await.unwrap();
    stream
}

/// Returns after the first event.
async fn open_stream(service: &Service) -> TcpStream {
    let open = async || {
        let mut stream = request(service, "/events").await;
        let first = timeout(DEADLINE, read_through(&mut stream, "first\n\n\r\n")).await;
        first.unwrap().map(|_| stream)
    };
    eventually("a stream opens", open).await
}

async fn rest(stream: &mut TcpStream) -> String {
    let mut bytes = Vec::new();
    // A stream that is cut off may end with a reset.
    let ended = timeout(Duration::from_secs(5), stream.read_to_end(&mut bytes)).await;
    assert!(ended.is_ok(), "the response has not ended");
    String::from_utf8(bytes).unwrap()
}

/// Whether the app has saved, if a stop with the stamp of the serving record is recorded.
fn has_saved(service: &Service) -> Option<bool> {
    let read = |name| fs::read(service.replica_directory(0).join("ledger").join(name)).ok();
    let (serving, stop) = (read("serving-files")?, read("serving-stop")?);
    let (stamp, flag) = (stop.get(..8)?, stop.get(42)?);
    let is_current = stamp != [0; 8] && serving.windows(8).any(|bytes| bytes == stamp);
    is_current.then_some(*flag == 1)
}

#[test]
fn an_event_stream_ends_with_its_client_with_the_app_and_with_the_gateway() {
    run(async {
        let settings = json!({"http": {"unorderedPaths": ["/events", "/open"]}});
        let launch = Launch::new("Directory", streaming).with(settings);
        let mut service = launch.with_replicas(1).start().await;
        let write = Call::post("/", &json!(1), "first");
        assert_eq!(service.client().call(&write, 0).await.status(), 200);
        let mut stream = open_stream(&service).await;
        take_snapshot(&service).await;
        assert!(!rest(&mut stream).await.ends_with(LAST_CHUNK));

        let stream = open_stream(&service).await;
        let count = async || rest(&mut request(&service, "/open").await).await;
        assert!(count().await.ends_with("\r\n1"));
        drop(stream);
        until("the stream ends", count, |page| page.ends_with("\r\n0")).await;
        assert_eq!(has_saved(&service), None);

        let mut stream = open_stream(&service).await;
        service.stop().await;
        assert!(rest(&mut stream).await.ends_with(LAST_CHUNK));
        assert_eq!(has_saved(&service), Some(true));
    });
}
