//! Whether an app takes a body that it did not read for the next request.
//!
//! Most servers read on by themselves when an answer is out. One that does not would execute what a
//! client wrote there, in nobody's order. Each start of the app is tried once, with a body that its
//! health path has no use for and that is itself a request. An app that must get no request
//! outside the agreed order is not tried; its HTTP library may be known to discard such bodies.
//!
//! From behavior version 4 on, no app is tried, and the body alone decides.

use std::io;
use std::time::Duration;

use byzantine_base::runtime::resolver::connect;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

/// How long the trial may take; an app that takes longer is asked to close behind each body.
const LATE_TIMEOUT: Duration = Duration::from_secs(5);

/// What the answers may come to.
const MAX_BYTES: u64 = 128 * 1024;

/// Cannot begin a request, so no handler runs. It is a space in Latin-1, which Python's
/// `http.server` ignores without a log line.
const INVALID_BYTE: u8 = 0xa0;

/// The longest body that an app skips where it skips any: servers close the connection rather than
/// read much for nothing, and a request that meets that may or may not have been executed.
pub(crate) const SKIPPED_BYTES: u64 = 4096;

/// The complete response of Go's `net/http` to [`INVALID_BYTE`].
const GO: &str = "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\n\
                  Connection: close\r\n\r\n400 Bad Request";

/// Such responses, and the longest body that each library discards.
const KNOWN_REJECTIONS: [(&str, u64); 2] = [
    // Go's `net/http` discards twice as much, however much the handler has read.
    (GO, 128 * 1024),
    // After a handler has read a part, Node.js reads no more than its buffer holds.
    (
        "HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n",
        SKIPPED_BYTES,
    ),
];

/// How hyper's response to it begins. hyper closes a connection unless it can discard the body at once.
const HYPER: &str = "HTTP/1.1 400 Bad Request\r\nconnection: close\r\ncontent-length: 0\r\n";

/// Whether any part of a body could be read as a request line. That names a version, or is the `GET`
/// of HTTP/0.9. A handler may have read any prefix, and servers disagree on what white space is.
pub(crate) fn may_hold_request(body: &[u8]) -> bool {
    let is_get = |it: &[u8]| it.starts_with(b"GET") && !it[3].is_ascii_graphic();
    let is_version = |it: &[u8]| it.eq_ignore_ascii_case(b"HTTP/");
    (body.windows(5)).any(|it| is_get(it) || is_version(it))
}

/// The longest unread body that the app's HTTP library discards, if that is known.
pub(crate) async fn skipped_by_library(address: &str) -> Option<u64> {
    let response = rejection(address).await?;
    let known = KNOWN_REJECTIONS.iter().find(|(it, _)| *it == response);
    known.map(|(_, bytes)| *bytes)
}

/// Whether the app's HTTP library is known to take no short body for a request, and to end a connection
/// only because of the request that it has read last. In Node.js, an earlier handler can end it.
pub(crate) async fn is_known_server(address: &str) -> bool {
    let response = rejection(address).await;
    response.is_some_and(|it| it == GO || it.starts_with(HYPER))
}

/// The response to [`INVALID_BYTE`].
async fn rejection(address: &str) -> Option<String> {
    let rejection = async {
        let mut stream = connect(address).await?;
        stream.write_u8(INVALID_BYTE).await?;
        stream.shutdown().await?;
        let mut response = String::new();
        stream.take(MAX_BYTES).read_to_string(&mut response).await?;
        io::Result::Ok(response)
    };
    tokio::time::timeout(LATE_TIMEOUT, rejection)
        .await
        .ok()?
        .ok()
}

/// Whether it certainly does not, and goes on with the same connection.
pub(crate) async fn are_skipped(address: &str, host: &str, path: &str) -> bool {
    let tried = tokio::time::timeout(LATE_TIMEOUT, answers(address, host, path)).await;
    if tried.is_err() {
        tracing::warn!(
            "waited {LATE_TIMEOUT:?} for the app to respond to two pipelined requests and \
             close, so each request with a body gets a new connection: make it honour \
             `Connection: close`"
        );
    }
    tried.is_ok_and(|answers| answers.is_ok_and(|answers| is_harmless(&answers)))
}

async fn answers(address: &str, host: &str, path: &str) -> io::Result<Vec<u8>> {
    let request = format!("GET {path} HTTP/1.1\r\nhost: {host}\r\n");
    let length = request.len() + 2;
    let requests = format!(
        "{request}content-length: {length}\r\n\r\n{request}\r\n{request}connection: close\r\n\r\n"
    );
    let mut stream = connect(address).await?;
    stream.write_all(requests.as_bytes()).await?;
    let mut answers = Vec::new();
    stream.take(MAX_BYTES).read_to_end(&mut answers).await?;
    Ok(answers)
}

/// Two equal answers are those to the first and the last request. Any other number is that of an
/// app which answered the body, or closed the connection.
fn is_harmless(answers: &[u8]) -> bool {
    let text = String::from_utf8_lossy(answers);
    let statuses: Vec<&str> = text
        .split("HTTP/1.1 ")
        .skip(1)
        .filter_map(|answer| answer.get(..3))
        .collect();
    matches!(statuses[..], [first, last] if first == last)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_body_may_hold_a_request_line_anywhere() {
        for body in [
            &b"xPOST / HTTP/1.1"[..],
            b"A * http/1.0\n",
            b"{}GET /",
            b"GET\xa0/a",
        ] {
            assert!(may_hold_request(body), "{}", body.escape_ascii());
        }
        for body in ["", "POST /\r\n", r#"{"method": "GET", "url": "http://a/"}"#] {
            assert!(!may_hold_request(body.as_bytes()), "{body}");
        }
    }

    #[tokio::test]
    async fn hyper_is_a_known_server() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let serve = async {
            let stream = hyper_util::rt::TokioIo::new(listener.accept().await.unwrap().0);
            let respond = |_| async { io::Result::Ok(http::Response::new(String::new())) };
            let http = hyper::server::conn::http1::Builder::new();
            let connection = http.serve_connection(stream, hyper::service::service_fn(respond));
            connection.await.unwrap_err();
        };
        assert!(tokio::join!(is_known_server(&address), serve).0);
    }

    #[test]
    fn only_two_equal_answers_are_harmless() {
        let (well, bad) = ("HTTP/1.1 200 OK\r\n\r\nwell", "HTTP/1.1 400 Bad\r\n\r\n");
        let harmless = |answers: &[&str]| is_harmless(answers.concat().as_bytes());
        assert!(harmless(&[well, well]));
        for answers in [&[][..], &[well], &[well, bad], &[well, well, well]] {
            assert!(!harmless(answers), "{answers:?}");
        }
    }
}
