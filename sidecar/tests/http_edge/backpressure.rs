//! Requests beyond the gateway's memory wait, and connections work across those waits.

use std::time::Duration;

use bytes::Bytes;
use http::Request;
use http_body_util::{BodyExt as _, Full};
use hyper::client::conn::http2;
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

use crate::service::{Behaviour, MAX_BODY, Service, Setup, start};

const GET: &str = "GET /a HTTP/1.1\r\nhost: a\r\n\r\n";

async fn sent(service: &Service, bytes: &str) -> TcpStream {
    let mut stream = TcpStream::connect(service.address).await.unwrap();
    stream.write_all(bytes.as_bytes()).await.unwrap();
    stream
}

async fn rest(mut stream: TcpStream) -> String {
    let mut response = String::new();
    stream.read_to_string(&mut response).await.unwrap();
    response
}

/// A gateway whose driver holds its responses, and more large requests than it admits.
async fn saturated() -> (Service, Vec<TcpStream>) {
    let service = start(Setup {
        behaviour: Behaviour::Hold,
        ..Setup::default()
    })
    .await;
    // The field is dropped, so every behavior version accepts it.
    let padding = "x".repeat(60_000);
    let request = format!("GET /a HTTP/1.1\r\nhost: a\r\nreferer: {padding}\r\n\r\n");
    let mut streams = Vec::new();
    for _ in 0..100 {
        streams.push(sent(&service, &request).await);
    }
    (service, streams)
}

#[tokio::test]
async fn a_stop_finishes_requests_that_wait_for_admission() {
    let (mut service, streams) = saturated().await;
    let idle = sent(&service, "").await;
    service.stop.take().unwrap().send(()).unwrap();
    assert_eq!(rest(idle).await, "");
    service.release.send(true).unwrap();
    for stream in streams {
        let response = rest(stream).await;
        assert!(response.starts_with("HTTP/1.1 200 "), "{response}");
    }
    service.served.await.unwrap();
}

#[tokio::test]
async fn a_stop_that_runs_out_of_time_tells_waiting_clients_to_retry() {
    let (mut service, mut streams) = saturated().await;
    service.stop.take().unwrap().send(()).unwrap();
    let response = rest(streams.pop().unwrap()).await;
    assert!(response.starts_with("HTTP/1.1 503 "), "{response}");
    assert!(response.contains("retry-after: 1") && response.contains("was not run"));
}

#[tokio::test]
async fn stalled_uploads_do_not_block_small_requests_of_their_address() {
    let service = start(Setup::default()).await;
    let mut stalled = Vec::new();
    for _ in 0..400 {
        let head = "POST / HTTP/1.1\r\nhost: a\r\ntransfer-encoding: chunked\r\n\r\n";
        stalled.push(sent(&service, head).await);
    }
    let mut small = sent(&service, GET).await;
    small.shutdown().await.unwrap();
    assert!(rest(small).await.starts_with("HTTP/1.1 200 "));
    // It was served before the first upload timed out.
    assert!(stalled[0].try_read(&mut [0]).is_err());
}

#[tokio::test]
async fn a_connection_is_reused_unless_the_request_says_otherwise() {
    let service = start(Setup::default()).await;
    for (first, responses) in [
        (GET, 2),
        ("HEAD /a HTTP/1.1\r\nhost: a\r\n\r\n", 2),
        ("GET /a HTTP/1.1\r\nhost: a\r\nupgrade: h2c\r\n\r\n", 2),
        ("GET /a HTTP/1.0\r\nconnection: keep-alive\r\n\r\n", 2),
        ("GET /a HTTP/1.0\r\n\r\n", 1),
        ("GET /a HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n", 1),
    ] {
        // The second head arrives in two parts.
        let mut stream = sent(&service, &format!("{first}{}", &GET[..9])).await;
        stream.readable().await.unwrap();
        if responses == 2 {
            stream.write_all(&GET.as_bytes()[9..]).await.unwrap();
            stream.shutdown().await.unwrap();
        }
        let received = rest(stream).await;
        assert_eq!(received.matches(" 200 OK").count(), responses, "{first}");
    }
}

