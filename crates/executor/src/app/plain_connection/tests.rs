//! Each call is made twice, with the HTTP library alone and on a plain connection. The app must get
//! the same bytes, and the executor the same result.

use std::mem::{Discriminant, discriminant};

use byzantine_base::config::Behavior;
use byzantine_base::message::request::RequestRules;
use byzantine_base::message::response::AppBody;
use byzantine_consensus::{Body, Place, Request, Sequence, UnixMillis};
use byzantine_proof::{Digest, FieldNames};
use fastrand::Rng;
use http::{HeaderMap, HeaderValue, StatusCode, header};
use http_body_util::{BodyExt as _, Full};
use tokio::io::DuplexStream;

use super::*;
use crate::app::client::handshake;
use crate::app::failure::CallFailure;
use crate::app::plain::Head;
use crate::app::stamp::Stamp;
use crate::determinism::Inputs;

const CASES: u64 = 4000;

const STATUS_LINES: &str = "HTTP/1.1 204 No Content|HTTP/1.1 304 |HTTP/1.1 500 Oh|HTTP/1.1 999|\
    HTTP/1.0 200 OK|HTTP/1.1 101 Switching|HTTP/1.1 099 Low|HTTP/2 200|\r\nHTTP/1.1 200 OK|\
    HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 201 Created";

const FIELDS: &str = "Content-Type: text/plain|Set-Cookie: a=1|set-cookie:b=2 |X-Empty:|X-City: Zürich|\
    Connection: close|Connection: Keep-Alive|Connection: x, close|Content-Length: 3|Content-Length: +3|\
    Content-Length: 3, 3|Transfer-Encoding: chunked|Transfer-Encoding: gzip| folded|X Space: 1|X-Tab:\t1\t2";

/// The parts of a response from which its leaf is made, or the kind of its failure.
type Got = Result<(StatusCode, HeaderMap, Bytes), Discriminant<CallFailure>>;

struct Case {
    request: http::Request<Bytes>,
    closes: bool,
    response: Vec<u8>,
    /// What the connection takes at once, and what the app writes at once.
    capacity: usize,
    piece: usize,
    limit: usize,
}

