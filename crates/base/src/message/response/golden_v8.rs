//! Pins which contents behavior version 8 rewrites, and which of their fields it certifies.
//!
//! Old data: replays and audits compare with these bytes.

use byzantine_consensus::UnixMillis;
use byzantine_proof::FieldNames;

use super::*;
use crate::config::Behavior;

const SENT: &str = "0008NAK\n0009\u{2}abcd0009\u{1}PACK0006\u{1}x0000";
const CUT: &str = "0008NAK\n000a\u{1}PACKx0000";

const FETCH: &str = "application/x-git-upload-pack-request";
const PUSH: &str = "application/x-git-receive-pack-request";

const DIGESTS: [&str; 6] = [
    "content-digest",
    "content-md5",
    "digest",
    "identity-digest",
    "repr-digest",
    "unencoded-digest",
];

/// The content that is certified for the packets of a fetch, the number of its digests, and its `ETag`.
fn certified(behavior: Behavior, method: &str, media_type: &str, sent: &str) -> [String; 3] {
    let rules = RequestRules::new(FieldNames::default(), 1000);
    let rules = rules.of_version(behavior);
    let responder = Responder::new(ServiceName::parse("a.b.c").unwrap(), rules, []);
    let request = Request {
        method: method.to_owned(),
        target: "/log.git/git-upload-pack".to_owned(),
        headers: vec![("content-type".to_owned(), media_type.into())],
        body: Body::of(Bytes::new()),
        key: "k".to_owned(),
    };
    let own = [
        ("content-type", "application/x-git-upload-pack-result"),
        ("etag", "\"1\""),
    ];
    let fields = DIGESTS.map(|name| (name, "1")).into_iter().chain(own);
    let fields = fields.map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap()));
    let response = AppResponse {
        status: StatusCode::OK,
        headers: fields.collect(),
        body: AppBody::Whole(sent.to_owned().into()),
    };
    let place = Place {
        sequence: Sequence(7),
        index: 1,
        time: UnixMillis(1000),
        until: UnixMillis(9000),
    };
    let answer = responder.answer(place, &request, response);
    let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).unwrap();
    let block = FieldBlock::parse(&text(&answer.fields)).unwrap();
    let digests = DIGESTS.iter().flat_map(|name| block.values(name)).count();
    let etag = block.values("etag").map(text).collect();
    [text(&answer.content), digests.to_string(), etag]
}

#[test]
fn only_the_response_to_the_matching_post_is_cut() {
    for (method, media_type) in [("GET", FETCH), ("POST", "text/plain"), ("POST", PUSH)] {
        let found = certified(Behavior::V8, method, media_type, SENT);
        assert_eq!(found, [SENT, "6", "\"1\""], "{method} {media_type}");
    }
}

#[test]
fn a_fetch_loses_its_digests_whether_or_not_its_packets_change() {
    for sent in [SENT, CUT] {
        let found = certified(Behavior::V8, "POST", FETCH, sent);
        assert_eq!(found, [CUT, "0", "W/\"1\""]);
    }
}

#[test]
fn versions_6_and_7_cut_every_response_of_that_type_and_keep_its_digests() {
    for behavior in [Behavior::V6, Behavior::V7] {
        for method in ["GET", "POST"] {
            assert_eq!(
                certified(behavior, method, FETCH, SENT),
                [CUT, "6", "\"1\""]
            );
        }
    }
}
