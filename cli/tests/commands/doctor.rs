//! Runs `byz doctor` on `notes.py`.

#[cfg(target_arch = "x86_64")]
mod generators;
mod idle;
mod like_a_service;
mod outbound;
mod outcalls;
mod processes;
mod readers;
mod recommendation;
mod recording;
mod restart_point;
mod reuse;

use std::process::Command;

use serde_json::Value;

use crate::local::Project;

const APP: [&str; 3] = ["python3", "-S", "notes.py"];

fn project() -> Project {
    let project = Project::new();
    project.write("project/notes.py", include_str!("notes.py"));
    project
}

/// The doctor with these requests, and with `options` that spaces separate.
fn doctor(project: &Project, options: &str, requests: &[&str], app: &[&str]) -> Command {
    let mut doctor = project.command(&format!("doctor --pause=0s {options}"));
    doctor.args(requests.iter().map(|it| format!("--request={it}")));
    doctor.arg("--").args(app);
    doctor
}

/// The exit code and the JSON report.
fn report(options: &str, requests: &[&str], app: &[&str]) -> (i32, Value) {
    let (project, options) = (project(), format!("--output=json {options}"));
    let ran = doctor(&project, &options, requests, app).output().unwrap();
    let report = serde_json::from_slice(&ran.stdout).unwrap_or_else(|_| panic!("{ran:?}"));
    (ran.status.code().unwrap(), report)
}

/// `KIND REQUEST` for each entry of a list in the report.
fn kinds(list: &Value) -> Vec<String> {
    let word = |entry: &Value, name: &str| entry[name].as_str().unwrap_or("-").to_owned();
    let entries = list.as_array().unwrap().iter();
    let kinds = entries.map(|it| format!("{} {}", word(it, "kind"), word(it, "request")));
    kinds.collect()
}
