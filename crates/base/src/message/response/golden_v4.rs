//! Pins what behavior version 4 changes in the certified bytes. A change needs a new version.
//!
//! Old data: replays and audits compare with these bytes.

use byzantine_consensus::UnixMillis;
use byzantine_proof::FieldNames;

use super::*;
use crate::config::Behavior;

const PLACE: Place = Place {
    sequence: Sequence(7),
    index: 1,
    time: UnixMillis(1_700_000_000_000),
    until: UnixMillis(1_700_004_200_000),
};

/// The responders of behavior versions 3 and 4.
fn responders() -> [Responder; 2] {
    [Behavior::V3, Behavior::V4].map(|version| {
        let rules = RequestRules::new(FieldNames::default(), 1000);
        let service = ServiceName::parse("shop.default.cluster.local").unwrap();
        Responder::new(service, rules.of_version(version), [])
    })
}

fn request(target: &str, field: &str) -> Request {
    Request {
        method: "POST".to_owned(),
        target: target.to_owned(),
        headers: vec![(field.to_owned(), b"1".to_vec())],
        body: Body::of(Bytes::new()),
        key: "k".to_owned(),
    }
}

fn leaf(answer: &Answer) -> ResponseLeaf {
    ResponseLeaf::parse(std::str::from_utf8(&answer.leaf).unwrap()).unwrap()
}

fn detail(answer: &Answer) -> String {
    let problem: serde_json::Value = serde_json::from_slice(&answer.content).unwrap();
    problem["detail"].as_str().unwrap().to_owned()
}

fn coded(responder: &Responder, lines: &[&'static str]) -> Answer {
    let field = |line: &&'static str| (header::TRANSFER_ENCODING, line.parse().unwrap());
    let response = AppResponse {
        status: StatusCode::OK,
        headers: lines.iter().map(field).collect(),
        body: AppBody::Whole("body".into()),
    };
    responder.answer(PLACE, &request("/", "x"), response)
}

#[test]
fn a_transfer_coding_that_was_not_undone_makes_a_502() {
    let statuses = |lines| responders().map(|it| leaf(&coded(&it, lines)).status);
    for lines in [&[][..], &["Chunked"], &["identity"], &["identity, chunked"]] {
        assert_eq!(statuses(lines), [200, 200], "{lines:?}");
    }
    for lines in [
        &["gzip"][..],
        &["gzip", "chunked"],
        &["chunked, identity"],
        &["chunked", "chunked"],
    ] {
        assert_eq!(statuses(lines), [200, 502], "{lines:?}");
    }
}

#[test]
fn a_407_makes_a_502() {
    let response = AppResponse {
        status: StatusCode::PROXY_AUTHENTICATION_REQUIRED,
        headers: HeaderMap::new(),
        body: AppBody::Whole(Bytes::new()),
    };
    let answers = responders().map(|it| it.answer(PLACE, &request("/", "x"), response.clone()));
    assert_eq!(answers.map(|it| leaf(&it).status), [407, 502]);
}

#[test]
fn a_422_about_a_call_under_other_settings_verifies_for_no_request() {
    let request = request("/", "x");
    for (first_use, verifies) in [(5, [true, false]), (6, [true, true])] {
        let found = responders().map(|mut responder| {
            responder.set_earlier_identities(Sequence(5));
            let answer = responder.reused(PLACE, &request, (Sequence(first_use), 0));
            leaf(&answer).request == responder.rules().check(&request).unwrap().digest
        });
        assert_eq!(found, verifies);
    }
}

#[test]
fn the_new_problems_keep_their_text() {
    let [_, responder] = responders();
    let refused = |target, field| *responder.admit(PLACE, &request(target, field)).unwrap_err();
    let answers = [
        refused("/?", "x"),
        refused("/", "byzantine.time"),
        coded(&responder, &["gzip", "chunked"]),
    ];
    assert_eq!(
        answers.each_ref().map(detail),
        [
            "The target has an empty query, which no digest covers.",
            "The header field `byzantine.time` could be read as `byzantine-time`, which a client \
             cannot send to the application. Rename it.",
            "The application executed the request, but its response is unusable. It has the \
             transfer coding `gzip,chunked`; only `chunked` is decoded.",
        ]
    );
    assert_eq!(
        answers.each_ref().map(|it| leaf(it).status),
        [400, 400, 502]
    );
}