#[tokio::test]
async fn an_incomplete_head_gets_408() {
    let service = start(Setup::default()).await;
    let response = rest(sent(&service, "GET / HTT").await);
    let response = tokio::time::timeout(Duration::from_mins(1), response).await;
    assert!(response.unwrap().starts_with("HTTP/1.1 408 "));
}

#[tokio::test]
async fn h2c_bodies_of_every_length_return_their_window() {
    let service = start(Setup::default()).await;
    let stream = TokioIo::new(TcpStream::connect(service.address).await.unwrap());
    let handshake = http2::handshake(TokioExecutor::new(), stream);
    let (mut sender, connection) = handshake.await.unwrap();
    tokio::spawn(connection);
    let unread = "/.well-known/byzantine/policy";
    // Several connection windows in total, whether the gateway reads the bodies or not.
    for (path, length, status) in [
        ("/", 0, 200),
        ("/", MAX_BODY / 2, 200),
        ("/", 300_000, 413),
        (unread, 60_000, 405),
    ]
    .repeat(20)
    {
        let body = Full::new(Bytes::from(vec![b'x'; length]));
        let request = Request::post(format!("http://a{path}")).body(body).unwrap();
        let (head, body) = sender.send_request(request).await.unwrap().into_parts();
        assert_eq!(head.status, status);
        let body = body.collect().await.unwrap().to_bytes();
        assert_eq!(head.headers["content-length"], body.len().to_string());
        assert!(head.headers.contains_key("date"));
        assert!(status != 200 || body.len() == "POST / ".len() + length);
    }
}

#[tokio::test]
async fn a_stop_finishes_h2c_streams() {
    let mut service = start(Setup {
        behaviour: Behaviour::Hold,
        ..Setup::default()
    })
    .await;
    let stream = TokioIo::new(TcpStream::connect(service.address).await.unwrap());
    let handshake = http2::handshake(TokioExecutor::new(), stream);
    let (mut sender, connection) = handshake.await.unwrap();
    let connection = tokio::spawn(connection);
    let request = Request::get("http://a/").body(Full::<Bytes>::default());
    let response = sender.send_request(request.unwrap());
    while service.targets.lock().unwrap().is_empty() {
        tokio::task::yield_now().await;
    }
    service.stop.take().unwrap().send(()).unwrap();
    service.release.send(true).unwrap();
    let body = response.await.unwrap().into_body().collect().await;
    assert_eq!(body.unwrap().to_bytes(), "GET / ");
    connection.await.unwrap().unwrap();
    service.served.await.unwrap();
}

#[tokio::test]
async fn h2c_streams_an_unordered_response_larger_than_its_window() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let app = listener.local_addr().ok();
    let service = start(Setup {
        app,
        ..Setup::default()
    })
    .await;
    let content = "0123456789".repeat(50_000);
    let chunk = format!("{:x}\r\n{content}\r\n0\r\n\r\n", content.len());
    tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await.unwrap();
        assert!(stream.read(&mut [0; 4096]).await.unwrap() > 0);
        let response = format!("HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n{chunk}");
        stream.write_all(response.as_bytes()).await.unwrap();
    });
    let stream = TokioIo::new(TcpStream::connect(service.address).await.unwrap());
    let mut builder = http2::Builder::new(TokioExecutor::new());
    let handshake = builder.initial_stream_window_size(1000).handshake(stream);
    let (mut sender, connection) = handshake.await.unwrap();
    tokio::spawn(connection);
    let request = Request::get("http://a/events").body(Full::<Bytes>::default());
    let response = sender.send_request(request.unwrap()).await.unwrap();
    assert!(response.into_body().collect().await.unwrap().to_bytes() == content);
}
