//! A graceful stop finishes what was accepted.

use std::time::Duration;

use byzantine_harness::programs::program;
use byzantine_harness::{Call, Launch, Service};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

async fn start() -> Service {
    let app = program("target").display().to_string();
    let service = Launch::command(&[&app]).start().await;
    service.client().call(&Call::get("/", "first"), 1).await;
    service
}

/// Sends a request that takes the app 0.3 seconds, except for the last `withheld` bytes.
async fn send(service: &Service, withheld: usize) -> TcpStream {
    let request = b"POST /slow HTTP/1.1\r\nhost: localhost\r\ncontent-length: 3\r\n\r\n0.3";
    let stream = TcpStream::connect(service.gateway_address(1)).await;
    let mut stream = stream.expect("the gateway listens");
    let sent = stream.write_all(&request[..request.len() - withheld]).await;
    sent.expect("the request is sent");
    stream
}

async fn assert_answered(mut stream: TcpStream) {
    let mut response = String::new();
    let read = stream.read_to_string(&mut response).await;
    read.expect("the connection ends in order");
    assert!(response.starts_with("HTTP/1.1 200 "), "{response:?}");
    assert!(response.ends_with("done\n"), "{response:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn stopping_all_replicas_answers_what_one_gateway_accepted() {
    let mut service = start().await;
    let mut running = Vec::new();
    for _ in 0..4 {
        running.push(send(&service, 0).await);
    }
    let mut uploading = send(&service, 1).await;
    let clients = async {
        for stream in running {
            assert_answered(stream).await;
        }
        // The other replicas have nothing to do now, and have not heard of this request.
        tokio::time::sleep(Duration::from_secs(1)).await;
        uploading.write_all(b"3").await.expect("it is still open");
        assert_answered(uploading).await;
    };
    tokio::join!(service.stop(), clients);
}
