//! What `byz status` says about reports that stand-ins give.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;

use byzantine_status::{Differs, Divergence, Status};
use byzantine_test_support::causes::{Sample, Wording, merge, samples};
use serde_json::{Value, json};

use crate::stand_in::{Cluster, resource};

/// Serves one replica's status once. Returns the admin address.
pub(crate) fn admin(status: &Value) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let (address, body) = (listener.local_addr().unwrap(), status.to_string());
    std::thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        let mut head = BufReader::new(&stream).lines();
        head.find(|line| line.as_ref().unwrap().is_empty());
        let length = body.len();
        write!(
            stream,
            "HTTP/1.1 200 OK\r\ncontent-length: {length}\r\n\r\n{body}"
        )
        .unwrap();
    });
    format!("http://{address}")
}

/// The output for four replicas, whose reports `change` completes.
fn status(code: i32, change: impl Fn(&mut Status)) -> String {
    whole_status(code, |status| {
        change(status);
        json!(status)
    })
}

/// The output for four reports that may have more members than [`Status`].
fn whole_status(code: i32, report: impl Fn(&mut Status) -> Value) -> String {
    status_with("", code, report)
}

pub(crate) fn status_with(
    options: &str,
    code: i32,
    report: impl Fn(&mut Status) -> Value,
) -> String {
    let admins = [0, 1, 2, 3].map(|replica| {
        let mut status = Status {
            replica,
            members: 4,
            quorum: 3,
            fault_tolerance: 1,
            ready: true,
            behavior: byzantine_behavior::LATEST,
            ..Status::default()
        };
        admin(&report(&mut status))
    });
    Cluster::new().check(
        &format!("status{options} --admin {}", admins.join(" ")),
        code,
        "",
    )
}

#[test]
fn a_difference_among_all_replicas_is_listed_once_with_every_value() {
    let text = status(0, |status| {
        let own = status.replica;
        let report = |replica| Divergence {
            replica,
            sequence: 2,
            index: 0,
            request: "GET /clock".to_owned(),
            settled: false,
            differs: Differs {
                part: "header".to_owned(),
                name: Some("etag".to_owned()),
                pointer: None,
                ours: format!("`{own}`"),
                // Replica 3 lies about replica 0.
                theirs: format!("`{}`", if (own, replica) == (3, 0) { 9 } else { replica }),
            },
        };
        status.divergences = (0..4).filter(|it| *it != own).map(report).collect();
    });
    assert_eq!(text.matches("GET /clock").count(), 1, "{text}");
    for line in [
        "replica 0: `0`; seen by replicas 1, 2\n",
        "replica 0: `9`; seen by replica 3\n",
        "replica 2: `2`; seen by replicas 0, 1, 3\n",
    ] {
        assert!(text.contains(line), "{text}");
    }
}

#[test]
fn a_difference_without_its_values_says_where_to_see_them() {
    let steps = |ours: &str| {
        let text = status(0, |status| {
            let differs = json!({"part": "content", "ours": ours, "theirs": ours});
            let one = json!({
                "replica": 1, "sequence": 2, "index": 0, "request": "GET /", "settled": true,
                "differs": differs,
            });
            status.divergences = vec![serde_json::from_value(one).unwrap()];
        });
        ["divergences.json", "byz doctor --record"].map(|it| text.contains(it))
    };
    assert_eq!(steps("`a`"), [false, false]);
    assert_eq!(steps("9702 bytes with the digest a9…"), [false, true]);
    assert_eq!(steps(""), [true, true]);
}

#[test]
fn a_warning_of_all_replicas_is_printed_once() {
    let text = whole_status(0, |status| {
        let mut report = json!(status);
        report["warnings"] = json!([byzantine_config::UNORDERED_PATHS_WARNING]);
        report
    });
    assert_eq!(text.matches("unorderedPaths").count(), 1, "{text}");
    assert!(steps(&text).is_empty(), "{text}");
}

