//! Requests that a verifier cannot tell apart must be one request to the replicas.

use std::collections::BTreeMap;

use byzantine_proof::Digest;
use fastrand::Rng;

use super::*;

const CASES: usize = 20_000;

const TARGET_PARTS: [&str; 8] = ["/", "a", "?", "?", "%3F", "%3f", "&", "#"];
const NAMES: [&str; 12] = [
    "authorization",
    "content-type",
    "content_type",
    "cookie",
    "x-a",
    "x_a",
    "X-A",
    "x-debug",
    "x_debug",
    "grpc_timeout",
    "connection",
    "accept-encoding",
];
const VALUE_PARTS: [&[u8]; 7] = [b"a", b", ", b"; ", b" ", b"\t", b"\xe4", b":5A==:"];

fn rules() -> RequestRules {
    RequestRules::new(FieldNames::new(["x-debug"]).unwrap(), 100)
}

fn some<T: Copy>(random: &mut Rng, parts: &[T], most: usize) -> Vec<T> {
    let count = random.usize(..=most);
    let pick = |_| parts[random.usize(..parts.len())];
    (0..count).map(pick).collect()
}

/// What a faulty gateway may order. There are few parts, so that similar requests meet.
fn any_request(random: &mut Rng) -> Request {
    let names = some(random, &NAMES, 2).into_iter();
    let field = |name: &str| (name.to_owned(), some(random, &VALUE_PARTS, 2).concat());
    let request = Request {
        headers: names.map(field).collect(),
        method: ["POST", "post"][random.usize(..2)].to_owned(),
        target: format!("/{}", some(random, &TARGET_PARTS, 2).concat()),
        body: Body::of(some(random, b"a", 1).into()),
        key: ["k", "\"k\""][random.usize(..2)].to_owned(),
    };
    match random.u8(..3) {
        0 => request,
        length => request.with_context(vec![random.u8(..2); length.into()]),
    }
}

/// The pairs of canonical requests with equal digests and different identities.
fn twins(rules: &RequestRules) -> Vec<[Request; 2]> {
    let (mut random, mut twins, mut met) = (Rng::with_seed(4), Vec::new(), 0);
    let mut seen = BTreeMap::<[Digest; 2], Request>::new();
    for request in (0..CASES).map(|_| any_request(&mut random)) {
        let Ok(base) = rules.check(&request) else {
            continue;
        };
        if let Some(other) = seen.insert([base.digest, base.fields.digest], request.clone()) {
            met += 1;
            twins.extend((other.identity() != request.identity()).then_some([other, request]));
        }
    }
    assert!(met > CASES / 10, "only {met} requests met another");
    twins
}

/// Old data: logs of version 3 can hold such twins.
#[test]
fn equal_digests_mean_equal_identities_from_version_4() {
    assert_eq!(twins(&rules()).first(), None);

    let earlier = twins(&rules().of_version(Behavior::V3));
    assert!(!earlier.is_empty());
    for pair in earlier {
        assert!(
            pair.iter().any(|it| has_empty_query(&it.target)),
            "{pair:?}"
        );
    }
}

#[test]
fn a_gateway_removes_an_empty_query_from_version_4() {
    for (sent, ordered) in [
        ("/a?", "/a"),
        ("http://b?", "/"),
        ("/a??", "/a??"),
        ("/a?b?", "/a?b?"),
    ] {
        let (head, ()) = http::Request::get(sent).body(()).unwrap().into_parts();
        let request = rules().canonicalise(&head, Bytes::new());
        assert_eq!(request.unwrap().target, ordered);
    }
}

/// Old data: logs of version 3 can hold such fields.
#[test]
fn replicas_refuse_lookalikes_of_removed_fields_from_version_4() {
    let removed = [
        "byzantine.time",
        "x.forwarded.proto",
        "idempotency~key",
        "x.debug",
    ];
    for name in removed.into_iter().chain(["x.note", "x_note", "byzantine"]) {
        let request = Request {
            method: "GET".to_owned(),
            target: "/".to_owned(),
            headers: vec![(name.to_owned(), b"1".to_vec())],
            body: Body::of(Bytes::new()),
            key: "k".to_owned(),
        };
        assert!(
            rules().of_version(Behavior::V3).check(&request).is_ok(),
            "{name}"
        );
        let checked = rules().check(&request);
        assert_eq!(checked.is_err(), removed.contains(&name), "{name}");
    }
}
