//! Bodies that are streamed through the disk. `cargo xtask bench large-bodies` has the full sizes and the
//! timeouts.

use std::io::Write as _;

use bytes::Bytes;
use byzantine_harness::comeback::caught_up;
use byzantine_harness::large_bodies::{begin_upload, file_store, first_status, sidecar_peaks};
use byzantine_harness::service::Part;
use byzantine_harness::{Call, Client, Service};
use http::Request;
use http_body_util::{BodyExt as _, Full};
use hyper_util::rt::{TokioExecutor, TokioIo};

const LARGE: usize = 40 << 20;

/// Just above what a sidecar holds in memory.
const STREAMED: usize = 3 << 20;

fn put(name: &str, length: usize) -> Call {
    let mut block = vec![0; 65_537];
    fastrand::Rng::with_seed(length as u64).fill(&mut block);
    let mut body = block.repeat(length / block.len() + 1);
    body.truncate(length);
    Call {
        method: "PUT",
        target: format!("/{name}"),
        body: body.into(),
        key: format!("put-{name}"),
    }
}

/// The verified content and the leaf's sequence, at the first attempt.
async fn once(client: &Client, call: &Call, gateway: usize) -> (Bytes, u64) {
    let verified = client.once(call, gateway).await;
    let verified = verified.unwrap_or_else(|why| panic!("{}: {why:?}", call.key));
    assert_eq!(verified.leaf.status, 200, "{}", call.key);
    (verified.body.into(), verified.leaf.sequence)
}

#[tokio::test(flavor = "multi_thread")]
async fn large_bodies_stream_in_both_directions() {
    let project = tempfile::tempdir().expect("a temporary directory can be made");
    let mut service = file_store(project.path()).start().await;
    go_up_and_down_in_flat_memory(&service).await;
    are_refused_before_they_are_read(&service);
    arrive_in_chunks_and_over_http2(&service).await;
    reach_a_replica_that_was_away(&mut service).await;
    service.stop().await;
}

async fn go_up_and_down_in_flat_memory(service: &Service) {
    let (client, upload) = (service.client(), put("large", LARGE));
    let before = sidecar_peaks(service);
    let (_, sequence) = once(&client, &upload, 1).await;
    let (content, _) = once(&client, &Call::get("/large", "get-large"), 2).await;
    assert!(content == upload.body);
    assert_eq!(once(&client, &upload, 3).await.1, sequence, "a retry");
    for (before, after) in before.into_iter().zip(sidecar_peaks(service)) {
        assert!(after - before < LARGE as u64 / 2, "{before} to {after}");
    }
}

fn are_refused_before_they_are_read(service: &Service) {
    let status = |length: usize, expect: &str| {
        let fields = format!("content-length: {length}\r\n{expect}");
        first_status(&begin_upload(service.gateway_address(0), "/no", &fields))
    };
    assert_eq!(status(128 << 20, "expect: 100-continue\r\n"), 100);
    assert_eq!(status((128 << 20) + 1, "expect: 100-continue\r\n"), 413);
    assert_eq!(status((128 << 20) + 1, ""), 413);
}

async fn arrive_in_chunks_and_over_http2(service: &Service) {
    let (address, body) = (service.gateway_address(0), put("", STREAMED).body);
    let chunked = |fields: &str| {
        let fields = format!("transfer-encoding: chunked\r\n{fields}");
        let mut stream = begin_upload(address, "/chunked", &fields);
        let size = format!("{:x}\r\n", body.len());
        let sent = stream.write_all(&[size.as_bytes(), &body, b"\r\n0\r\n\r\n"].concat());
        sent.expect("the gateway reads the body");
        first_status(&stream)
    };
    assert_eq!(chunked("content-digest: sha-512=:AAAA:\r\n"), 400);
    assert_eq!(chunked(""), 200);
    let decoded = once(&service.client(), &Call::get("/chunked?gzip", "gzip"), 0).await;
    assert!(decoded.0 == body);

    let stream = tokio::net::TcpStream::connect(address).await;
    let stream = TokioIo::new(stream.expect("the gateway listens"));
    let handshake = hyper::client::conn::http2::handshake(TokioExecutor::new(), stream);
    let (mut sender, connection) = handshake.await.expect("it speaks h2c");
    tokio::spawn(connection);
    let none = Bytes::new();
    for (method, sent, expected) in [("PUT", &body, &none), ("GET", &none, &body)] {
        let request = Request::builder().method(method);
        let request = request.uri(format!("http://{address}/h2"));
        let request = request.body(Full::new(sent.clone())).expect("a request");
        let response = sender.send_request(request).await.expect("a response");
        assert_eq!(response.status(), 200);
        let received = response.collect().await.expect("a whole body").to_bytes();
        assert!(received == expected);
    }
}

/// It fetches a request's body and a response's, and its new app gets all uploads in a replay.
async fn reach_a_replica_that_was_away(service: &mut Service) {
    service.pause(3);
    let (client, upload) = (service.client(), put("missed", STREAMED + 1));
    let download = Call::get("/missed", "get-missed");
    once(&client, &upload, 0).await;
    let certified = once(&client, &download, 0).await;
    service.kill(3, Part::Sidecar);
    service.kill(3, Part::App);
    caught_up(service, 3).await;
    assert!(once(&client, &download, 3).await == certified);
    // Without replica 2, a response needs the app of replica 3.
    service.pause(2);
    let again = once(&client, &Call::get("/missed", "again"), 0).await;
    service.resume(2);
    assert!(again.0 == upload.body);
}