#[test]
fn a_setting_that_the_owner_chose_is_no_next_step_but_verbose_has_its_advice() {
    let latest = byzantine_behavior::LATEST;
    let warning = json!({"warnings": [byzantine_config::UNORDERED_PATHS_WARNING]});
    let calling = |library: u32, refuses: bool| {
        let destinations = json!([{"address": "pay.example:443", "allowed": 1}]);
        let outbound = json!({"refusesDirect": refuses, "destinations": destinations});
        json!({"library": library, "outbound": outbound})
    };
    for (setting, is_chosen, advice) in [
        (warning, true, "byz doctor"),
        (calling(latest, false), true, "spec.outbound.upstreams"),
        (calling(latest, true), false, "spec.outbound.upstreams"),
        // This library allows the connections without being asked to.
        (calling(2, false), false, "spec.outbound.upstreams"),
    ] {
        let report = |status: &mut Status| {
            let mut report = json!(status);
            merge(&mut report, &setting);
            report
        };
        let (short, long) = (whole_status(0, report), status_with(" -v", 0, report));
        assert_eq!(steps(&short).is_empty(), is_chosen, "{short}");
        assert!(long.contains(advice), "{long}");
    }
}

#[test]
fn one_report_of_a_later_configuration_decides_nothing() {
    let later = |paused: Value| {
        json!({"number": 1, "digest": "00", "epoch": 0, "app": "initial", "start": 0,
            "member": true, "pausedFor": paused})
    };
    let larger = json!({"configuration": later(Value::Null), "members": 7, "quorum": 5});
    let paused = json!({"configuration": later(json!("v2"))});
    for (lie, code, verdict) in [
        (larger, 0, ": serving\n"),
        (paused, 1, ": NO QUORUM of apps"),
    ] {
        let text = whole_status(code, |status| {
            status.ready = code == 0;
            status.causes = (code == 1).then(|| vec![byzantine_status::Cause::AppDown]);
            let mut report = json!(status);
            if status.replica == 3 {
                merge(&mut report, &lie);
            }
            report
        });
        assert!(text.starts_with(verdict), "{text}");
        assert!(text.contains(" of 4 replicas ready, 3 needed"), "{text}");
    }
}

#[test]
fn a_recovery_comes_second_while_one_replica_has_what_the_others_wait_for() {
    for (settled, step) in [(0, "next: keep the"), (9, "next: wait while the others")] {
        let text = status(1, |status| {
            if status.replica == 3 {
                status.settled_sequence = settled;
            } else {
                status.causes = Some(vec![byzantine_status::Cause::VotesLost { until: Some(9) }]);
            }
        });
        assert!(steps(&text)[0].starts_with(step), "{text}");
    }
}

#[test]
fn a_schedule_fails_if_enough_replicas_report_that_of_its_last_tick() {
    for (reporters, last, fails) in [(2, 404, true), (1, 404, false), (4, 204, false)] {
        let text = whole_status(0, |status| {
            let mut job = json!({"name": "job", "method": "POST", "path": "/job"});
            if status.replica < reporters {
                merge(&mut job, &json!({"lastStatus": last, "failedTicks": 3}));
            }
            let mut report = json!(status);
            report["schedules"] = json!([job]);
            report
        });
        assert!(text.contains("0 missed, 3 failed"), "{text}");
        for words in [
            "job fails: its last tick got 404",
            "next: for the schedule job: make the app handle POST /job",
        ] {
            assert_eq!(text.contains(words), fails, "{text}");
        }
    }
}

#[test]
fn a_replay_difference_is_listed_once_even_if_replicas_are_not_ready() {
    let text = status(1, |status| {
        let first = "Call 7 got 500.";
        status.ready = false;
        status.reasons = vec!["catching up".to_owned(), format!("1 differs. {first}")];
        let differences = json!({"count": 1, "first": first});
        status.app.replay_differences = serde_json::from_value(differences).unwrap();
    });
    assert_eq!(text.matches("Call 7").count(), 1, "{text}");
    assert!(
        text.contains("replicas 0, 1, 2, 3: catching up\n"),
        "{text}"
    );
}

pub(crate) fn steps(text: &str) -> Vec<&str> {
    text.lines().filter(|it| it.contains("ext: ")).collect()
}

