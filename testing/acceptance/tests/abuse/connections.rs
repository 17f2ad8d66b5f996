//! Many connections of one client: idle, slow, or unread.

use std::time::Duration;

use byzantine_harness::Service;
use byzantine_harness::eventually::within;
use byzantine_harness::exchange::Http;
use byzantine_harness::service::Part;

use crate::common::{SIDECAR_BYTES, most_memory, target};
use crate::stranger::crowd;

/// How long anybody else may have to wait.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// What an HTTP/2 client says first, with an empty SETTINGS frame.
const HTTP_2: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";

async fn is_served(service: &Service, replica: u8, why: &str) {
    let url = format!("{}/", service.gateway(replica));
    let answer = Http::default().get(&url, ANSWER_TIMEOUT).await;
    assert_eq!(answer.map(|answer| answer.status), Ok(200), "{why}");
}

/// The most memory that a sidecar has had, once it had time to take in what was sent.
async fn peak(service: &Service) -> u64 {
    tokio::time::sleep(ANSWER_TIMEOUT).await;
    most_memory(service, |_| true)
}

#[tokio::test(flavor = "multi_thread")]
async fn idle_connections_keep_nobody_out() {
    let mut service = target().start().await;
    for hello in [b"".as_slice(), b"GET / HTTP/1.1\r\n", HTTP_2] {
        let crowd = crowd(service.gateway_address(0), 1100, hello).await;
        let hello = String::from_utf8_lossy(hello);
        is_served(&service, 0, &format!("{} said {hello:?}", crowd.len())).await;
    }
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_bodies_take_little_memory() {
    let mut service = target().start().await;
    let head = "POST / HTTP/1.1\r\nhost: localhost\r\ncontent-length: 1000000\r\n\r\n";
    let almost = [head.as_bytes(), &vec![b'x'; 900_000]].concat();
    let _crowd = crowd(service.gateway_address(0), 800, &almost).await;
    let memory = peak(&service).await;
    assert!(memory < SIDECAR_BYTES, "{memory} bytes for bodies");
    is_served(&service, 0, "bodies are on their way").await;
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unread_answers_take_little_memory() {
    let mut service = target().start().await;
    // The system takes the first two of them; the same key is one answer in the ledger.
    let ask = "GET /big HTTP/1.1\r\nhost: localhost\r\nidempotency-key: \"big\"\r\n\r\n".repeat(6);
    let _crowd = crowd(service.gateway_address(0), 200, ask.as_bytes()).await;
    is_served(&service, 0, "answers are on their way").await;
    let memory = peak(&service).await;
    assert!(memory < SIDECAR_BYTES, "{memory} bytes for answers");
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unread_streams_take_little_memory() {
    let mut service = target().start().await;
    let asked: Vec<u8> = (0..100)
        .flat_map(|number| policy_page(2 * number + 1))
        .collect();
    // A window of 0: no answer's body may be sent.
    let settings = b"\0\0\x06\x04\0\0\0\0\0\0\x04\0\0\0\0";
    let preface = &HTTP_2[..HTTP_2.len() - 9];
    let hello = [preface, settings, &asked].concat();
    let _crowd = crowd(service.gateway_address(0), 900, &hello).await;
    is_served(&service, 0, "answers are on their way").await;
    let memory = peak(&service).await;
    assert!(memory < SIDECAR_BYTES, "{memory} bytes for streams");
    service.stop().await;
}

/// GET of a page that costs nothing, as HEADERS of an HTTP/2 stream.
fn policy_page(stream: u32) -> Vec<u8> {
    let (path, host) = ("/.well-known/byzantine/policy", "localhost");
    let length = |text: &str| u8::try_from(text.len()).expect("it is a short text");
    // RFC 7541 appendix A: 2 is `GET`, 6 is `http`, and 4 and 1 name path and authority.
    let (target, authority) = ([0x82, 0x86, 0x04, length(path)], [0x01, length(host)]);
    let fields = [&target[..], path.as_bytes(), &authority, host.as_bytes()].concat();
    let frame = [
        0,
        0,
        u8::try_from(fields.len()).expect("they are short"),
        1,
        5,
    ];
    [&frame[..], &stream.to_be_bytes(), &fields].concat()
}

#[tokio::test(flavor = "multi_thread")]
async fn strangers_at_the_peers_port_keep_no_replica_out() {
    let mut service = target().start().await;
    let mut peers = service.gateway_address(0);
    peers.set_port(peers.port() + 1);
    let _crowd = crowd(peers, 1000, b"").await;
    service.kill(1, Part::Sidecar);
    let linked = async || {
        let status = service.status(1).await?;
        let link = status.peers.iter().find(|peer| peer.replica == 0)?;
        link.connected.then_some(())
    };
    // Strangers have five seconds each, and there are three times as many as places.
    let timeout = Duration::from_secs(7);
    within(timeout, "replica 1 is linked to replica 0 again", linked).await;
    service.stop().await;
}
