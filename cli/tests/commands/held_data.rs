//! `byz status` tells the age of the oldest data on any replica.

use serde_json::{Value, json};

use crate::local::{Project, free_ports};
use crate::status::status_with;

/// Replica 3 runs an earlier release.
fn reported(options: &str, copy_of_replica_2: &Value) -> String {
    status_with(options, 0, |status| {
        let mut report = json!(status);
        let mut copies = vec![json!({"kind": "bodies", "sinceUnixMs": 9000})];
        copies.extend((status.replica == 2).then(|| copy_of_replica_2.clone()));
        if status.replica < 3 {
            report["heldData"] = json!({"copies": copies, "hasPruned": status.replica == 1});
        }
        report
    })
}

#[test]
fn the_oldest_copy_of_any_replica_counts_and_gaps_are_named() {
    let snapshot = json!({"kind": "snapshot", "sinceUnixMs": 5000});
    let text = reported("", &snapshot);
    let end = " days old; free space may hold older, pruned requests; unknown for replica 3\n";
    assert!(
        text.contains("\noldest data held: a snapshot, up to "),
        "{text}"
    );
    assert!(text.contains(end), "{text}");
    let document: Value = serde_json::from_str(&reported(" --output json", &snapshot)).unwrap();
    assert_eq!(document["oldestData"]["sinceUnixMs"], 5000);
    assert_eq!(document["oldestData"]["unreported"], json!([3]));

    let text = reported(" --verbose", &json!({"kind": "of-a-later-release"}));
    let undated = "oldest data held: other data, up to as old as the service";
    assert!(text.contains(undated), "{text}");
    assert!(text.contains("old, since 1970-01-01T00:00:09"), "{text}");
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_directory_service_dates_its_base_its_bodies_and_its_snapshot() {
    let (project, port) = (Project::new(), free_ports());
    let options = "--faults 0 --state directory --crash-safe";
    let _run = project.run(&format!("--port {port} {options} -- python3 -S app.py"));
    let call = format!("call http://127.0.0.1:{port}/file --policy ../data/policy --timeout 5m");
    for line in [&call[..], "snapshot --data ../data"] {
        let (code, printed) = project.byz(line);
        assert_eq!(code, 0, "{printed}");
    }
    let printed = project.byz("status --data ../data --output json").1;
    let status: Value = serde_json::from_str(&printed).unwrap();
    let record: Value = serde_json::from_str(&project.read("data/service.json")).unwrap();
    assert_eq!(status["oldestData"]["kind"], "base", "{printed}");
    assert_eq!(status["oldestData"]["sinceUnixMs"], record["created"]);
    let copies = status["replicas"][0]["status"]["heldData"]["copies"].as_array();
    let since = |kind: &str| {
        let copy = copies.unwrap().iter().find(|it| it["kind"] == kind);
        copy.expect(kind)["sinceUnixMs"].as_u64().unwrap()
    };
    assert!(since("base") <= since("bodies") && since("bodies") <= since("snapshot"));
    assert!(since("base") < since("snapshot"), "{printed}");
}
