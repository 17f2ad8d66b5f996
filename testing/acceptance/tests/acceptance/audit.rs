//! `byz audit --replay`: what it passes, what it finds, and what it leaves undecided.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod strangers;
mod undecided;

use std::path::{Path, PathBuf};
use std::process::Command;

use byzantine_harness::programs::{Ran, program, repository};
use byzantine_harness::reconfigure::{all_in, apply};
use byzantine_harness::{Call, Launch, Load, Service};
use serde_json::{Value, json};

const APP: [&str; 3] = ["python3", "-S", "app.py"];

fn project(name: &str) -> PathBuf {
    let projects = repository().join("testing/acceptance/apps/projects");
    projects.join(name)
}

fn till(variables: &[&str], options: &[&str]) -> Launch {
    let command = [&["env"], variables, &APP].concat();
    let launch = Launch::command(&command).in_project(&project("till"));
    launch.with_options(options)
}

/// One replica, which is as good as four that agree, and light enough to run beside other tests.
async fn single(launch: Launch) -> Service {
    let mut service = launch.with_options(&["--faults", "0"]).prepare().await;
    service.expect_replicas(1);
    service.start().await;
    service
}

fn post(path: &str, key: impl std::fmt::Display) -> Call {
    Call::post(path, &json!(null), format!("key-{key}"))
}

async fn call(service: &Service, call: &Call) -> u16 {
    service.following(None).call(call, 0).await.status()
}

async fn add(service: &Service, keys: std::ops::Range<usize>) {
    for key in keys {
        assert_eq!(call(service, &post("/add", key)).await, 200);
    }
}

/// Audits the honest app in `directory`.
fn audit_in(directory: &Path, source: &[String], options: &[&str]) -> Ran {
    let mut command = Command::new(program("byz"));
    command.args(["audit", "--replay"]).args(source);
    command.args(options).arg("--").args(APP);
    let output = command.current_dir(directory).output().unwrap();
    Ran {
        code: output.status.code(),
        output: String::from_utf8(output.stdout).unwrap(),
        errors: String::from_utf8(output.stderr).unwrap(),
    }
}

/// The JSON report, once the exit code is as expected.
fn report_in(directory: &Path, source: &[String], options: &[&str], code: i32) -> Value {
    let options = [options, &["--output", "json"]].concat();
    let ran = audit_in(directory, source, &options);
    assert_eq!(ran.code, Some(code), "{}{}", ran.output, ran.errors);
    serde_json::from_str(&ran.output).unwrap()
}

fn report(source: &[String], options: &[&str], code: i32) -> Value {
    report_in(&project("till"), source, options, code)
}

fn text(path: &Path) -> String {
    path.display().to_string()
}

fn stopped(service: &Service) -> Vec<String> {
    vec!["--data".to_owned(), text(&service.data())]
}

fn public(service: &Service) -> Vec<String> {
    let membership = text(&service.data().join("membership"));
    vec![service.gateway(0), "--membership".to_owned(), membership]
}

async fn thousand_calls(variables: &[&str]) -> Service {
    let service = till(variables, &["--public-ledger"]).start().await;
    let calls = (0..1000).map(|key| post("/add", key)).collect();
    Load::start(&service.client(), calls, 64).finish().await;
    for replica in service.replicas() {
        let ordinal = async || service.status(replica).await.map(|it| it.ordinal);
        byzantine_harness::eventually::until("the last call", ordinal, |it| *it == Some(1000))
            .await;
    }
    service
}

