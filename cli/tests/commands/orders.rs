//! What `byz snapshot` and `byz recover --from-files` run in pods, whose sidecars are stand-ins.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;

use byzantine_status::Status;
use serde_json::{Value, json};

use crate::stand_in::Cluster;

/// Each sidecar reports `before` as its directory until its pod has had a `kubectl exec`, and then
/// `after`. One with a remedy is not ready. `OWN` stands for its number.
fn cluster(before: &Value, after: &Value) -> Cluster {
    let cluster = Cluster::new();
    for replica in 0..4 {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let (pod, address) = (
            format!("wallet-{replica}-0"),
            listener.local_addr().unwrap(),
        );
        cluster.write(&format!("port-forward-{pod}"), &address.to_string());
        let pages = [before, after].map(|it| page(replica, it));
        let runs = cluster.path("runs");
        std::thread::spawn(move || {
            for mut stream in listener.incoming().flatten() {
                let mut head = BufReader::new(&stream).lines().map_while(Result::ok);
                head.find(String::is_empty);
                let runs = std::fs::read_to_string(&runs).unwrap_or_default();
                let page = &pages[usize::from(runs.contains(&format!("exec {pod}")))];
                stream.write_all(page.as_bytes()).unwrap();
            }
        });
    }
    cluster
}

fn page(replica: u8, directory: &Value) -> String {
    let status = Status {
        replica,
        members: 4,
        quorum: 3,
        fault_tolerance: 1,
        ready: directory["points"]["remedy"].is_null(),
        directory: serde_json::from_value(directory.clone()).unwrap(),
        behavior: byzantine_behavior::LATEST,
        ..Status::default()
    };
    let body = json!(status)
        .to_string()
        .replace("OWN", &replica.to_string());
    let length = body.len();
    format!("HTTP/1.1 200 OK\r\ncontent-length: {length}\r\n\r\n{body}")
}

#[track_caller]
fn all_ran(cluster: &Cluster, order: &str) {
    let runs = cluster.runs();
    for replica in 0..4 {
        let expected = format!("{order} --config=/etc/byzantine/sidecar.yaml --replica={replica}");
        assert!(runs.contains(&expected), "{runs}");
    }
}

fn stuck() -> Value {
    let copies = [0, 1, 2, 3].map(|replica| {
        json!({"replica": replica, "digest": "a".repeat(64), "finished": 7, "begun": 7,
            "crashSafe": true})
    });
    json!({"points": {"remedy": "KeptFiles", "copies": copies}})
}

#[test]
fn every_pod_is_asked_for_the_snapshot() {
    let before = json!({"points": {"canRequest": true, "lastCall": 7}});
    let cluster = cluster(&before, &json!({"certifiedOrdinal": 8}));
    cluster.check("snapshot wallet -n shop", 0, "up to call 7");
    all_ran(&cluster, "request-snapshot 7");
}

#[test]
fn every_pod_gets_the_approval_once_it_is_confirmed() {
    let cluster = cluster(&stuck(), &json!({}));
    let command = "recover wallet -n shop --from-files";
    cluster.check("status wallet -n shop", 1, &format!("`byz {command}`"));
    cluster.check(command, 1, "add --yes");
    assert!(!cluster.runs().contains("exec"));
    cluster.check(&format!("{command} --yes"), 0, "recovered");
    all_ran(&cluster, &format!("approve-files {} 7", "a".repeat(64)));
}

#[test]
fn a_refusal_ends_the_wait_and_cannot_steer_the_terminal() {
    let mut refusing = stuck();
    refusing["points"]["approval"] =
        json!({"digest": "a".repeat(64), "refused": true, "detail": "no\u{1b}[2J\nrecovered"});
    let command = "recover wallet -n shop --from-files --yes";
    let text = cluster(&stuck(), &refusing).check(command, 1, "too many replicas refuse");
    assert!(text.contains("replica 3 refuses: no\\u001b[2J recovered\n"));
}

#[test]
fn every_pod_is_paused_for_a_choice_and_resumes_if_that_is_refused() {
    let newest = json!({"digest": "OWN", "ordinal": 6});
    let serving = json!({"points": {"canRequest": true, "lastCall": 7, "newest": newest}});
    let (mut refusing, digest) = (stuck(), "a".repeat(64));
    refusing["points"]["approval"] = json!({"digest": digest, "refused": true});
    let cluster = cluster(&serving, &refusing);
    let command = "recover wallet -n shop --from-files";
    cluster.check(command, 1, &format!("`byz {command} --replica I`"));
    cluster.check(&format!("{command} --replica 2 --yes"), 1, "--accept-loss");
    assert!(!cluster.runs().contains("exec"));
    let command = format!("{command} --replica 2 --accept-loss");
    cluster.check(&command, 1, "the apps that were stopped resume");
    for order in [
        "request-pause 7",
        &format!("approve-files {digest} 7"),
        "request-pause",
    ] {
        all_ran(&cluster, order);
    }
}

#[test]
fn the_options_for_files_and_for_a_lost_quorum_are_not_mixed() {
    let cluster = Cluster::new();
    let digest = format!("--data d --digest {}", "a".repeat(64));
    for options in [
        "--config sidecar.json",
        "--data d --without 1",
        "--data d --timeout 1s",
        &digest,
        "--data d --from-files --config sidecar.json",
        "--data d --replica 1",
        "--data d --from-files --backup b --identity i --policy p",
        "wallet -n shop --from-files --image i",
    ] {
        cluster.check(&format!("recover {options}"), 2, "error: ");
    }
    cluster.check("recover --data d --from-files --without 1", 3, "no service");
}
