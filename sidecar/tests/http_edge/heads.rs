//! The largest request and response heads, over HTTP/1.1 and h2c.
//!
//! The gateway answers a CORS preflight itself and repeats the requested field names, so these tests
//! do not depend on what a service's behavior version lets through to the app.

use bytes::Bytes;
use http::{HeaderValue, Request, Response};
use http_body_util::Empty;
use hyper::body::Incoming;
use hyper::client::conn::{http1, http2};
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::net::TcpStream;

use crate::service::{Service, Setup, start};

async fn gateway() -> Service {
    let origins = vec!["*".to_owned()];
    start(Setup {
        origins,
        ..Setup::default()
    })
    .await
}

/// A preflight with `fields` fields in total, one of which is `bytes` long.
fn preflight(fields: usize, bytes: usize) -> Request<Empty<Bytes>> {
    let mut request = Request::options("http://a/")
        .header("host", "a")
        .header("origin", "https://a.example")
        .header("access-control-request-method", "PUT")
        .header("access-control-request-headers", "x".repeat(bytes));
    for number in 4..fields {
        let value = HeaderValue::from_bytes(b"\xfc").unwrap();
        request = request.header(format!("x{number}"), value);
    }
    request.body(Empty::new()).unwrap()
}

async fn over_http1(service: &Service, request: Request<Empty<Bytes>>) -> Response<Incoming> {
    let stream = TokioIo::new(TcpStream::connect(service.address).await.unwrap());
    let (mut sender, connection) = http1::handshake(stream).await.unwrap();
    tokio::spawn(connection);
    sender.send_request(request).await.unwrap()
}

async fn over_h2c(service: &Service, request: Request<Empty<Bytes>>) -> Response<Incoming> {
    let stream = TokioIo::new(TcpStream::connect(service.address).await.unwrap());
    let mut builder = http2::Builder::new(TokioExecutor::new());
    let handshake = builder.max_header_list_size(1 << 20).handshake(stream);
    let (mut sender, connection) = handshake.await.unwrap();
    tokio::spawn(connection);
    sender.send_request(request).await.unwrap()
}

#[tokio::test]
async fn heads_of_64_kib_and_1024_fields_pass_in_both_protocols() {
    let service = gateway().await;
    for (fields, bytes) in [(1024, 56_000), (4, 65_400)] {
        let first = over_http1(&service, preflight(fields, bytes)).await;
        let second = over_h2c(&service, preflight(fields, bytes)).await;
        for response in [first, second] {
            assert_eq!(response.status(), 204, "{:?}", response.version());
            let repeated = &response.headers()["access-control-allow-headers"];
            assert_eq!(repeated.len(), bytes);
        }
    }
}

#[tokio::test]
async fn larger_heads_get_431() {
    let service = gateway().await;
    for (fields, bytes) in [(1025, 1), (4, 65_536)] {
        let response = over_http1(&service, preflight(fields, bytes)).await;
        assert_eq!(response.status(), 431);
    }
    let response = over_h2c(&service, preflight(1024, 66_000)).await;
    assert_eq!(response.status(), 431);
}
