//! The doctor advises `--connections reuse` only for a known server that passes its trial.

use std::process::Command;

use serde_json::Value;

use super::{APP, doctor, kinds, project, report};
use crate::local::Project;

const GO: [&str; 2] = ["./framing", "{port}"];
const DECLARED: &str = "--connections=reuse";

fn go_project() -> Project {
    let project = project();
    project.write("project/framing.go", include_str!("framing.go"));
    let mut go = Command::new("go");
    go.env("CGO_ENABLED", "0").args(["build", "framing.go"]);
    let status = go.current_dir(project.root.join("project")).status();
    assert!(status.unwrap().success());
    project
}

/// The output for an app that passes.
fn passing(project: &Project, options: &str, request: &str, app: &[&str]) -> String {
    let ran = doctor(project, options, &[request], app).output().unwrap();
    assert!(ran.status.success(), "{ran:?}");
    String::from_utf8(ran.stdout).unwrap()
}

fn assert_warned(report: &Value, why: &str) {
    assert_eq!(report["reuseConnections"], false, "{report:#}");
    let reason = report["reuseConnectionsReason"].as_str().unwrap();
    assert!(reason.contains(why), "{reason}");
    let warnings = kinds(&report["warnings"]);
    assert!(warnings.contains(&"reused-connections -".to_owned()));
    let command = report["command"].as_str().unwrap();
    assert!(!command.contains("--connections"), "{command}");
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn reuse_is_offered_for_net_http_and_recommended_only_if_declared() {
    let project = go_project();
    let text = passing(&project, "", "GET /", &GO);
    let line = |title| text.lines().find(|it| it.starts_with(title)).expect(&text);
    assert!(line("optional ").contains("--connections reuse"));
    assert!(line("optional ").contains("certified as the next response"));
    assert!(line("optional ").contains("get a cancelled context"));
    assert!(!line("run ").contains("--connections"));

    let options = format!("--output=json {DECLARED}");
    let json = passing(&project, &options, "POST /add {}", &GO);
    assert!(!json.contains("reused-connections"), "{json}");
    let report: Value = serde_json::from_str(&json).unwrap();
    assert_eq!(report["reuseConnections"], true, "{json}");
    let text = |name: &str| report[name].as_str().unwrap();
    assert!(text("command").contains("--connections reuse"), "{json}");
    assert!(text("manifest").contains("connections: \"Reuse\""));
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_go_program_gets_a_warning_for_what_speaks_against_reuse() {
    let (project, own) = (go_project(), ["./framing", "{port}", "own"]);
    for (option, request, app, why) in [
        ("", "GET /", &own[..], "not recognized"),
        ("", "GET /hijack", &GO, "GET /hijack ended the connection"),
        ("", "GET /overrun", &GO, "GET /overrun ended the connection"),
        ("", "POST /strict {}", &GO, "connection dropped"),
        ("--agreed-timing", "GET /", &GO, "no effect"),
    ] {
        let options = format!("--output=json {DECLARED} {option}");
        let json = passing(&project, options.trim(), request, app);
        assert_warned(&serde_json::from_str(&json).unwrap(), why);
    }
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_python_server_gets_a_warning_for_declared_reuse() {
    let (code, report) = report(DECLARED, &["GET /"], &APP);
    assert_eq!(code, 0);
    assert_warned(&report, "not recognized");
}