#[test]
fn a_lost_quorum_is_told_once_with_the_operators_next_step() {
    let (cluster, mut service) = (Cluster::new(), resource("first", 0));
    service["status"]["members"] = json!([{"ordinal": 0}]);
    let message = "two volumes are lost. Next: run byz recover";
    let condition =
        |kind| json!({"type": kind, "status": "False", "reason": "QuorumLost", "message": message});
    service["status"]["conditions"] = json!(["Ready", "Available", "Progressing"].map(condition));
    cluster.set_resource(&service);
    for line in ["status wallet", "status wallet --verbose"] {
        let text = cluster.check(line, 3, "no replica responds\nnext: run byz recover\n");
        for once in ["two volumes are lost", "byz recover", "Progressing=False"] {
            assert_eq!(text.matches(once).count(), 1, "{text}");
        }
        assert!(!text.contains("wait"), "{text}");
    }
}

#[test]
fn a_reason_that_replicas_share_is_listed_once_beside_their_own() {
    let shared = "only 2 of 4 replicas are connected, and 3 are needed";
    let text = status(1, |status| {
        status.ready = false;
        status.reasons = vec![format!("{} behind", status.replica), shared.to_owned()];
        status.causes = Some(vec![byzantine_status::Cause::CutOff {
            connected: 2,
            members: 4,
            quorum: 3,
        }]);
    });
    assert_eq!(text.matches(shared).count(), 1, "{text}");
    assert!(text.starts_with(": NO QUORUM\nnext: "), "{text}");
    assert!(text.contains("replica 2: 2 behind\n"), "{text}");
}

#[test]
fn only_the_most_urgent_advice_is_the_next_step_and_verbose_has_the_rest() {
    let report = |status: &mut Status| {
        status.app.detail = "A reader has ended. Next: read its log".to_owned();
        let mut report = json!(status);
        report["warnings"] = json!(["a path is unordered. Next: check it"]);
        let kept = json!({"reason": "HistoryKept", "cause": "it is kept", "nextStep": "bound it"});
        report["ledger"] = json!({"horizon": 0, "oldestProvableSize": 0, "notPruning": kept});
        report
    };
    let (short, long) = (whole_status(0, report), status_with(" -v", 0, report));
    for text in [&short, &long] {
        let expected = "next: read its log";
        assert_eq!(steps(text), [expected], "{text}");
        assert_eq!(text.lines().nth(1), Some(expected));
        assert_eq!(text.matches("read its log").count(), 1, "{text}");
        assert!(text.contains("a path is unordered"), "{text}");
    }
    for detail in ["check it", "it is kept", "bound it", "leaves"] {
        assert!(long.contains(detail) && !short.contains(detail), "{detail}");
    }
}

#[test]
fn saving_the_last_copies_comes_before_any_restart() {
    let text = status(1, |status| {
        "Memory".clone_into(&mut status.app.state);
        status.app.healthy = status.replica < 2;
        if !status.app.healthy {
            (status.ready, status.app.replay_mismatch) = (false, true);
            "It differs. Next: run `byz run --fresh`".clone_into(&mut status.app.detail);
        }
    });
    assert!(steps(&text)[0].starts_with("next: save the data"), "{text}");
    assert!(!text.contains("--fresh"), "{text}");
}

#[test]
fn one_replica_cannot_choose_the_next_step_for_a_service_that_serves() {
    let accusing = status(0, |status| {
        let is_liar = status.replica == 3;
        let (accused, step) = if is_liar {
            (0, "wipe it")
        } else {
            (3, "inspect it")
        };
        let seen = json!({
            "kind": byzantine_status::ObservationKind::WrongAnswer, "replica": accused, "count": 1,
            "detail": "", "nextStep": step, "firstUnixMs": 0, "lastUnixMs": status.replica,
        });
        status.observations = vec![serde_json::from_value(seen).unwrap()];
    });
    assert_eq!(steps(&accusing), ["next: for replica 3: inspect it"]);
    let failing = status(0, |status| {
        if status.replica == 3 {
            (status.ready, status.app.replay_mismatch) = (false, true);
            "It differs. Next: run `byz run --fresh`".clone_into(&mut status.app.detail);
        }
    });
    assert!(steps(&failing)[0].starts_with("next: check the report of replica 3"));
    assert!(!failing.contains("--fresh"), "{failing}");
}

