//! `byz replace`, and a stale status, with a stand-in for `kubectl`.

use byzantine_proof::{
    Change, Configuration, HttpSettings, Member, Membership, ReplicaId, SecretKey, ServiceName,
};
use serde_json::{Value, json};

use crate::stand_in::{Cluster, resource, until};

const PATCH: &str = "patch-byzantineservices.byzantine.dev";

/// Replica 2 is down, and replica 1 has an override.
fn degraded() -> Value {
    let mut resource = resource("first", 0);
    resource["metadata"]["resourceVersion"] = json!("7");
    resource["spec"]["overrides"] = json!([{"ordinal": 1, "image": "other"}]);
    for ordinal in 0..4 {
        let member = &mut resource["status"]["members"][ordinal];
        member["state"] = json!(if ordinal == 2 { "Down" } else { "Active" });
        member["node"] = json!(format!("node-{ordinal}"));
    }
    resource
}

fn cluster(resource: &Value, nodes: &[&str]) -> Cluster {
    let cluster = Cluster::new();
    cluster.set_resource(resource);
    let ready = json!({"conditions": [{"type": "Ready", "status": "True"}]});
    let node = |name| json!({"metadata": {"name": name}, "status": ready});
    cluster.set_list("nodes", &nodes.iter().map(node).collect::<Vec<_>>());
    cluster.write(PATCH, "patched");
    cluster
}

/// The configuration in which the second incarnation of replica 2 is a member.
fn admitted() -> String {
    let membership = |epoch: u8| {
        let member = |id: u8| {
            let seed = 3 * id + if id == 2 { 20 * epoch } else { 0 };
            let [vote, cosigner, link] =
                [1, 2, 3].map(|it| SecretKey::from_seed(&[seed + it; 32]).public_key());
            Member {
                id: ReplicaId(id),
                vote,
                cosigner,
                link,
            }
        };
        let service = ServiceName::new("wallet", "default", "cluster.local").unwrap();
        Membership::new(service, epoch.into(), 1, 3, (0..4).map(member).collect()).unwrap()
    };
    let http = HttpSettings {
        behavior: HttpSettings::LATEST_BEHAVIOR,
        max_body_bytes: 1024,
        key_retention_ms: 60_000,
        drop_request_headers: Vec::new(),
        drop_response_headers: Vec::new(),
        hosts: Vec::new(),
        client_signatures: false,
    };
    let first = Configuration::initial(membership(0), http);
    let mut seats = first.seats().to_vec();
    seats[2].incarnation = 2;
    let next = first.successor(Change::Members(membership(1), seats));
    next.unwrap().to_text()
}

#[test]
fn it_keeps_other_overrides_and_ends_only_when_the_new_replica_votes() {
    let mut resource = degraded();
    let cluster = cluster(&resource, &["node-2", "node-3"]);
    let mut replacing = cluster.byz("replace wallet 2 --yes").spawn().unwrap();
    until("the edit", || !cluster.patches().is_empty());
    let overrides = json!([{"ordinal": 1, "image": "other"}, {"ordinal": 2, "incarnation": 2}]);
    let annotations = json!({"byzantine.dev/avoid-node.2": "node-2"});
    let expected = json!({
        "metadata": {"resourceVersion": "7", "annotations": annotations},
        "spec": {"overrides": overrides},
    });
    assert_eq!(cluster.patches(), [expected]);

    resource["spec"]["overrides"] = overrides;
    resource["status"]["configuration"]["awaitedKeys"] = json!([2]);
    for (running, state) in [(1, "Down"), (2, "Down"), (2, "CatchingUp")] {
        resource["status"]["members"][2]["incarnation"] = json!(running);
        resource["status"]["members"][2]["state"] = json!(state);
        cluster.set_resource(&resource);
        let mut again = cluster.byz("replace wallet 2 --yes --timeout 0s");
        let said = String::from_utf8(again.output().unwrap().stderr).unwrap();
        assert!(said.contains("being replaced already"), "{said}");
    }
    resource["status"]["members"][2]["state"] = json!("Active");
    cluster.set_resource(&resource);
    let polls = || cluster.runs().lines().count();
    let before = polls();
    until("two more looks", || polls() >= before + 2);
    assert_eq!(replacing.try_wait().unwrap(), None, "it is not admitted");

    resource["status"]["configuration"]["text"] = json!(admitted());
    cluster.set_resource(&resource);
    assert!(replacing.wait().unwrap().success());
    assert_eq!(cluster.patches().len(), 1);
}

