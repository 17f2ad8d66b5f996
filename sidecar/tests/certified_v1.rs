//! Pins what a service with behavior version 1 orders and certifies, byte for byte.
//!
//! The text of a certified error is hashed into its leaf. If it changed, replicas of two releases
//! would disagree during an upgrade. Release c1146d4 wrote `golden/certified-v1.txt` by running this
//! file, so `BYZANTINE_REWRITE` does not apply: a new response needs a new behavior version.
//!
//! Old data: replays and audits compare with these bytes.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::fmt::Write as _;
use std::path::Path;

use bytes::Bytes;
use byzantine_base::config::Behavior;
use byzantine_base::message::request::RequestRules;
use byzantine_base::message::response::{AppBody, AppResponse, Responder};
use byzantine_consensus::{
    Answer, Body, Disagreement, Place, PromisedAnswer, Request, Sequence, UnixMillis,
    VerdictWriter as _,
};
use byzantine_proof::{Digest, FieldNames, ServiceName};
use http::{HeaderName, HeaderValue, StatusCode};

const MAX_BODY_BYTES: usize = 10_000;

const PLACE: Place = Place {
    sequence: Sequence(7),
    index: 1,
    time: UnixMillis(1_700_000_000_000),
    until: UnixMillis(1_700_004_200_000),
};

/// `hello`, compressed with gzip.
const GZIP: &[u8] =
    b"\x1f\x8b\x08\0\0\0\0\0\0\x03\xcb\x48\xcd\xc9\xc9\x07\0\x86\xa6\x10\x36\x05\0\0\0";

/// Longer lines are recorded as their start and their digest.
const LINE_BYTES: usize = 1000;

#[test]
fn version_1_certifies_what_release_c1146d4_certified() {
    let mut record = Record::default();
    keys(&mut record);
    refused_request_lines(&mut record);
    refused_request_fields(&mut record);
    request_limits(&mut record);
    usable_responses(&mut record);
    unusable_responses(&mut record);
    disagreements(&mut record);
    ordered_requests(&mut record);

    let actual = Path::new(env!("CARGO_TARGET_TMPDIR")).join("certified-v1.txt");
    std::fs::write(&actual, &record.0).unwrap();
    let golden = include_str!("../../crates/base/tests/golden/certified-v1.txt");
    for (ours, released) in record.0.split("\n== ").zip(golden.split("\n== ")) {
        assert!(
            ours == released,
            "today:\n{ours}\nthe release:\n{released}\nall cases are in {}",
            actual.display()
        );
    }
    assert_eq!(record.0.len(), golden.len(), "the number of cases differs");
}

fn keys(record: &mut Record) {
    for method in ["POST", "GET", "HEAD"] {
        let request = request(method, "/orders");
        let reused = responder().reused(PLACE, &request, (Sequence(3), 2));
        record.answer(&format!("key reused, {method}"), &reused);
        let expired = responder().late(PLACE, &request);
        record.answer(&format!("key expired, {method}"), &expired);
    }
    let invalid = request("POST", "//orders");
    let reused = responder().reused(PLACE, &invalid, (Sequence(3), 2));
    record.answer("key reused by an invalid request", &reused);
    let expired = responder().late(PLACE, &invalid);
    record.answer("key expired on an invalid request", &expired);
}

/// Only a faulty gateway orders the requests that are refused here and in the next two functions.
fn refused_request_lines(record: &mut Record) {
    for method in ["CONNECT", "TRACE", "GE(T", "PURGE"] {
        record.admission(&format!("method {method}"), &request(method, "/"));
    }
    let targets = [
        "orders",
        "//orders",
        "/a/../b",
        "/a/%2E/b",
        "/a#b",
        "/a?b#c",
        "/a b",
        "/caf\u{e9}",
        "/a?q=caf\u{e9}",
        "/a?",
        "/a?q={x}|[y]",
        "/snapshot",
        "/SNAP%73hot/",
    ];
    for target in targets {
        let name = format!("target {}", target.escape_default());
        record.admission(&name, &request("POST", target));
    }
    record.admission("HEAD with an invalid target", &request("HEAD", "//orders"));
    for key in ["", "caf\u{e9}", "a \"quoted\\\" key"] {
        let name = format!("key `{}`", key.escape_default());
        record.admission(&name, &with_key(key));
    }
}

