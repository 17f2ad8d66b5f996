//! `byz bench` says where a request's time goes.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use byzantine_harness::Launch;
use byzantine_harness::programs::{byz, repository};
use serde_json::Value;

/// With a single provider, no other app can finish first, so the bounds hold at any speed.
#[tokio::test(flavor = "multi_thread")]
async fn the_time_of_a_slow_app_is_reported_as_the_apps() {
    let app = repository().join("testing/acceptance/apps/slow.py");
    let launch = Launch::command(&["python3", &app.display().to_string()]);
    let options = ["--no-project", "--faults", "0", "--determinism", "own"];
    let mut service = launch.with_options(&options).prepare().await;
    service.expect_replicas(1);
    service.start().await;
    let data = service.data().display().to_string();
    let bench = |request, output| {
        let size = "bench --requests 10 --clients 1 --duration 1ms".split(' ');
        let ran = byz(size.chain(["--data", &data, "--request", request, "--output", output]));
        assert_eq!(ran.code, Some(0), "{ran:?}");
        ran.output
    };

    let report: Value = serde_json::from_str(&bench("GET /40", "json")).unwrap();
    let stages = &report["oneClient"]["stages"];
    let [ordering, app, certification, total] = ["ordering", "app", "certification", "total"]
        .map(|stage| stages[format!("{stage}Ms")].as_f64().unwrap());
    assert_eq!(stages["count"], 10, "{stages}");
    assert!(app >= 40.0, "{stages}");
    assert!(ordering > 0.0 && certification > 0.0, "{stages}");
    assert!(ordering + app + certification <= total, "{stages}");

    let text = bench("GET /0", "text");
    for row in ["| ordering | ", "| app | ", "| certification | "] {
        assert!(text.contains(row), "{text}");
    }
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn error_responses_are_reported_and_a_header_avoids_them() {
    let app = repository().join("testing/acceptance/apps/guarded.py");
    let launch = Launch::command(&["python3", &app.display().to_string()]);
    let options = ["--no-project", "--state", "none", "--read-only-path", "/a"];
    let mut service = launch.with_options(&options).start().await;
    let data = service.data().display().to_string();
    let bench = |options: &[&str]| {
        let words = "bench --requests 10 --clients 1 --duration 1ms --output json".split(' ');
        let requests = ["--data", &data, "--setup", "GET /b", "--request", "GET /a"];
        let ran = byz(words.chain(requests).chain(options.iter().copied()));
        assert_eq!(ran.code, Some(0), "{ran:?}");
        let report: Value = serde_json::from_str(&ran.output).unwrap();
        let statuses = ["service", "bareApp"].map(|target| {
            let counts = report["statuses"][target].as_object().unwrap();
            counts.keys().cloned().collect::<String>()
        });
        (statuses, ran.errors)
    };

    let (statuses, warnings) = bench(&[]);
    assert_eq!(statuses, ["401", "401"]);
    for request in ["GET /a", "GET /b"] {
        let warning = format!("{request} got error responses: 401");
        assert!(warnings.contains(&warning), "{warnings}");
    }

    let (statuses, warnings) = bench(&["-H", "Authorization: yes", "-H", "Byzantine-Read: 1"]);
    assert_eq!(statuses, ["204", "204"]);
    assert!(!warnings.contains("error responses"), "{warnings}");

    let refused = byz(["bench", "--data", &data, "-H", "Host: other.example"]);
    let advice = "next: correct the request or its headers";
    assert!(refused.errors.contains(advice), "{refused:?}");
    service.stop().await;
}
