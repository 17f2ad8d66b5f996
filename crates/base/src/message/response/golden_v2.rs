//! Pins what behavior version 2 adds to the ordered and certified bytes. Once a release has
//! written them, a change needs a new version.
//!
//! Old data: replays and audits compare with these bytes.

use std::path::Path;

use bytes::Bytes;
use byzantine_consensus::{
    Answer, Disagreement, PromisedAnswer, Request, Sequence, UnixMillis, VerdictWriter as _,
};
use byzantine_proof::{FieldNames, ServiceName};

use super::{AppBody, AppResponse, Place, Responder};
use crate::config::Behavior;
use crate::message::request::RequestRules;

const PLACE: Place = Place {
    sequence: Sequence(7),
    index: 1,
    time: UnixMillis(1_700_000_000_000),
    until: UnixMillis(1_700_004_200_000),
};

fn rules() -> RequestRules {
    RequestRules::new(FieldNames::default(), 1000).of_version(Behavior::V2)
}

fn request() -> Request {
    let sent = http::Request::get("/orders")
        .header("host", "localhost:8080")
        .header("origin", "http://localhost:8080")
        .header("idempotency-key", "order:1")
        .header("cookie", "city=Zürich")
        .header("sentry-trace", "1")
        .header("x-scheme", "https");
    let (head, ()) = sent.body(()).unwrap().into_parts();
    rules().canonicalise(&head, Bytes::new()).unwrap()
}

fn response(status: u16, field: &str, body: &'static str) -> AppResponse {
    let built = http::Response::builder()
        .status(status)
        .header("etag", field);
    let (head, ()) = built.body(()).unwrap().into_parts();
    AppResponse {
        status: head.status,
        headers: head.headers,
        body: AppBody::Whole(body.into()),
    }
}

fn answers() -> Vec<Answer> {
    let service = ServiceName::parse("shop.default.cluster.local").unwrap();
    let (responder, request) = (Responder::new(service, rules(), []), request());
    let answer = |response| responder.answer(PLACE, &request, response);
    let verdict = |lost, responses: Vec<AppResponse>| {
        let promised = |Answer { leaf, fields, .. }| PromisedAnswer {
            index: 1,
            leaf,
            fields,
        };
        let shown: Vec<_> = responses.into_iter().map(answer).map(promised).collect();
        let answers = shown.len();
        responder.verdict(
            PLACE,
            &request,
            &Disagreement {
                answers,
                lost,
                shown,
            },
        )
    };
    vec![
        answer(response(200, &"x".repeat(32 << 10), "")),
        responder.dropped(PLACE, &request),
        responder.event_stream(PLACE, &request),
        verdict(3, vec![]),
        verdict(1, vec![response(500, "1", "a"), response(500, "1", "b")]),
        verdict(1, vec![response(200, "1", "a"), response(404, "2", "a")]),
    ]
}

#[test]
fn version_2_certifies_what_the_golden_file_has() {
    let mut text = format!("{}\n", request().encode().escape_ascii());
    for Answer {
        leaf,
        fields,
        content,
    } in answers()
    {
        text += &String::from_utf8([&b"\n"[..], &leaf, &fields, &content, b"\n"].concat()).unwrap();
    }
    let golden = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden/certified-v2.txt");
    if std::env::var_os("BYZANTINE_REWRITE").is_some() {
        std::fs::write(&golden, &text).unwrap();
    }
    assert_eq!(text, std::fs::read_to_string(golden).unwrap());
}