fn one_of(random: &mut Rng, choices: &'static str) -> &'static str {
    let choices: Vec<_> = choices.split('|').collect();
    choices[random.usize(..choices.len())]
}

fn request(random: &mut Rng) -> http::Request<Bytes> {
    let body = Bytes::from(vec![b'b'; [0, 5, 3000][random.usize(..3)]]);
    let values: [&[u8]; 3] = [b"", b"a, b", "Zürich".as_bytes()];
    let names = ["accept", "cookie", "x-a"]
        .into_iter()
        .take(random.usize(..4));
    let fields = names.map(|name| (name.to_owned(), values[random.usize(..3)].to_vec()));
    let request = Request {
        headers: fields.collect(),
        method: one_of(random, "GET|HEAD|POST|POST|DELETE|PROPFIND").to_owned(),
        target: one_of(random, "/|/a?|/a/b?c=d&e|/%7e{}").to_owned(),
        body: Body::of(body.clone()),
        key: one_of(random, "k|a \"b\"").to_owned(),
    };
    let place = Place {
        sequence: Sequence(1),
        index: 0,
        time: UnixMillis(random.u64(..)),
        until: UnixMillis(0),
    };
    let stamp = Stamp::new(Digest::of(b"batch"), place, random.u64(1..));
    let rules = RequestRules::new(FieldNames::default(), 1 << 20);
    let stamped = stamp.request(&Inputs::headers_alone(), &rules, "host", &request, body);
    stamped.expect("the request is valid")
}

fn response(random: &mut Rng) -> Vec<u8> {
    let mut text = match random.u8(..4) {
        0 => format!("{}\r\n", one_of(random, STATUS_LINES)),
        _ => "HTTP/1.1 200 OK\r\n".to_owned(),
    };
    for _ in 0..random.usize(..3) {
        text.extend([one_of(random, FIELDS), "\r\n"]);
    }
    text.push_str(&"X-Many: 1\r\n".repeat(if random.u8(..30) == 0 { 70 } else { 0 }));
    let lengths = match random.u8(..20) {
        0 => 8100..8300,
        _ => 0..30,
    };
    let body = "x".repeat(random.usize(lengths));
    let length = body.len();
    let rest = match random.u8(..8) {
        0 => format!("\r\n{body}"),
        1 => {
            format!("Transfer-Encoding: chunked\r\n\r\n{length:x};a\r\n{body}\r\n0\r\nX: 1\r\n\r\n")
        }
        2..5 => {
            format!("Transfer-Encoding: chunked\r\n\r\n1\r\n!\r\n{length:X}\r\n{body}\r\n0\r\n\r\n")
        }
        _ => format!("Content-Length: {length}\r\n\r\n{body}"),
    };
    let mut bytes = (text + &rest).into_bytes();
    let (at, byte) = (
        random.usize(..bytes.len()),
        b"\r\n :0f\0\xff"[random.usize(..8)],
    );
    match random.u8(..12) {
        0 => bytes.truncate(at),
        1 => bytes[at] = byte,
        2 => bytes.insert(at, byte),
        3 => drop(bytes.remove(at)),
        _ => {}
    }
    bytes
}

impl Case {
    fn new(seed: u64) -> Self {
        let random = &mut Rng::with_seed(seed);
        let request = request(random);
        Self {
            closes: !request.body().is_empty() && random.bool(),
            request,
            response: response(random),
            capacity: [100, 1 << 16, 1 << 16, 1 << 16][random.usize(..4)],
            piece: [7, 64, 1 << 16][random.usize(..3)],
            limit: [10, 1 << 20, 1 << 20][random.usize(..3)],
        }
    }

    /// Reads a request of this length, responds, and returns all that it was sent.
    async fn app(&self, mut stream: DuplexStream, length: usize) -> io::Result<Vec<u8>> {
        let mut request = vec![0; length];
        stream.read_exact(&mut request).await?;
        for piece in self.response.chunks(self.piece) {
            // The executor stops reading at a malformed response.
            let _ = stream.write_all(piece).await;
            tokio::task::yield_now().await;
        }
        stream.shutdown().await?;
        stream.read_to_end(&mut request).await?;
        Ok(request)
    }

    async fn with_library(&self, connection: PlainConnection<DuplexStream>) -> hyper::Result<Got> {
        let mut request = self.request.clone().map(Full::new);
        if self.closes {
            let close = HeaderValue::from_static("close");
            request.headers_mut().insert(header::CONNECTION, close);
        }
        let mut sender = handshake(connection.hand_over(), Behavior::LATEST).await?;
        let (head, body) = sender.send_request(request).await?.into_parts();
        Ok(Ok((
            head.status,
            head.headers,
            body.collect().await?.to_bytes(),
        )))
    }

    /// Returns what the app got, what the executor got, and whether the response was plain.
    async fn call(&self, tries_plain: bool) -> (Vec<u8>, Got, bool) {
        let (ours, theirs) = tokio::io::duplex(self.capacity);
        let (head, body) = (
            Head::of(&self.request, self.request.body().len()),
            self.request.body(),
        );
        let [fields, close, framing] = head.parts(self.closes);
        let parts = [fields, close, framing, body];
        let executor = async {
            let (mut connection, is_head) =
                (PlainConnection::new(ours), self.request.method() == "HEAD");
            if tries_plain
                && let Some(plain) = connection.exchange(parts, is_head, self.limit).await
            {
                assert!(plain.body_bytes() <= self.limit);
                let AppBody::Whole(body) = plain.response.body else {
                    panic!("a plain body is whole");
                };
                return (
                    Ok((plain.response.status, plain.response.headers, body)),
                    true,
                );
            }
            let got = self.with_library(connection).await;
            (
                got.unwrap_or_else(|it| Err(discriminant(&CallFailure::of(it)))),
                false,
            )
        };
        let (sent, (got, is_plain)) =
            tokio::join!(self.app(theirs, parts.concat().len()), executor);
        (sent.expect("the app gets a whole request"), got, is_plain)
    }
}

#[tokio::test]
async fn a_call_is_the_same_with_and_without_the_http_library() {
    let (mut plain, mut failed) = (0, 0);
    for seed in 0..CASES {
        let case = Case::new(seed);
        let (expected_request, expected, _) = case.call(false).await;
        let (request, got, is_plain) = case.call(true).await;
        let [request, expected_request] = [request, expected_request].map(Bytes::from);
        assert_eq!(request, expected_request, "seed {seed}");
        // The library calls a malformed head without an end unreadable or broken, depending on how
        // its bytes arrive. A hand-over joins the first pieces.
        if got != expected {
            let joined = Case {
                capacity: 1 << 16,
                piece: 1 << 16,
                ..Case::new(seed)
            };
            let context = format!("seed {seed}: {}", case.response.escape_ascii());
            assert!(got.is_err() && expected.is_err(), "{context}");
            assert_eq!(got, joined.call(false).await.1, "{context}");
        }
        (plain, failed) = (
            plain + u64::from(is_plain),
            failed + u64::from(got.is_err()),
        );
    }
    assert!(
        plain > CASES / 10 && failed > CASES / 10,
        "{plain} plain, {failed} failed"
    );
}

#[test]
fn what_the_executor_decides_about_is_not_plain() {
    let read = |field: &str| {
        let text = format!("HTTP/1.1 200 OK\r\n{field}\r\ncontent-length: 0\r\n\r\n");
        plain::response(text.as_bytes(), false).map(|it| it.is_open)
    };
    assert_eq!(read("Connection: keep-alive"), Ok(true));
    assert_eq!(read("Connection: Close"), Ok(false));
    for field in [
        "Content-Encoding: gzip",
        "Content-Type: Text/Event-Stream; a=b",
    ] {
        assert_eq!(read(field), Err(NotPlain::Unusual), "{field}");
    }
}