fn refused_request_fields(record: &mut Record) {
    let fields: [(&str, &[u8]); 29] = [
        ("x-city", b"Z\xc3\xbcrich"),
        ("cookie", b"city=Z\xfcrich"),
        ("authorization", b"Basic \xff"),
        ("x-control", b"a\x7fb"),
        ("x-padded", b" a"),
        ("x-tab", b"a\tb"),
        ("x-empty", b""),
        ("X-Upper", b"1"),
        ("x(name", b"1"),
        ("byzantine-ordinal", b"1"),
        ("byzantine_time", b"1"),
        ("byzantine-host", b"localhost"),
        ("host", b"localhost"),
        ("x-forwarded-host", b"localhost"),
        ("x-forwarded-proto", b"https"),
        ("idempotency-key", b"k"),
        ("content-length", b"0"),
        ("transfer-encoding", b"chunked"),
        ("origin", b"http://localhost"),
        ("referer", b"http://localhost/"),
        ("cache-control", b"no-cache"),
        ("sec-fetch-site", b"none"),
        ("x-dropped", b"1"),
        ("x-stainless-retry-count", b"1"),
        ("x-amzn-trace-id", b"Root=1"),
        ("accept", b"text/event-stream"),
        ("content-digest", b"sha-256=1"),
        ("content-digest", b"sha-256=:AAAA:"),
        ("content-digest", b"sha-512=:AAAA:"),
    ];
    for (name, value) in fields {
        let case = format!("request field {name}: {}", value.escape_ascii());
        record.admission(&case, &with_fields([(name.to_owned(), value.to_vec())]));
    }
    for names in [["b", "a"], ["a", "a"]] {
        let fields = names.map(|name| (name.to_owned(), b"1".to_vec()));
        record.admission(&format!("request fields {names:?}"), &with_fields(fields));
    }
    let long_name = with_fields([("X".repeat(700), b"1".to_vec())]);
    record.admission("a detail that is truncated", &long_name);
}

/// Each limit, and one more.
fn request_limits(record: &mut Record) {
    for (extra, side) in [(0, "at"), (1, "over")] {
        let numbered = (0..100 + extra).map(|number| (format!("x{number:03}"), b"1".to_vec()));
        let body = Body::of(Bytes::from(vec![b'b'; MAX_BODY_BYTES + extra]));
        let target = format!("/{}", "t".repeat(8191 + extra));
        let cases = [
            ("method", request(&"M".repeat(32 + extra), "/")),
            ("target", request("GET", &target)),
            ("key", with_key(&"k".repeat(128 + extra))),
            ("field count", with_fields(numbered)),
            (
                "field names",
                with_fields([("n".repeat(1023 + extra), b"1".to_vec())]),
            ),
            (
                "field bytes",
                with_fields([("x".to_owned(), vec![b'v'; 16_379 + extra])]),
            ),
            (
                "body",
                Request {
                    body,
                    ..request("POST", "/")
                },
            ),
        ];
        for (limit, request) in cases {
            record.admission(&format!("{limit} {side} the limit"), &request);
        }
    }
}

fn usable_responses(record: &mut Record) {
    let state = format!("sha-256=:{}:", Digest::of(b"state").to_base64());
    let fields: [(&str, &[u8]); 18] = [
        ("access-control-allow-origin", b"*"),
        ("age", b"1"),
        ("alt-svc", b"clear"),
        ("byzantine-state", state.as_bytes()),
        ("connection", b"close, x-hop"),
        ("content-length", b"5"),
        ("date", b"Tue, 14 Nov 2023 22:13:20 GMT"),
        ("location", b"http://localhost/next"),
        ("server", b"app"),
        ("server-timing", b"db;dur=1"),
        ("set-cookie", b"b=1"),
        ("set-cookie", b"a=1"),
        ("via", b"1.1 proxy"),
        ("x-city", b"Z\xc3\xbcrich"),
        ("x-hop", b"1"),
        ("x-pod", b"pod-1"),
        ("x-request-id", b"1"),
        ("x-runtime", b"0.1"),
    ];
    record.response("fields", "GET", response(200, &fields, b"hello"));
    record.response("fields, HEAD", "HEAD", response(200, &fields, b""));
    for status in [204, 205, 304, 500, 999] {
        let name = format!("status {status}");
        record.response(&name, "POST", response(status, &[], b"hello"));
    }
    let coded: [(&str, &[u8]); 4] = [
        ("cache-control", b"max-age=1"),
        ("content-encoding", b"gzip"),
        ("content-md5", b"AAAA"),
        ("etag", b"\"v1\""),
    ];
    record.response("gzip", "GET", response(200, &coded, GZIP));
    let stream: [(&str, &[u8]); 1] = [("content-type", b"text/event-stream")];
    record.response(
        "event stream",
        "GET",
        response(200, &stream, b"data: 1\n\n"),
    );
}

