//! HTTP/1.1 as bytes on Tokio's sockets, for clients and apps that must control every byte.

use std::time::Duration;

use byzantine_harness::eventually::until;
use byzantine_harness::message::Message;
use byzantine_scripted::Service;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;

/// Reads the head of a request, and no byte of its body. Returns `None` if the connection ends.
pub(crate) async fn read_head(stream: &mut TcpStream) -> Option<Message> {
    stream.set_nodelay(true).ok()?;
    let (mut head, mut buffer) = (Vec::new(), vec![0; 4096]);
    while !head.ends_with(b"\r\n\r\n") {
        let arrived = stream.peek(&mut buffer).await.ok().filter(|n| *n > 0)?;
        let before = head.len();
        head.extend(&buffer[..arrived]);
        if let Some(end) = head.windows(4).position(|bytes| bytes == b"\r\n\r\n") {
            head.truncate(end + 4);
        }
        let taken = &mut buffer[..head.len() - before];
        stream.read_exact(taken).await.ok()?;
    }
    Some(Message::parse(&head))
}

/// A request to gateway 0.
pub(crate) fn request(service: &Service, method: &str, target: &str) -> Message {
    Message::request(method, target, service.gateway_address(0))
}

pub(crate) fn with_body(request: Message, body: Vec<u8>) -> Message {
    let request = request.with("Content-Length", body.len().to_string());
    Message { body, ..request }
}

/// Sends a request to gateway 0 on a new connection, and returns the verified response.
pub(crate) async fn send(service: &Service, request: &Message) -> Message {
    let (address, mut bytes) = (service.gateway_address(0), Vec::new());
    let mut stream = TcpStream::connect(address).await.unwrap();
    stream.write_all(&request.to_bytes()).await.unwrap();
    let read = timeout(Duration::from_mins(1), stream.read_to_end(&mut bytes));
    read.await.expect("the gateway responds").unwrap();
    let response = Message::parse(&bytes);
    let verified = response.verified(request, &service.policy(), address);
    verified.unwrap_or_else(|error| panic!("{error}: {}", bytes.escape_ascii()));
    response
}

/// The verified response to a request without a body.
pub(crate) async fn call(service: &Service, method: &str, target: &str) -> Message {
    send(service, &request(service, method, target)).await
}

/// How often each app has been started.
pub(crate) fn starts(service: &Service) -> Vec<u64> {
    let count = |replica| service.faults.count(&format!("starts-{replica}"));
    service.replicas().map(count).collect()
}

/// Waits until all replicas are ready, and have the same ledger.
pub(crate) async fn caught_up(service: &Service) {
    for replica in service.replicas() {
        service.ready(replica).await;
    }
    let heads = async || {
        let mut heads = Vec::new();
        for replica in service.replicas() {
            let status = service.status(replica).await;
            heads.push(status.map(|status| (status.ledger_size, status.ledger_root)));
        }
        heads.dedup();
        heads
    };
    until("all have caught up", heads, |heads| heads.len() == 1).await;
}

/// No replay has differed, and no replica is blamed for a response.
pub(crate) async fn assert_no_difference(service: &Service) {
    caught_up(service).await;
    for replica in service.replicas() {
        let status = service.status(replica).await.unwrap();
        assert_eq!(status.app.replay_differences, None);
        assert!(status.divergences.is_empty(), "{:?}", status.divergences);
    }
}