#[test]
fn nothing_is_edited_if_the_replacement_could_not_finish() {
    let with = |edit: fn(&mut Value)| {
        let mut resource = degraded();
        edit(&mut resource);
        resource
    };
    let lost = |it: &mut Value| {
        it["status"]["conditions"] = json!([{"type": "Stalled", "reason": "QuorumLost"}]);
    };
    for (resource, line, code, words) in [
        (degraded(), "1 --yes", 1, "2 other healthy replicas"),
        (degraded(), "4 --yes", 1, "from 0 to 3"),
        (degraded(), "2 --yes", 1, "--any-node"),
        (degraded(), "2 --any-node", 2, "--yes"),
        (with(lost), "2 --yes", 1, "lost its quorum"),
        (
            with(|it| it["spec"]["paused"] = json!(true)),
            "2 --yes",
            1,
            "paused",
        ),
        (
            with(|it| it["status"]["replicas"] = json!(1)),
            "0 --yes",
            1,
            "single provider",
        ),
        (
            with(|it| it["status"]["members"][2]["remote"] = json!(true)),
            "2 --yes",
            1,
            "elsewhere",
        ),
    ] {
        let cluster = cluster(&resource, &["node-2"]);
        cluster.check(&format!("replace wallet {line}"), code, words);
        assert!(cluster.patches().is_empty(), "{line}");
    }
}

#[test]
fn a_replacement_that_has_failed_starts_again_away_from_the_first_node() {
    let mut resource = degraded();
    resource["metadata"]["annotations"] = json!({"byzantine.dev/avoid-node.2": "first"});
    resource["spec"]["overrides"] = json!([{"ordinal": 2, "incarnation": 2}]);
    resource["status"]["members"][2]["message"] = json!("Next: run kubectl byz replace wallet 2");
    let cluster = cluster(&resource, &["node-3"]);
    let said = cluster.check("replace wallet 2 --yes --timeout 0s", 1, "does not vote");
    assert!(said.contains("two will share one"), "{said}");
    let patch = &cluster.patches()[0];
    assert_eq!(patch["spec"]["overrides"][0]["incarnation"], 3);
    assert_eq!(
        patch["metadata"]["annotations"],
        resource["metadata"]["annotations"]
    );
}

#[test]
fn only_a_conflict_is_tried_again() {
    for (answer, attempts) in [("(Conflict)", 5), ("(Forbidden)", 1)] {
        let cluster = cluster(&degraded(), &["node-2"]);
        cluster.write(PATCH, &format!("error: from server {answer}"));
        cluster.check("replace wallet 2 --yes --any-node", 1, answer);
        assert_eq!(cluster.patches().len(), attempts);
    }
}

#[test]
fn a_status_that_the_operator_has_not_checked_lately_is_marked() {
    let now = std::time::SystemTime::now();
    for (seconds, is_stale) in [(70, false), (300, true)] {
        let mut resource = degraded();
        let checked = now - std::time::Duration::from_secs(seconds);
        resource["status"]["checkedAt"] =
            json!(humantime::format_rfc3339_seconds(checked).to_string());
        resource["status"]["conditions"] = json!([{"type": "Ready", "status": "True"}]);
        let cluster = cluster(&resource, &[]);
        let text = cluster.check("status wallet", 3, "Ready=True");
        assert_eq!(text.contains("stale"), is_stale, "{text}");
        cluster.check(
            "status wallet --output json",
            3,
            &format!("\"stale\": {is_stale}"),
        );
    }
}
