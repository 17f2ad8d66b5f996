//! Pins the certified 502s of behavior version 8. Once a release has written them, a change needs a
//! new version.
//!
//! Old data: replays and audits compare with these bytes.

use std::path::Path;

use byzantine_consensus::{Body, Sequence, UnixMillis};
use byzantine_proof::{FieldNames, ServiceName};

use super::*;
use crate::config::Behavior;
use crate::message::request::RequestRules;
use crate::message::response::{AppBody, AppResponse};

const PLACE: Place = Place {
    sequence: Sequence(7),
    index: 1,
    time: UnixMillis(1_700_000_000_000),
    until: UnixMillis(1_700_004_200_000),
};

/// The 502 for so many responses and lost answers, of which PROMISEs show these statuses and bodies.
/// A 502 among them stands for a dropped connection.
fn verdict(answers: usize, lost: usize, shown: &[(u16, &'static str)], differs: bool) -> String {
    let rules = RequestRules::new(FieldNames::default(), 1000);
    let rules = rules.of_version(Behavior::V8);
    let service = ServiceName::parse("shop.default.cluster.local").unwrap();
    let responder = Responder::new(service, rules, []);
    let request = Request {
        method: "POST".to_owned(),
        target: "/orders".to_owned(),
        headers: vec![],
        body: Body::of(bytes::Bytes::new()),
        key: "k".to_owned(),
    };
    let promised = |&(status, body): &(u16, &'static str)| {
        let response = AppResponse {
            status: status.try_into().unwrap(),
            headers: http::HeaderMap::new(),
            body: AppBody::Whole(body.into()),
        };
        let Answer { leaf, fields, .. } = match status {
            502 => responder.dropped(PLACE, &request),
            _ => responder.answer(PLACE, &request, response),
        };
        PromisedAnswer {
            index: 1,
            leaf,
            fields,
        }
    };
    let why = Disagreement {
        answers,
        lost,
        shown: shown.iter().map(promised).collect(),
    };
    let it = responder.verdict_without_quorum(PLACE, &request, &why, differs);
    String::from_utf8([&it.leaf[..], &it.fields, &it.content, b"\n"].concat()).unwrap()
}

#[test]
fn version_8_certifies_what_the_golden_file_has() {
    let equal = [(200, "a"); 2];
    let cases = [
        ("no-response", verdict(0, 3, &[], false)),
        ("no-response", verdict(1, 2, &[(502, "")], false)),
        ("too-few-responses", verdict(2, 1, &equal, false)),
        ("replicas-differ", verdict(2, 1, &equal, true)),
        ("replicas-differ", verdict(2, 1, &[], true)),
        (
            "replicas-differ",
            verdict(2, 1, &[(200, "a"), (404, "b")], true),
        ),
        (
            "application-error",
            verdict(2, 1, &[(500, "a"), (500, "b")], true),
        ),
        (
            "replicas-differ",
            verdict(3, 0, &[(500, "a"), (500, "b")], true),
        ),
    ];
    for (kind, text) in &cases {
        assert!(text.contains(&format!("/problems/{kind}\"")), "{text}");
        assert!(text.contains(MAY_HAVE_RUN), "{text}");
    }
    let text = cases.map(|(_, text)| text).join("\n");
    let golden = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden/certified-v8.txt");
    if std::env::var_os("BYZANTINE_REWRITE").is_some() {
        std::fs::write(&golden, &text).unwrap();
    }
    assert_eq!(text, std::fs::read_to_string(golden).unwrap());
}
