//! The proxy refuses the same requests as a gateway, with the same problem types and statuses.

use bytes::Bytes;
use byzantine_base::message::problem::{Problem as GatewayProblem, ProblemKind as Kind};
use byzantine_base::message::request::RequestRules;
use byzantine_gateway::Pages;
use byzantine_proof::FieldNames;
use http::request::Parts;
use http::{Request, Version};
use serde_json::Value;

use super::admission;
use super::problem::{self, Problem};
use crate::client::Key;

const PORT: u16 = 15000;

fn ours(problem: &Problem) -> [Value; 2] {
    ["type", "status"].map(|name| problem.document()[name].clone())
}

fn theirs(problem: &GatewayProblem) -> [Value; 2] {
    let document: Value = serde_json::from_slice(&problem.to_json()).unwrap();
    ["type", "status"].map(|name| document[name].clone())
}

/// One head for each combination of method, target and header values; `-` omits the header.
fn heads(methods: &[&str], targets: &[&str], headers: &[(&'static str, &[&str])]) -> Vec<Parts> {
    let mut heads = Vec::new();
    for method in methods {
        for target in targets {
            let request = Request::builder().method(*method).uri(*target).body(());
            heads.push(request.unwrap().into_parts().0);
        }
    }
    for (name, values) in headers {
        for head in std::mem::take(&mut heads) {
            for value in *values {
                let mut head = head.clone();
                if *value != "-" {
                    head.headers.insert(*name, value.parse().unwrap());
                }
                heads.push(head);
            }
        }
    }
    heads
}

#[test]
fn the_same_senders_are_refused() {
    let hosts = "- LocalHost:15000 [::1] a.localhost:9 evil.test localhost.evil.test a/b";
    let origins = "- null http://127.0.0.1:15000 http://localhost http://a.localhost:9 \
                   https://Shop.test http://evil.test:15000 http://[::1]";
    let [hosts, origins] = [hosts, origins].map(|list| list.split(' ').collect::<Vec<_>>());
    let sites = ["-", "same-origin", "none", "same-site", "cross-site"];
    let headers: [(&str, &[&str]); 4] = [
        ("host", &hosts),
        ("origin", &origins),
        ("sec-fetch-site", &sites),
        ("x-forwarded-host", &["-", "shop.test , b", "b, shop.test"]),
    ];
    let targets = ["/", "http://localhost/", "http://shop.test/"];
    let gateway = Pages::new(Vec::new(), vec![PORT]);
    for head in heads(&["GET", "OPTIONS", "POST"], &targets, &headers) {
        assert_eq!(
            admission::check_sender(&head, PORT).map_err(|it| ours(&it)),
            gateway.check(&head).map_err(|it| theirs(&it)),
            "{head:?}"
        );
    }
}

#[test]
fn the_same_methods_and_targets_are_refused() {
    let long = [0, 1].map(|more| format!("/{}", "a".repeat((60 << 10) - 1 + more)));
    let targets = "/ /a?b=c /a? /a//b //a /a/../b /%2E /é /?é * a:80 http://a http://a?b ftp://a/";
    let targets = targets.split(' ').chain(long.iter().map(String::as_str));
    let targets: Vec<&str> = targets.collect();
    let methods = ["GET", "CONNECT", "TRACE", &"M".repeat(32), &"M".repeat(33)];
    let gateway = RequestRules::new(FieldNames::default(), 0);
    let upgrades = ["-", "H2C", "websocket"];
    for mut head in heads(&methods, &targets, &[("upgrade", &upgrades)]) {
        for version in [Version::HTTP_10, Version::HTTP_11] {
            head.version = version;
            let expected = gateway.canonicalise(&head, Bytes::new());
            // The proxy leaves an empty query to the gateway. It changes no digest.
            let kept = if head.uri.query() == Some("") {
                "?"
            } else {
                ""
            };
            assert_eq!(
                admission::target(&head, &Key::fresh()).map_err(|it| ours(&it)),
                expected
                    .map(|it| it.target + kept)
                    .map_err(|it| theirs(&it)),
                "{head:?}"
            );
        }
    }
}

#[test]
fn the_other_problems_have_the_same_types() {
    for (own, kind) in [
        (&problem::INVALID_KEY, Kind::InvalidIdempotencyKey),
        (&problem::SLOW_REQUEST, Kind::SlowRequest),
        (&problem::BODY_TOO_LARGE, Kind::BodyTooLarge),
        (&problem::NO_SPACE, Kind::NotAccepted),
        (&problem::UNSENT, Kind::Unsent),
        (&problem::UNVERIFIED, Kind::Unverified),
    ] {
        let expected = theirs(&GatewayProblem::new(kind, ""));
        assert_eq!(ours(&Problem::new(own, "")), expected);
    }
}
