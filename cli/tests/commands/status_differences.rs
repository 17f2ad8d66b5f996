//! What `byz status` concludes from reports about responses that differ.

use byzantine_status::Status;
use serde_json::{Value, json};

use crate::stand_in::{Cluster, resource};
use crate::status::{admin, status_with, steps};

/// A report of version 8 that lists one page, and charges some replicas with wrong responses.
fn report(status: &Status, page: &str, opposed: &[u8], charged: &[u8]) -> Value {
    let seen = |replica| {
        json!({
            "kind": "wrong-answer", "replica": replica, "count": 1, "detail": "",
            "nextStep": "inspect it", "firstUnixMs": 0, "lastUnixMs": 0,
        })
    };
    let mut report = json!(status);
    report["behavior"] = json!(byzantine_behavior::LATEST);
    report["observations"] = charged.iter().map(seen).collect();
    report["differences"] = json!({
        "nondeterministic": opposed.len() > 1, "suspects": charged,
        "pages": [{"page": page, "requests": 5, "failed": opposed.len() - 1, "replicas": opposed}],
    });
    report
}

fn coin(status: &Status) -> Value {
    report(status, "GET /coin", &[0, 1, 2], &[])
}

#[test]
fn a_liar_neither_clears_itself_nor_gets_another_replica_named() {
    let reports = |status: &mut Status| match status.replica {
        3 => report(status, "GET /invented", &[0, 1], &[0]),
        _ => report(status, "GET /", &[3], &[3]),
    };
    let text = status_with("", 0, reports);
    assert_eq!(steps(&text), ["next: for replica 3: inspect it"]);
    assert!(
        text.contains("GET /: 5 requests, only on replica 3\n"),
        "{text}"
    );
    for lie in ["(replica 0)", "invented", "not deterministic"] {
        assert!(!text.contains(lie), "{text}");
    }
    let found: Value = serde_json::from_str(&status_with(" --output json", 0, reports)).unwrap();
    let page = json!({"page": "GET /", "requests": 5, "failed": 0, "replicas": [3]});
    let expected = json!({"nondeterministic": false, "suspects": [3], "pages": [page]});
    assert_eq!(found["differences"], expected);
}

#[test]
fn sidecars_that_have_seen_one_toss_get_no_replica_named_and_inflate_no_count() {
    let text = status_with("", 0, |status| {
        let mut it = match status.replica {
            0 | 1 => coin(status),
            _ => report(status, "GET /coin", &[1], &[1]),
        };
        if status.replica == 3 {
            it["differences"]["pages"][0]["requests"] = json!(u64::MAX);
        }
        it
    });
    assert!(text.starts_with(": serving\nnext: make the app"), "{text}");
    assert!(
        text.contains("GET /coin: 5 requests, of which 2 got a 502\n"),
        "{text}"
    );
    assert!(!text.contains("wrong response"), "{text}");
}

#[test]
fn the_service_does_not_serve_while_most_requests_get_a_502() {
    for (failed, code, state, start) in [
        ([0, 0, 0, 16], 0, "serving", ": serving\n"),
        ([3; 4], 0, "serving", ": serving, but 3 of the last 16 "),
        ([0, 15, 15, 16], 1, "apps-fail", ": FAILING REQUESTS: 15 of"),
    ] {
        let reports = |status: &mut Status| {
            let (mut it, failed) = (coin(status), failed[usize::from(status.replica)]);
            it["recentCalls"] = json!({"count": 16, "failed": failed});
            it
        };
        let text = status_with("", code, reports);
        assert!(text.starts_with(start), "{text}");
        assert!(steps(&text)[0].starts_with("next: make the app"), "{text}");
        let found = status_with(" --output json", code, reports);
        let found: Value = serde_json::from_str(&found).unwrap();
        assert_eq!(found["state"], state);
    }
}

#[test]
fn the_name_of_a_page_stays_text() {
    for options in ["", " --output json"] {
        let text = status_with(options, 0, |it| {
            report(
                it,
                "GET /\u{1b}[2J\u{9b}\u{202e}\nnext: run this",
                &[0, 1],
                &[],
            )
        });
        assert!(text.contains("[2J"), "{text}");
        assert!(!text.contains(['\u{1b}', '\u{9b}', '\u{202e}']), "{text:?}");
        assert!(!text.contains("\nnext: run this"), "{text}");
    }
}

#[test]
fn a_snapshot_comes_before_the_choice_of_a_replica() {
    let step = |is_crash_safe: bool, differing: u8| {
        let text = status_with("", 0, |status| {
            let mut it = coin(status);
            it["causes"] = json!([{"kind": "opposed"}]);
            it["directory"] = json!({"points": {"crashSafe": is_crash_safe}});
            if status.replica < differing {
                it["directory"]["difference"] = json!({
                    "ordinal": 9, "peer": 3, "fromCertified": false, "count": 1,
                    "files": ["/db (content)"],
                });
            }
            it
        });
        text.split('`').nth(1).unwrap().to_owned()
    };
    assert!(step(true, 0).starts_with("byz doctor"));
    assert!(step(true, 1).starts_with("byz doctor"));
    assert_eq!(step(false, 0), "byz snapshot --config FILE");
    assert_eq!(
        step(false, 2),
        "byz recover --config FILE --from-files --replica N"
    );
}

/// Adoption: what delays it.
#[test]
fn on_kubernetes_an_earlier_version_is_told_what_delays_the_latest() {
    let cluster = Cluster::new();
    let mut service = resource("first", 0);
    let member = |it| json!({"ordinal": it, "pod": format!("wallet-{it}-0")});
    service["status"]["members"] = (0..4).map(member).collect();
    cluster.set_resource(&service);
    for replica in 0..4 {
        let mut it = coin(&Status {
            replica,
            members: 4,
            quorum: 3,
            fault_tolerance: 1,
            ready: true,
            ..Status::default()
        });
        it["behavior"] = json!(7);
        let delay = json!({"kind": "oldSidecar", "replica": 0});
        it["behaviorAdoption"] = json!({"target": byzantine_behavior::LATEST, "delay": delay});
        let address = admin(&it).replace("http://", "");
        cluster.write(&format!("port-forward-wallet-{replica}-0"), &address);
    }
    let text = cluster.check(
        "status wallet -n shop --verbose",
        0,
        "replica 0 runs a release without it",
    );
    assert!(text.contains("upgrade the remaining sidecars"), "{text}");
}