#[test]
fn the_operators_causes_replace_a_pointer_to_them() {
    let (cluster, mut service) = (Cluster::new(), resource("first", 0));
    let down = "its node a does not respond. Next: bring the node back";
    service["status"]["members"] = json!([{"message": down}, {"message": down}]);
    for (reason, step) in [
        ("QuorumLost", "bring the node back"),
        ("Starting", "wait; the"),
    ] {
        service["status"]["conditions"] = json!([
            {"type": "Ready", "reason": reason, "message": "too few. Next: see status.members"},
            {"type": "Degraded", "reason": "ReplicaDown", "message": down},
        ]);
        cluster.set_resource(&service);
        let text = cluster.check("status wallet", 3, &format!("\nnext: {step}"));
        assert!(
            text.contains("replicas 0, 1: its node a does not"),
            "{text}"
        );
        assert_eq!(text.matches("its node a").count(), 1, "{text}");
    }
    cluster.set_resource(&json!({}));
    cluster.check("status wallet", 3, "has not reported on this service yet");
}

#[test]
fn one_replica_cannot_choose_the_next_step_for_failing_apps() {
    for (advisers, expected) in [(1, "next: repair the apps"), (2, "next: start afresh")] {
        let text = status(1, |status| {
            (status.ready, status.app.replay_mismatch) = (false, true);
            status.app.detail = format!("Call {} differs.", status.replica);
            if status.replica < advisers {
                status.app.detail += " Next: start afresh";
            }
        });
        assert!(
            matches!(steps(&text)[..], [it] if it.starts_with(expected)),
            "{text}"
        );
    }
}

#[test]
fn an_invalid_name_is_answered_only_with_options_that_the_command_has() {
    for (line, advice) in [
        ("status Wallet", "use --data DIR or --admin URL\n"),
        ("void 1.0 Wallet", "use --data DIR or --config FILE\n"),
        ("replace Wallet 2", "digits and dashes\n"),
    ] {
        Cluster::new().check(line, 2, advice);
    }
}

#[test]
fn a_replica_that_reports_other_ticks_gets_a_line_of_its_own() {
    let text = whole_status(0, |status| {
        let mut job = json!({"name": "job", "cron": "0 3 * * *", "method": "POST", "path": "/job"});
        job["nextTickMs"] = json!(1_798_858_800_000_u64);
        match status.replica {
            3 => job["missedTicks"] = json!(2),
            _ => job["lastTickMs"] = json!(1_798_772_400_000_u64),
        }
        let mut report = json!(status);
        report["schedules"] = json!([job]);
        report
    });
    let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
    let (job, next) = (
        "job: POST /job at \"0 3 * * *\"",
        "2027-01-02T03:00:00.000Z",
    );
    for line in [
        format!("replicas 0, 1, 2: {job}; last 2027-01-01T03:00:00.000Z, next {next}, 0 missed"),
        format!("replica 3: {job}; last unknown, next {next}, 2 missed"),
    ] {
        assert!(words.contains(&line), "{text}");
    }
}

const ENDED_REUSE: [&str; 3] = ["stray-bytes", "unread-body", "unannounced-close"];

/// The report of a replica that has this cause.
fn having(sample: &Sample, status: &Status) -> Value {
    let mut report = json!(status);
    merge(&mut report, &sample.status());
    report
}

