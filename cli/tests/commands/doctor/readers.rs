//! The doctor tests readers before it suggests them.

use serde_json::{Value, json};

use super::{doctor, kinds, project};

/// The exit code and the JSON report for a variant of `shelf.py`.
fn report(options: &str, requests: &[&str], variant: &str) -> (Option<i32>, Value) {
    let (project, options) = (project(), format!("--output=json {options}"));
    project.write("project/shelf.py", include_str!("shelf.py"));
    let app = ["python3", "-S", "shelf.py", variant];
    let ran = doctor(&project, &options, requests, &app).output().unwrap();
    let report = serde_json::from_slice(&ran.stdout).unwrap_or_else(|_| panic!("{ran:?}"));
    (ran.status.code(), report)
}

const BOOKS: [&str; 2] = ["POST /books", "GET /books"];

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn caches_are_found_before_and_after_the_write_and_so_are_hidden_writes() {
    let requests = [
        "GET /loaded",
        "POST /books",
        "GET /books",
        "GET /cached",
        "GET /brief",
        "GET /lucky",
        "GET /visit",
    ];
    let (code, report) = report("--readers=2", &requests, "plain");
    let expected = [
        "read-writes GET /visit",
        "stale-reader GET /loaded",
        "stale-reader GET /cached",
        "stale-reader GET /brief",
        "reader-history GET /lucky",
    ];
    assert_eq!(kinds(&report["findings"]), expected, "{report:#}");
    assert_eq!((code, &report["command"]), (Some(1), &Value::Null));
    let advice = report["findings"][0]["advice"].as_str().unwrap();
    assert!(advice.contains("--read-only-path '!/visit'"), "{advice}");
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn exclusions_and_an_open_wal_pass_and_reach_the_recommendation() {
    let options = "--readers=2 --read-only-path=!/visit --read-only-path=!/cached";
    let requests = [&BOOKS[..], &["GET /visit", "GET /cached", "GET /about"]].concat();
    let (code, report) = report(options, &requests, "wal-open");
    assert_eq!(code, Some(0), "{report:#}");
    assert_eq!(report["readers"]["followed"], json!(["GET /books"]));
    assert_eq!(report["readers"]["notCovered"], json!(["GET /about"]));
    let flags = "--readers 2 --read-only-path '!/visit' --read-only-path '!/cached'";
    assert!(report["command"].as_str().unwrap().contains(flags));
    let service = byzantine_resource::read(report["manifest"].as_str().unwrap()).unwrap();
    assert_eq!(service.spec.app.readers, 2);
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn unasked_the_test_changes_neither_the_verdict_nor_the_command() {
    for (read, has_passed) in [("GET /books", true), ("GET /cached", false)] {
        let (code, report) = report("--crash-safe", &["POST /books", read], "plain");
        assert_eq!(code, Some(0), "{report:#}");
        assert_eq!(report["readers"]["passed"], has_passed, "{report:#}");
        let reason = report["readers"]["reason"].as_str().unwrap();
        assert_eq!(reason.contains("--readers 4"), has_passed, "{reason}");
        assert!(!report["command"].as_str().unwrap().contains("--readers"));
    }
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_lock_a_closed_wal_and_a_lack_of_evidence_each_get_their_advice() {
    for (variant, read, expected, advice) in [
        ("lock", "GET /books", "reader-start", "locks its files"),
        ("wal", "GET /books", "with-readers", "journal_mode=DELETE"),
        ("plain", "GET /about", "readers-untested", "add a write"),
    ] {
        let (code, report) = report("--readers=1", &["POST /books", read], variant);
        let finding = &report["findings"][0];
        assert_eq!(finding["kind"], expected, "{report:#}");
        assert!(finding["advice"].as_str().unwrap().contains(advice));
        assert_eq!(code, Some(1));
    }
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_cache_in_temporary_files_and_a_server_of_the_main_process_are_named() {
    for (variant, read, expected, cause) in [
        (
            "plain",
            "GET /filed",
            "stale-reader",
            "TMPDIR has count.cache",
        ),
        (
            "server",
            "GET /books",
            "reader-start",
            "the use of store.sock",
        ),
    ] {
        let (code, report) = report("--readers=1", &["POST /books", read], variant);
        let finding = &report["findings"][0];
        assert_eq!(
            (code, finding["kind"].as_str()),
            (Some(1), Some(expected)),
            "{report:#}"
        );
        assert!(finding.to_string().contains(cause), "{finding:#}");
    }
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn readers_whose_connections_nothing_blocks_pass_with_a_warning() {
    for (options, is_warned) in [
        ("--readers=1 --determinism=own", true),
        ("--readers=1", false),
    ] {
        let (code, report) = report(options, &BOOKS, "plain");
        assert_eq!(code, Some(0), "{report:#}");
        let warnings = report["warnings"].to_string();
        assert_eq!(
            warnings.contains("unwatched-readers"),
            is_warned,
            "{report:#}"
        );
    }
}
