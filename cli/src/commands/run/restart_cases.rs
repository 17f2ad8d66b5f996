//! What each option does when it is given, omitted at a restart, or changed.
//!
//! A case of `restarts.txt` is a verb and the options of `byz run`, followed by its messages and the
//! fields in which its service differs from the default one. Nothing is started.
//!
//! | Verb | Data directory |
//! |---|---|
//! | `create` | A new one. Its records are shown too, so that a change of their format is noticed. |
//! | `run` | The current one, as after a run that became ready |
//! | `try` | The current one, which stays as it is |
//!
//! `BYZANTINE_REWRITE=1 cargo test -p byz --lib restart_cases` records the results anew. `␣` is a
//! space within an argument.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::Command;

use byzantine_cli_base::files::paths::{LAST_RUN_FILE, SERVICE_FILE, SERVING_FILE};
use byzantine_cli_base::output;
use byzantine_resource::{Application, ByzantineService};
use clap::Parser;
use serde_json::{Value, json};

use super::directory::{Claim, Established};
use super::plan::Plan;
use super::version::{Intent, Version};
use super::{RunArguments, creation};
use crate::error::CliError;

const TEST: &str = "commands::run::restart_cases::each_option_is_remembered_as_recorded";

/// Names the cases in a second process of this test, whose standard error the first one reads.
const CASES_VARIABLE: &str = "BYZANTINE_RESTART_CASES";

/// Each file and its spec.
const MANIFESTS: [[&str; 2]; 5] = [
    ["plain.yaml", "app: {image: local}"],
    [
        "env.yaml",
        "app: {image: local, env: [{name: A, value: a}], agreedTiming: false}",
    ],
    [
        "archive.yaml",
        "app: {image: local}, storage: {ledger: {history: Bounded, archive: {claimName: old}}}",
    ],
    [
        "memory.yaml",
        "faultTolerance: 2, replicas: 8, consensus: {replyQuorum: 6}, app: {image: local, \
         agreedTiming: true, local: {ownPorts: false, ownPids: true}, state: {snapshotPath: /all}}, \
         http: {maxBodyBytes: 900, hosts: [m.example], readPaths: [/m]}, \
         outbound: {databasePorts: [7]}, rollout: {comparePaths: [/m]}, \
         schedules: [{name: m, cron: '0 1 * * *', path: /job}]",
    ],
    [
        "directory.yaml",
        "app: {image: local, state: {type: Directory, exclude: ['*.tmp'], restartEvery: 20, \
         logs: ['*.m'], stopGrace: 3s}}, outbound: {replays: Block}",
    ],
];

#[derive(Parser)]
struct Line {
    #[command(flatten)]
    arguments: RunArguments,
}

#[test]
fn each_option_is_remembered_as_recorded() {
    if let Some(cases) = std::env::var_os(CASES_VARIABLE) {
        return play(&fs::read_to_string(cases).unwrap());
    }
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/command_lines/restarts.txt");
    let directory = tempfile::tempdir().unwrap();
    let root = directory.path().canonicalize().unwrap();
    let mut second = Command::new(std::env::current_exe().unwrap());
    second.args([TEST, "--exact"]).current_dir(&root);
    second.env_clear().env(CASES_VARIABLE, &file);
    let ran = second.output().unwrap();
    assert!(ran.status.success(), "{ran:?}");
    let told = String::from_utf8(ran.stderr).unwrap();
    let told = told.replace(root.to_str().unwrap(), "DIR");
    if std::env::var_os("BYZANTINE_REWRITE").is_some() {
        fs::write(&file, &told).unwrap();
    }
    let recorded = fs::read_to_string(&file).unwrap();
    for (now, before) in told.split("\n$ ").zip(recorded.split("\n$ ")) {
        assert_eq!(now, before);
    }
    assert!(told == recorded && told.contains("$ try"));
}

fn play(cases: &str) {
    for [file, spec] in MANIFESTS {
        let text = format!(
            "{{apiVersion: byzantine.dev/v1alpha1, kind: ByzantineService, \
             metadata: {{name: sh}}, spec: {{{spec}}}}}"
        );
        fs::write(file, text).unwrap();
    }
    for case in cases.lines().filter_map(|it| it.strip_prefix("$ ")) {
        output::note(format_args!("\n$ {case}"));
        let (verb, options) = case.split_once(' ').unwrap_or((case, ""));
        if verb == "create" {
            byzantine_cli_base::files::remove_all(Path::new("data")).unwrap();
        }
        let line = format!("run --data data --no-project {options} -- /bin/sh");
        let words = line.split_whitespace().map(|it| it.replace('␣', " "));
        if let Err(error) = run(verb, &Line::try_parse_from(words).unwrap().arguments) {
            output::complain(&error);
        }
    }
}

fn run(verb: &str, arguments: &RunArguments) -> Result<(), CliError> {
    let plan = Plan::new(arguments)?;
    show(&plan);
    let claim = Claim::new(&plan)?;
    let intent = Intent::of(&plan, claim.changes(), &arguments.changes)?;
    if verb == "try" {
        return Ok(());
    }
    let Established { run, scan, changes } = claim.establish(&plan)?;
    Version::choose(&plan, &run, scan, &intent, changes.as_ref())?;
    creation::mark_ready(run.path());
    if verb == "create" {
        for name in [SERVICE_FILE, SERVING_FILE, LAST_RUN_FILE] {
            show_record(name);
        }
    }
    Ok(())
}

fn show(plan: &Plan) {
    let usual = json!(ByzantineService::new("sh", Application::new("local")));
    let usual = BTreeMap::from_iter(fields("", &usual));
    let mut all = fields("", &json!(plan.service));
    all.retain(|(path, value)| usual.get(path) != Some(value));
    all.extend(plan.archive.iter().map(|it| (".archive".into(), json!(it))));
    for (path, value) in all {
        output::note(format_args!("  {} = {value}", &path[1..]));
    }
}

fn fields(path: &str, value: &Value) -> Vec<(String, Value)> {
    let Value::Object(section) = value else {
        return vec![(path.to_owned(), value.clone())];
    };
    let below = |(name, value)| fields(&format!("{path}.{name}"), value);
    section.iter().flat_map(below).collect()
}

/// The file on one line, without the time of creation.
fn show_record(name: &str) {
    if let Ok(text) = fs::read_to_string(Path::new("data").join(name)) {
        let lines = text.lines().filter(|it| !it.contains("\"created\""));
        let line: String = lines.map(str::trim).collect();
        output::note(format_args!("{name}: {line}"));
    }
}