fn unusable_responses(record: &mut Record) {
    for method in ["POST", "HEAD"] {
        let unreadable = responder().unreadable(PLACE, &request(method, "/orders"));
        record.answer(&format!("unreadable response, {method}"), &unreadable);
    }
    record.response("status 101", "GET", response(101, &[], b""));
    for length in [MAX_BODY_BYTES, MAX_BODY_BYTES + 1] {
        let name = format!("body of {length} bytes");
        record.response(&name, "GET", response(200, &[], &vec![b'b'; length]));
    }
    let truncated = AppResponse {
        body: AppBody::TooLarge,
        ..response(200, &[], b"")
    };
    record.response("body too large to read", "GET", truncated);
    let codings: [(u16, &[u8], &[u8]); 5] = [
        (206, b"gzip", GZIP),
        (200, b"gzip", b"corrupt"),
        (200, b"gzip, gzip", GZIP),
        (200, b"br", b"x"),
        (200, b"caf\xe9", b"x"),
    ];
    for (status, coding, body) in codings {
        let name = format!("status {status}, coding {}", coding.escape_ascii());
        let fields = [("content-encoding", coding)];
        record.response(&name, "GET", response(status, &fields, body));
    }
    let empty = responder().answer(PLACE, &request("GET", "/orders"), long_field(1));
    let fitting = 4096 - empty.fields.len() + 1;
    record.response("field block at the limit", "GET", long_field(fitting));
    record.response("field block over the limit", "GET", long_field(fitting + 1));

    // The names of dropped fields leave no room for the request's lines in the error's block.
    let names = FieldNames::new(["d".repeat(4096).as_str()]).unwrap();
    let crowded = Responder::new(
        service(),
        RequestRules::new(names, MAX_BODY_BYTES).of_version(Behavior::V1),
        [],
    );
    let answer = crowded.answer(PLACE, &request("GET", "/"), response(200, &[], b""));
    record.answer("field block filled by dropped names", &answer);
}

fn disagreements(record: &mut Record) {
    let many: Vec<String> = (0..20).map(|number| format!("x{number:02}")).collect();
    let many: Vec<(&str, &[u8])> = many.iter().map(|name| (&**name, &b"1"[..])).collect();
    let etag: [(&str, &[u8]); 1] = [("etag", b"1")];
    let first = || promised(response(200, &[], b"a"));
    let without_fields = PromisedAnswer {
        fields: Bytes::new(),
        ..promised(response(200, &etag, b"a"))
    };
    let cases = [
        ("nothing", first()),
        ("status", promised(response(201, &[], b"a"))),
        ("content", promised(response(200, &[], b"b"))),
        ("one field", promised(response(200, &etag, b"a"))),
        ("20 fields", promised(response(200, &many, b"a"))),
        ("everything", promised(response(201, &many[..2], b"b"))),
        ("fields that are not shown", without_fields),
    ];
    for (name, other) in cases {
        let disagreement = Disagreement {
            answers: 3,
            lost: 1,
            shown: vec![first(), other],
        };
        let verdict = responder().verdict(PLACE, &request("POST", "/orders"), &disagreement);
        record.answer(&format!("replicas differ in {name}"), &verdict);
    }
    for method in ["POST", "HEAD"] {
        let lost = Disagreement {
            lost: 3,
            ..Disagreement::default()
        };
        let verdict = responder().verdict(PLACE, &request(method, "/orders"), &lost);
        record.answer(&format!("all responses lost, {method}"), &verdict);
    }
}