#[test]
fn the_verdict_and_the_exit_code_do_not_depend_on_words() {
    for sample in samples() {
        let state = match sample.kind() {
            "votes-lost" => "votes-lost",
            "cut-off" | "awaits-body" | "awaits-restart-point" => "no-quorum",
            "disk-full" | "app-volume-full" => "disks-full",
            "opposed" | "stray-bytes" | "unread-body" | "unannounced-close" => "serving",
            _ => "apps-fail",
        };
        let code = i32::from(state != "serving");
        // One replica with the cause is tolerated.
        for (affected, state, code) in [(4, state, code), (1, "serving", 0)] {
            for wording in Wording::ALL {
                let text = status_with(" --output json", code, |status| {
                    let mut report = json!(status);
                    report["causes"] = json!([]);
                    if status.replica < affected {
                        report = having(&sample, status);
                    }
                    wording.of(report)
                });
                let found: Value = serde_json::from_str(&text).unwrap();
                assert_eq!(found["state"], state, "{}, {wording:?}", sample.kind());
            }
        }
    }
}

#[test]
fn the_advised_void_does_not_depend_on_words() {
    for sample in samples()
        .iter()
        .filter(|it| it.kind() == "stopped-at-write")
    {
        let text = whole_status(1, |it| Wording::Reversed.of(having(sample, it)));
        assert!(
            steps(&text)[0].contains("`byz void 12.3 --config FILE`"),
            "{text}"
        );
    }
}

#[test]
fn a_cause_of_all_replicas_is_one_finding_with_one_step() {
    // An opposed app serves, and needs no step.
    for sample in samples().iter().filter(|it| it.kind() != "opposed") {
        for options in ["", " --verbose"] {
            let code = i32::from(!ENDED_REUSE.contains(&sample.kind()));
            let text = status_with(options, code, |status| {
                let own = format!("127.0.0.1:808{}", status.replica);
                let report = having(sample, status).to_string();
                serde_json::from_str(&report.replace("127.0.0.1:8080", &own)).unwrap()
            });
            assert_eq!(steps(&text).len(), 1, "{text}");
            assert_eq!(text.matches("\n  - ").count(), 1, "{text}");
            assert!(text.contains("\n  - replicas 0, 1, 2, 3: "), "{text}");
            for once in [
                "nearly full",
                "free disk",
                "enlarge",
                "votes",
                "translating",
                "is down",
            ] {
                assert!(text.matches(once).count() <= 1, "{once}: {text}");
            }
        }
    }
}

#[test]
fn the_end_of_reuse_on_a_ready_replica_has_its_cause_request_and_step() {
    for (kind, cause) in
        ENDED_REUSE
            .into_iter()
            .zip(["no valid response", "a body unread", "without notice"])
    {
        let sample = samples().into_iter().find(|it| it.kind() == kind).unwrap();
        let text = status_with(" --verbose", 0, |status| match status.replica {
            2 => having(&sample, status),
            _ => json!(status),
        });
        for words in [cause, "request 12.3", "for replica 2: correct", "per-call"] {
            assert!(text.contains(words), "{words}: {text}");
        }
    }
}

#[test]
fn the_step_against_the_cause_of_one_replica_names_that_replica() {
    let full = samples()
        .into_iter()
        .find(|it| it.kind() == "disk-full")
        .unwrap();
    let text = whole_status(0, |status| match status.replica {
        2 => having(&full, status),
        _ => json!(status),
    });
    let expected = "next: for replica 2: free disk space, or enlarge the volumes";
    assert_eq!(steps(&text), [expected], "{text}");
}

#[test]
fn verbose_has_the_values_and_the_advice_that_the_short_page_leaves_out() {
    let sample = |kind| samples().into_iter().find(|it| it.kind() == kind).unwrap();
    let text = status_with(" --verbose", 1, |it| having(&sample("not-listening"), it));
    assert!(text.contains("replica 3: 127.0.0.1:8080"), "{text}");
    // With six replicas, f+1 have stopped while a quorum may serve.
    let text = status_with(" --verbose", 0, |status| {
        (status.members, status.quorum) = (6, 4);
        let peer = |replica| byzantine_status::PeerStatus {
            replica,
            connected: true,
            ..Default::default()
        };
        status.peers = (0..6).map(peer).collect();
        match status.replica {
            0 | 1 => having(&sample("stopped-at-write"), status),
            _ => json!(status),
        }
    });
    assert_eq!(text.matches("`byz void 12.3").count(), 1, "{text}");
}
