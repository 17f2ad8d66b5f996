//! The doctor finds what only the traffic, the speed or the stops of a service would show.

use std::time::UNIX_EPOCH;

use serde_json::{Value, json};

use super::{doctor, kinds};
use crate::local::Project;

const NOTES: [&str; 2] = ["POST /notes", "GET /notes"];

fn project() -> Project {
    let project = Project::new();
    project.write("project/awkward.py", include_str!("awkward.py"));
    project
}

/// The JSON report, whose exit code must follow its findings.
fn report_in(project: &Project, flaw: &str, options: &str, requests: &[&str]) -> Value {
    let (options, app) = (
        format!("--output=json {options}"),
        ["python3", "-S", "awkward.py", flaw],
    );
    let ran = doctor(project, &options, requests, &app).output().unwrap();
    let report: Value = serde_json::from_slice(&ran.stdout).unwrap_or_else(|_| panic!("{ran:?}"));
    let has_passed = report["findings"] == json!([]);
    assert_eq!(ran.status.code(), Some((!has_passed).into()), "{report:#}");
    assert!(has_passed || report["command"].is_null(), "{report:#}");
    report
}

fn report(flaw: &str, options: &str, requests: &[&str]) -> Value {
    report_in(&project(), flaw, options, requests)
}

#[track_caller]
fn assert_found(report: &Value, expected: &[&str]) {
    assert_eq!(kinds(&report["findings"]), expected, "{report:#}");
}

