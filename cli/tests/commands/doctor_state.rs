//! `byz doctor --state` judges an app as `byz run` would treat it.

use std::process::Command;

use serde_json::Value;

use crate::local::{Project, program};

/// `KIND REQUEST` of each finding and warning for these `GET` requests.
fn diagnose(options: &str, paths: &[&str], script: &str) -> Vec<String> {
    let project = Project::new();
    let mut doctor = Command::new(program());
    doctor
        .args(["doctor", "--pause=0s", "--output=json"])
        .args(options.split(' '));
    doctor.args(paths.iter().map(|path| format!("--request=GET {path}")));
    doctor.args(["--", "sh", "-c", script]);
    let ran = doctor
        .current_dir(project.root.join("project"))
        .output()
        .unwrap();
    let report: Value = serde_json::from_slice(&ran.stdout).unwrap_or_else(|_| panic!("{ran:?}"));
    let entries = ["findings", "warnings"]
        .into_iter()
        .flat_map(|list| report[list].as_array().unwrap());
    let words = |entry: &Value| {
        ["kind", "request"]
            .map(|name| entry[name].as_str().unwrap_or("-"))
            .join(" ")
    };
    entries.map(words).collect()
}

const APP: &str = "exec python3 app.py";

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_stateless_app_has_its_own_clock_and_gets_no_replay() {
    let found = diagnose("--state none", &["/", "/clock", "/memory"], APP);
    assert_eq!(found, ["difference GET /clock", "restart GET /memory"]);
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_durable_app_keeps_its_files_but_not_its_memory() {
    let found = diagnose(
        "--state durable --determinism provided",
        &["/clock", "/file", "/memory"],
        APP,
    );
    assert_eq!(found, ["restart GET /memory"]);
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_directory_app_is_replayed_and_must_stop_cleanly() {
    let paths = ["/clock", "/file"];
    assert_eq!(diagnose("--state directory", &paths, APP), [""; 0]);
    let failing = "trap 'kill $!; exit 1' TERM; python3 app.py & wait";
    assert_eq!(
        diagnose("--state directory", &paths, failing),
        ["unclean-stop -"]
    );
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn an_app_with_its_own_determinism_need_not_run_with_the_library() {
    let script = format!("test -z \"$LD_PRELOAD\" && {APP}");
    assert_eq!(diagnose("--determinism own", &["/"], &script), [""; 0]);
}