/// A retry at a gateway of another release must have the same id.
fn ordered_requests(record: &mut Record) {
    for key in ["order-1", "\"order-1\""] {
        let sent = http::Request::post("/orders?page=2")
            .header("idempotency-key", key)
            .header("host", "localhost:8080")
            .header("x-forwarded-host", "localhost:8443")
            .header("x-forwarded-proto", "https")
            .header("content-length", "0")
            .header("cookie", "b=1")
            .header("cookie", "a=1")
            .header("origin", "http://localhost:8080")
            .header("referer", "http://localhost:8080/")
            .header("x-dropped", "1")
            .header("x-stainless-retry-count", "1");
        let (head, ()) = sent.body(()).unwrap().into_parts();
        let ordered = rules().canonicalise(&head, Bytes::new()).unwrap();
        record.heading(&format!("ordered request with the key {key}"));
        record.lines(&ordered.encode());
        record.lines(ordered.id().0.to_base64().as_bytes());
    }
}

/// The cases as text, in the format of the golden file.
#[derive(Default)]
struct Record(String);

impl Record {
    fn admission(&mut self, name: &str, request: &Request) {
        match responder().admit(PLACE, request) {
            Ok(base) => {
                self.heading(&format!("{name}: admitted"));
                self.lines(base.digest.to_base64().as_bytes());
                self.lines(base.fields.to_string().as_bytes());
            }
            Err(refusal) => self.answer(&format!("{name}: refused"), &refusal),
        }
    }

    fn response(&mut self, name: &str, method: &str, response: AppResponse) {
        let answer = responder().answer(PLACE, &request(method, "/orders"), response);
        self.answer(&format!("response with {name}"), &answer);
    }

    fn answer(&mut self, name: &str, answer: &Answer) {
        self.heading(name);
        for part in [&answer.leaf, &answer.fields, &answer.content] {
            self.lines(part);
        }
    }

    fn heading(&mut self, name: &str) {
        writeln!(self.0, "\n== {}", name.trim_end()).unwrap();
    }

    fn lines(&mut self, bytes: &[u8]) {
        let lines = bytes.split(|byte| *byte == b'\n');
        for line in lines.filter(|line| !line.is_empty()) {
            let shown = if line.len() > LINE_BYTES {
                let digest = Digest::of(line).to_base64();
                format!("{}... {digest}", line[..40].escape_ascii())
            } else {
                line.escape_ascii().to_string().replace("\\\"", "\"")
            };
            writeln!(self.0, "{shown}").unwrap();
        }
    }
}

fn service() -> ServiceName {
    ServiceName::parse("shop.default.cluster.local").unwrap()
}

fn rules() -> RequestRules {
    let dropped = FieldNames::new(["x-dropped"]).unwrap();
    RequestRules::new(dropped, MAX_BODY_BYTES)
        .of_version(Behavior::V1)
        .reserving(Some("/snapshot"))
}

fn responder() -> Responder {
    Responder::new(service(), rules(), ["x-pod"])
}

fn request(method: &str, target: &str) -> Request {
    Request {
        method: method.to_owned(),
        target: target.to_owned(),
        headers: vec![("accept".to_owned(), b"*/*".to_vec())],
        body: Body::of(Bytes::new()),
        key: "order-1".to_owned(),
    }
}

fn with_key(key: &str) -> Request {
    Request {
        key: key.to_owned(),
        ..request("POST", "/orders")
    }
}

fn with_fields(fields: impl IntoIterator<Item = (String, Vec<u8>)>) -> Request {
    Request {
        headers: fields.into_iter().collect(),
        ..request("GET", "/orders")
    }
}

fn response(status: u16, fields: &[(&str, &[u8])], body: &[u8]) -> AppResponse {
    let field = |(name, value): &(&str, &[u8])| {
        let name = HeaderName::from_bytes(name.as_bytes()).unwrap();
        (name, HeaderValue::from_bytes(value).unwrap())
    };
    AppResponse {
        status: StatusCode::from_u16(status).unwrap(),
        headers: fields.iter().map(field).collect(),
        body: AppBody::Whole(Bytes::copy_from_slice(body)),
    }
}

fn long_field(length: usize) -> AppResponse {
    response(200, &[("x-long", &vec![b'v'; length])], b"")
}

fn promised(response: AppResponse) -> PromisedAnswer {
    let answer = responder().answer(PLACE, &request("POST", "/orders"), response);
    PromisedAnswer {
        index: 1,
        leaf: answer.leaf,
        fields: answer.fields,
    }
}