#[track_caller]
fn assert_says(report: &Value, pointer: &str, text: &str) {
    let said = report.pointer(pointer).and_then(Value::as_str);
    assert!(said.is_some_and(|it| it.contains(text)), "{report:#}");
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn errors_a_head_and_concurrent_clients_are_added() {
    for (flaw, expected) in [
        ("missing", "difference GET /byz-doctor-missing"),
        ("malformed", "difference POST /login"),
        ("head", "no-response HEAD /"),
        ("batch", "concurrent-clients GET /"),
    ] {
        assert_found(&report(flaw, "", &["POST /login", "GET /"]), &[expected]);
    }
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn identifiers_that_are_drawn_in_advance_are_no_state_but_a_counter_beside_them_is() {
    let cached = report("none", "", &NOTES);
    assert_says(&cached, "/command", "--state directory");
    assert_says(&cached, "/command", "--history bounded");
    assert_says(&cached, "/manifest", "history: \"Bounded\"");

    let counting = report("counting", "", &NOTES);
    assert_eq!(
        [&counting["state"], &counting["history"]],
        ["memory", "keep"]
    );
    assert_says(&counting, "/historyReason", "every restart replays");
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_counter_or_a_time_that_starts_again_is_a_warning() {
    for (flaw, read) in [
        ("request-id", "GET /notes"),
        ("none", "GET /served"),
        ("none", "GET /uptime"),
    ] {
        let report = report(flaw, "", &["POST /notes", read]);
        assert_says(&report, "/command", "--state directory");
        let warning = format!("restarted-counter {read}");
        assert!(kinds(&report["warnings"]).contains(&warning), "{report:#}");
    }
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_count_of_one_page_is_lost_although_a_request_counter_is_beside_it() {
    let requests = ["POST /notes", "GET /served", "GET /hits"];
    let report = report("request-id", "--state=directory", &requests);
    assert_found(&report, &["restart-point GET /hits"]);
    assert_says(&report, "/findings/0/where", "content");
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_bounded_history_needs_equal_files_after_many_writes() {
    for (flaw, request, reason) in [
        ("load", "POST /notes", "under load, files other than logs"),
        ("compacted", "POST /notes", "compacts its files"),
        ("none", "GET /", "no files were compared"),
    ] {
        let report = report(flaw, "--state=directory", &[request]);
        assert_eq!(report["history"], "keep", "{report:#}");
        assert_says(&report, "/historyReason", reason);
        assert_eq!(
            report["differingFiles"] == json!(["merged"]),
            flaw == "load"
        );
    }
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_form_that_is_accepted_once_is_one_write_and_its_log_is_no_obstacle() {
    let (project, app) = (project(), ["python3", "-S", "awkward.py", "none"]);
    let ran = doctor(&project, "", &["POST /form"], &app)
        .output()
        .unwrap();
    let text = String::from_utf8_lossy(&ran.stdout);
    for expected in [
        "after 1 write, but not every kind",
        "POST /form: the status is 302, but 200 when",
        "differing  form.log (only logs",
        "the top of the project",
        "kept at a restart",
    ] {
        assert!(text.contains(expected), "{expected}: {text}");
    }
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_token_of_today_is_valid_unless_the_clock_is_that_of_an_old_recording() {
    let issued = UNIX_EPOCH.elapsed().unwrap().as_secs() - 60;
    let (project, request) = (project(), format!("GET /issued/{issued}"));
    let today = report_in(&project, "none", "", &[&request]);
    assert_eq!(today["statuses"][0]["rounds"], json!(["200", "200", "200"]));
    let entry = json!({"method": "GET", "target": "/", "headers": [], "body": "", "status": 200});
    let recording = json!({
        "format": "byzantine-recording/1", "host": "localhost", "start": 1000, "requests": [entry],
    });
    project.write("recording", &recording.to_string());
    let old = report_in(&project, "none", "--recording ../recording", &[&request]);
    assert_says(&old, "/warnings/0/advice", "agreed clock");
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_warm_up_is_one_problem_that_a_health_path_solves() {
    let early = report("warm-up", "", &NOTES);
    assert_found(&early, &["warm-up POST /notes"]);
    assert_says(&early, "/findings/0/advice", "--health-path");
    let checked = report("warm-up", "--health-path=/", &["GET /"]);
    assert_found(&checked, &[]);
    assert_says(&checked, "/warnings/0/message", "health checks");
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_recording_is_replayed_at_its_times_and_must_give_its_statuses() {
    let project = project();
    let examine = |format: u8, after: Option<u64>| {
        let start = 1_800_000_000_000_u64;
        let entry = |target: &str, status: u16, time: Option<u64>| {
            json!({
                "method": "POST", "target": target, "headers": [], "body": "", "status": status,
                "time": time,
            })
        };
        let login = entry("/login", 200, after.and(Some(start)));
        let write = entry("/write", 403, after.map(|it| start + it));
        let recording = json!({
            "format": format!("byzantine-recording/{format}"), "host": "localhost", "start": start,
            "requests": [login, write],
        });
        project.write("recording", &recording.to_string());
        report_in(&project, "none", "--recording ../recording", &[])
    };
    assert_found(&examine(2, Some(60_000)), &[]);
    assert_found(&examine(2, Some(1000)), &["recorded-status POST /write"]);
    let untimed = examine(1, None);
    assert_found(&untimed, &[]);
    assert_eq!(kinds(&untimed["warnings"]), ["recorded-status POST /write"]);
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_session_in_memory_is_found_although_the_client_logs_out() {
    let entry = |method: &str, target: &str, headers: Value| json!({"method": method, "target": target, "headers": headers, "body": "", "status": 200});
    let cookie = json!([["cookie", "session=1"]]);
    let requests = [
        entry("POST", "/login", json!([])),
        entry("GET", "/account", cookie.clone()),
        entry("POST", "/logout", cookie),
    ];
    let recording = json!({
        "format": "byzantine-recording/1", "host": "localhost", "start": 1000, "requests": requests,
    });
    let project = project();
    project.write("recording", &recording.to_string());
    for flaw in ["none", "request-id"] {
        let options = "--recording ../recording --state=directory";
        let report = report_in(&project, flaw, options, &[]);
        assert_found(&report, &["restart-point GET /account"]);
    }
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn data_in_memory_is_found_although_the_session_has_expired() {
    let start = 1_800_000_000_000_u64;
    let requests = [
        ("POST", "/session", 200, 0),
        ("POST", "/write", 403, 1),
        ("GET", "/balance", 200, 2),
        ("GET", "/balance", 401, 60_000),
    ];
    let requests = requests.map(|(method, target, status, after)| {
        json!({
            "method": method, "target": target, "headers": [], "body": "", "status": status,
            "time": start + after,
        })
    });
    let recording = json!({
        "format": "byzantine-recording/2", "host": "localhost", "start": start, "requests": requests,
    });
    let project = project();
    project.write("recording", &recording.to_string());
    let options = "--recording ../recording --state=directory";
    let report = report_in(&project, "none", options, &[]);
    assert_found(&report, &["restart-point GET /balance"]);
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn an_unordered_request_must_draw_nothing_and_change_nothing() {
    let examine = |path| {
        report(
            "none",
            &format!("--unordered-path={path}"),
            &["GET /visits"],
        )
    };
    assert_found(&examine("/random"), &["unordered-path GET /random"]);
    assert_found(&examine("/visit"), &["unordered-path GET /visits"]);
    let harmless = examine("/hang");
    assert_eq!(kinds(&harmless["warnings"]), ["unordered-path GET /hang"]);
    assert_says(&harmless, "/command", r#""unorderedPaths":["/hang"]"#);
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_read_path_is_suggested_and_excuses_a_post_that_sometimes_differs() {
    let strict = report("none", "", &["POST /search", "POST /token"]);
    let login = &strict["findings"][1];
    assert!(login["request"] == "POST /token" && !login.to_string().contains("--read-path"));
    assert_says(&strict, "/findings/0/advice", "--read-path '/search'");
    let declared = report("none", "--read-path=/search", &["POST /search"]);
    assert_eq!(kinds(&declared["warnings"]), ["unsteady-read POST /search"]);
    assert_says(&declared, "/command", "--read-path /search");
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn agreed_timing_is_found_to_hide_the_processor_time() {
    let plain = report("none", "", &["GET /processor"]);
    assert_says(&plain, "/command", " --agreed-timing ");
    assert_eq!(kinds(&plain["warnings"]), ["agreed-timing -"]);
    assert_eq!(plain["agreedTimingHelps"], true);
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_failed_stop_is_named_with_its_status_unless_the_app_is_crash_safe() {
    let failing = report("stop", "--state=directory", &NOTES);
    assert_says(&failing, "/warnings/0/message", "exited with code 3");
    assert_eq!(failing["history"], "keep");
    let declared = report("stop", "--crash-safe", &NOTES);
    assert_says(&declared, "/command", "--crash-safe");
    assert_eq!(declared["history"], "bounded");
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn the_time_limit_ends_the_examination_without_an_approval() {
    let report = report("none", "--time-limit=1s --timeout=1h", &["GET /hang"]);
    assert_found(&report, &["unfinished GET /hang"]);
}
