//! An app that responds before it has read the body costs at most that request.

use byzantine_harness::message::Message;
use byzantine_scripted::{Launch, Process, Service, run};
use tokio::io::{self, AsyncWriteExt as _};
use tokio::net::TcpStream;

use crate::connections::wire::{assert_no_difference, read_head, request, send, starts, with_body};

/// The lengths of a body that is written at once, and of one that is not.
const BODIES: [usize; 2] = [10, 200_000];

/// A counter of all requests, whose server does not read a body before it responds.
///
/// A request with a body gets a part of its response and then a reset: the next one after the fault
/// `cut-one`, and each during `cut-all`. `/unframed` has no length, and `/drop` gets no response.
async fn unread(process: Process) -> u8 {
    let (listener, mut total) = (process.listen().await, 0);
    loop {
        let (stream, _) = listener.accept().await.unwrap();
        respond(&process, stream, &mut total).await;
    }
}

async fn respond(process: &Process, mut stream: TcpStream, total: &mut usize) -> Option<u64> {
    let request = read_head(&mut stream).await?;
    let has_body = (request.values("content-length").pop()).is_some_and(|length| length != b"0");
    if has_body {
        // Closing resets a connection only if some of the body has arrived.
        stream.peek(&mut [0]).await.ok()?;
    }
    *total += 1;
    let framing = match request.word(1) {
        "/drop" => return None,
        "/unframed" => "",
        _ => "content-length: 10\r\n",
    };
    let mut response = format!("HTTP/1.1 200 OK\r\nconnection: close\r\n{framing}\r\n{total:10}");
    let is_cut = has_body && (process.has("cut-all") || process.has("cut-one"));
    if is_cut {
        process.faults.clear("cut-one");
        response.truncate(response.len() - 5);
    }
    stream.write_all(response.as_bytes()).await.ok()?;
    if is_cut {
        return None;
    }
    stream.shutdown().await.ok()?;
    io::copy(&mut stream, &mut io::sink()).await.ok()
}

async fn call(service: &Service, method: &str, target: &str, length: usize) -> Message {
    let sent = with_body(request(service, method, target), vec![b'x'; length]);
    send(service, &sent).await
}

/// The count of all requests, with this one.
async fn count(service: &Service, length: usize) -> usize {
    let response = call(service, "POST", "/", length).await;
    let body = String::from_utf8_lossy(&response.body);
    assert_eq!(response.status(), 200, "{body}");
    body.trim().parse().unwrap()
}

#[test]
fn a_cut_response_is_a_lost_answer_live_and_in_a_replay() {
    run(async {
        let mut service = Launch::new("Memory", unread).start().await;
        let (started, mut total) = (starts(&service), 0);
        for length in BODIES {
            service.faults.add("cut-one");
            total += 1;
            assert_eq!(count(&service, length).await, total);
            assert_no_difference(&service).await;
        }
        service.faults.add("cut-all");
        for length in BODIES {
            for (method, target) in [("GET", "/"), ("POST", "/unframed"), ("POST", "/drop")] {
                let response = call(&service, method, target, length).await;
                assert_eq!(response.status(), 502, "{target}");
                let detail = response.json()["detail"].to_string();
                let is_named = detail.contains("kept running");
                assert_eq!(is_named, target == "/drop", "{detail}");
                total += 2;
                assert_eq!(count(&service, 0).await, total);
            }
        }
        assert_no_difference(&service).await;
        assert_eq!(starts(&service), started);

        // The acknowledged writes are cut off now too.
        service.kill_everything().await;
        service.start().await;
        assert_eq!(count(&service, 0).await, total + 1);
        assert_no_difference(&service).await;
    });
}
