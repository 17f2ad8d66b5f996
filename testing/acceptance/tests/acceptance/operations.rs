//! `byz exec` and `byz purge`, beside a running `byz run`.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod exec;
mod markers;
mod purge;

use std::fs;
use std::io::Write as _;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU64, Ordering};

use byzantine_harness::eventually::eventually;
use byzantine_harness::programs::{Ran, program, repository};
use byzantine_harness::{Call, Launch, Service};
use serde_json::{Value, json};
use tempfile::TempDir;

pub(crate) use purge::holders;

const ADOPTED: &str = "adopted@example.com";
const ERASED_FILE: &str = "the passport of the adopted one";
const APP: [&str; 3] = ["python3", "-S", "app.py"];

/// The app `people`, whose project has a database and two uploads.
fn project() -> TempDir {
    let project = tempfile::tempdir().unwrap();
    let path = |name| project.path().join(name);
    let app = repository().join("testing/acceptance/apps/projects/people/app.py");
    fs::copy(app, path("app.py")).unwrap();
    fs::write(path("column"), "name").unwrap();
    fs::create_dir(path("uploads")).unwrap();
    fs::write(path("uploads/passport"), ERASED_FILE).unwrap();
    fs::write(path("uploads/logo"), "untouched").unwrap();
    let create = sql(&format!(
        "CREATE TABLE people (name); INSERT INTO people VALUES ('{ADOPTED}')"
    ));
    let mut python = Command::new("python3");
    assert!(
        python
            .args(["-c", &create])
            .current_dir(&project)
            .status()
            .unwrap()
            .success()
    );
    project
}

fn launch(project: &TempDir) -> Launch {
    let launch = Launch::command(&APP).in_project(project.path());
    launch.with_options(&["--state=directory", "--crash-safe"])
}

/// A Python program that runs these statements.
fn sql(statements: &str) -> String {
    format!(
        "import sqlite3; sqlite3.connect('people.db').executescript({})\n",
        json!(statements)
    )
}

fn spawn(service: &Service, words: &[&str], input: &str) -> Child {
    let mut byz = Command::new(program("byz"));
    byz.args([words[0], "--data"])
        .arg(service.data())
        .args(&words[1..]);
    let piped = byz
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut child = piped.env("NO_COLOR", "1").spawn().unwrap();
    // It may refuse its arguments without reading.
    let _ = child.stdin.take().unwrap().write_all(input.as_bytes());
    child
}

fn finish(child: Child) -> Ran {
    let ended = tokio::task::block_in_place(|| child.wait_with_output()).unwrap();
    Ran {
        code: ended.status.code(),
        output: String::from_utf8_lossy(&ended.stdout).into_owned(),
        errors: String::from_utf8_lossy(&ended.stderr).into_owned(),
    }
}

fn run(service: &Service, words: &[&str]) -> Ran {
    finish(spawn(service, words, ""))
}

/// Gives `byz exec` a Python program as the command's input.
fn spawn_python(service: &Service, options: &[&str], program: &str) -> Child {
    spawn(
        service,
        &[&["exec"], options, &["--", "python3", "-S", "-"]].concat(),
        program,
    )
}

fn python(service: &Service, options: &[&str], program: &str) -> Ran {
    finish(spawn_python(service, options, program))
}

#[track_caller]
fn says(ran: &Ran, code: i32, text: &str) {
    assert_eq!(ran.code, Some(code), "{ran:#?}");
    assert!(
        ran.output.contains(text) || ran.errors.contains(text),
        "{text}: {ran:#?}"
    );
}

fn key() -> String {
    static NEXT: AtomicU64 = AtomicU64::new(0);
    format!("key-{}", NEXT.fetch_add(1, Ordering::Relaxed))
}

async fn add(service: &Service, name: &str) -> Call {
    let call = Call::post("/", &json!(name), key());
    assert_eq!(service.following(None).call(&call, 0).await.status(), 200);
    call
}

async fn read(service: &Service, path: &str) -> Value {
    service
        .following(None)
        .call(&Call::get(path, key()), 1)
        .await
        .json()
}

/// Waits until the attempt that follows the `earlier` record has reached a stage, or passed it.
async fn reach(service: &Service, earlier: &Value, stage: &str) {
    const STAGES: [&str; 6] = [
        "Preparing",
        "Testing",
        "Pausing",
        "Loading",
        "Switched",
        "Refused",
    ];
    let rank = |stage: &str| STAGES.iter().position(|it| *it == stage);
    eventually(stage, async || {
        let now = last_record(service);
        let is_new = now["label"] != earlier["label"] && now["label"] != "";
        (is_new && rank(now["stage"].as_str()?) >= rank(stage)).then_some(())
    })
    .await;
}

fn last_record(service: &Service) -> Value {
    let text = fs::read(service.data().join("operation/last.json")).unwrap_or_default();
    serde_json::from_slice(&text).unwrap_or_default()
}

#[tokio::test(flavor = "multi_thread")]
async fn services_that_cannot_be_changed_or_purged_say_why() {
    let project = project();
    let memory = Launch::command(&APP).in_project(project.path());
    let mut service = memory.start().await;
    says(
        &run(&service, &["exec", "--", "true"]),
        1,
        "only the data of a Directory app",
    );
    says(
        &run(&service, &["purge", "--yes"]),
        1,
        "only the data of a Directory app",
    );
    service.stop().await;
    says(
        &run(&service, &["exec", "--", "true"]),
        1,
        "no `byz run` uses",
    );

    let public = launch(&project).with_options(&["--public-ledger", "--determinism=own"]);
    let service = public.start().await;
    says(
        &run(&service, &["exec", "--", "true"]),
        1,
        "needs provided determinism",
    );
    says(
        &run(&service, &["purge", "--yes"]),
        1,
        "a public ledger cannot be purged",
    );
    let long = "x".repeat((512 << 10) + 1);
    says(&python(&service, &[], &long), 2, "longer than 512 KiB");
}