#[tokio::test(flavor = "multi_thread")]
async fn four_replicas_that_lie_alike_from_call_412_are_found_out() {
    let mut service = thousand_calls(&["LIE_FROM=412"]).await;
    let ran = audit_in(&project("till"), &public(&service), &[]);
    println!("{}", ran.output);
    assert_eq!(ran.code, Some(1), "{ran:#?}");
    for expected in [
        "411 responses are equal",
        "first wrong response: call 412, request ",
        "POST /add\n  content at `/balance`: certified `422`, replayed `412`",
    ] {
        assert!(ran.output.contains(expected), "{}", ran.output);
    }
    service.stop().await;
    let data = text(&service.data());
    let compared = byzantine_harness::programs::byz(["audit", "--data", &data]);
    assert_eq!(compared.code, Some(0), "the ledgers agree with each other");
    let found = report(&stopped(&service), &[], 1);
    assert_eq!(found["calls"], 1000);
    assert_eq!(found["finding"]["call"], 412);
    assert_eq!(found["finding"]["differences"][0]["pointer"], "/balance");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_auditors_files_are_checked_and_its_copy_is_private_and_removed() {
    use std::os::unix::fs::PermissionsExt;

    let service = single(till(&[], &["--public-ledger"])).await;
    add(&service, 0..2).await;
    let files = tempfile::tempdir().unwrap();
    let copy = files.path().join("membership");
    let original = std::fs::read_to_string(service.data().join("membership")).unwrap();
    let windows = format!("\u{feff}{}", original.trim_end().replace('\n', "\r\n"));
    std::fs::write(&copy, windows).unwrap();
    let source = [service.gateway(0), "--membership".to_owned(), text(&copy)];
    assert_eq!(report(&source, &[], 0)["calls"], 2);

    let other = text(&repository().join("examples/wallet/byzantineservice.yaml"));
    let ran = audit_in(
        &project("till"),
        &source,
        &["-f", &other, "--name", "wallet"],
    );
    assert_eq!(ran.code, Some(2), "{ran:#?}");
    assert!(
        ran.errors.contains("the manifest is that of wallet"),
        "{ran:#?}"
    );

    let temporary = tempfile::tempdir().unwrap();
    let mut command = Command::new(program("byz"));
    command.args(["audit", "--replay"]).args(&source);
    command.args(["--no-project", "--", "sleep", "600"]);
    let mut audit = command.env("TMPDIR", temporary.path()).spawn().unwrap();
    let copies = async || {
        let entries = std::fs::read_dir(temporary.path()).unwrap();
        let paths = entries.map(|it| it.unwrap().path());
        paths
            .filter(|it| it.join("replica/secret").exists())
            .collect::<Vec<_>>()
    };
    let found = byzantine_harness::eventually::until("the copy", copies, |it| it.len() == 1).await;
    assert_eq!(
        found[0].metadata().unwrap().permissions().mode() & 0o777,
        0o700
    );
    let process = nix::unistd::Pid::from_raw(audit.id().try_into().unwrap());
    nix::sys::signal::kill(process, nix::sys::signal::Signal::SIGTERM).unwrap();
    assert_eq!(audit.wait().unwrap().code(), Some(143));
    assert!(!found[0].exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn an_honest_log_passes_across_epochs_and_changes_of_the_http_settings() {
    let mut service = thousand_calls(&[]).await;
    let echo = |key, bytes| Call::post("/echo", &json!("x".repeat(bytes)), format!("echo-{key}"));
    assert_eq!(call(&service, &echo(1, 2 << 20)).await, 200);
    assert_eq!(call(&service, &echo(2, 20_000)).await, 200);
    assert_eq!(call(&service, &post("/token", "token")).await, 200);
    assert_eq!(call(&service, &post("/other", "token")).await, 422);
    apply(&service, &["--rotate", "all"]).await;
    // The same key is remembered for another time, and the earlier bodies would be refused.
    let settings = ["--key-retention", "2h", "--max-body-bytes", "10000"];
    apply(&service, &settings).await;
    all_in(&mut service, 2, 1).await;
    add(&service, 1000..1002).await;
    let ran = audit_in(&project("till"), &public(&service), &[]);
    println!("{}", ran.output);
    assert_eq!(ran.code, Some(0), "{ran:#?}");
    assert!(ran.output.contains("1005 responses are equal"), "{ran:#?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_directory_app_is_restarted_at_the_recorded_points() {
    let options = ["--state", "directory", "--restart-every", "10"];
    let launch = Launch::command(&APP).in_project(&project("tally"));
    let mut service = single(launch.with_options(&options)).await;
    add(&service, 0..22).await;
    // It lists the times of the app's starts, and what it drew while it shut down.
    assert_eq!(call(&service, &Call::get("/", "state")).await, 200);
    service.stop().await;
    let passed = report_in(&project("tally"), &stopped(&service), &[], 0);
    assert_eq!(passed["equalResponses"], 23);

    let file = service.replica_directory(0).join("sidecar.json");
    let config = std::fs::read_to_string(&file).unwrap();
    let config = config.replace("\"restartEvery\": 10", "\"restartEvery\": 12");
    std::fs::write(&file, config).unwrap();
    let source = ["--config".to_owned(), text(&file)];
    let found = report_in(&project("tally"), &source, &["--project", "."], 1);
    assert_eq!(found["finding"]["call"], 11);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_difference_in_a_large_response_is_located() {
    let service = single(till(&["LIE_FROM=1"], &["--public-ledger"])).await;
    let large = Call::post("/echo", &json!("x".repeat(2 << 20)), "large");
    assert_eq!(call(&service, &large).await, 200);
    let found = report(&public(&service), &[], 1);
    let difference = &found["finding"]["differences"][0];
    assert_eq!(difference["pointer"], "bytes 2097154 to 2097155");
    assert_eq!(difference["certified"], "`!`");
}

/// The recorded base holds the app's code, so a replay of it would repeat the lie.
#[tokio::test(flavor = "multi_thread")]
async fn a_lie_in_the_recorded_project_is_not_replayed_by_default() {
    let (theirs, honest) = (tempfile::tempdir().unwrap(), project("till").join("app.py"));
    let code = std::fs::read_to_string(honest).unwrap();
    let code = code.replace("\"LIE_FROM\", \"0\"", "\"LIE_FROM\", \"2\"");
    std::fs::write(theirs.path().join("app.py"), code).unwrap();
    let mut service = single(Launch::command(&APP).in_project(theirs.path())).await;
    add(&service, 0..3).await;
    service.stop().await;
    let source = stopped(&service);
    report(&source, &["--recorded-base"], 0);
    let undecided = &report(&source, &[], 3)["undecided"];
    assert_eq!(undecided["cause"], "no-base");
    let detail = undecided["detail"].as_str().unwrap();
    assert!(detail.contains("app.py (modified)"), "{detail}");
    assert_eq!(
        report(&source, &["--project", "."], 1)["finding"]["call"],
        2
    );
}
