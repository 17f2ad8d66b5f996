//! Real servers whose handlers raise: no error and no HEAD costs another client its write, before or
//! after every process is killed.

use std::path::Path;

use byzantine_base::telemetry::status::ObservationKind;
use byzantine_harness::comeback::{caught_up, ledgers_are_equal};
use byzantine_harness::installed::installed_app;
use byzantine_harness::programs::repository;
use byzantine_harness::{Call, Client, Launch, Service};
use futures_util::future::join_all;
use serde_json::json;

const CLIENTS: usize = 16;

/// The writes of each client.
const ROUNDS: usize = 4;

/// The last behavior version that reuses a connection to any server.
const REUSING: u32 = 3;

const DECLARED: [&str; 2] = ["--connections", "reuse"];

/// A request after which a connection may be unusable: method, target and the expected status.
type Spoiler = (&'static str, &'static str, u16);

/// An acknowledged write: its position in the app's list, and its text.
type Note = (u64, String);

const HEAD: Spoiler = ("HEAD", "/notes", 200);

/// A framework responds to an exception.
const ANSWERED: [Spoiler; 3] = [HEAD, ("GET", "/error", 500), ("POST", "/error", 500)];

/// `http.server` closes the connection instead.
const UNANSWERED: [Spoiler; 3] = [HEAD, ("GET", "/error", 502), ("POST", "/error", 502)];

#[tokio::test(flavor = "multi_thread")]
async fn fastapi_loses_no_write_even_if_a_background_task_raises() {
    if let Some(launch) = fastapi() {
        let spoilers = [&ANSWERED[..], &[("POST", "/later", 200)]].concat();
        loses_no_write(launch, &spoilers).await;
    }
}

/// Before adoption: connections are reused.
#[tokio::test(flavor = "multi_thread")]
async fn fastapi_loses_no_write_on_reused_connections() {
    if let Some(launch) = fastapi() {
        let launch = launch.of_version(REUSING);
        loses_no_write(launch, &ANSWERED).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn flask_on_gunicorn_loses_no_write() {
    if let Some(environment) = installed_app("raising") {
        let (apps, bind) = (
            format!("--pythonpath={}", apps()),
            "--bind=127.0.0.1:{port}",
        );
        let launch = python(&environment, &["gunicorn", &apps, bind, "on_flask:app"]);
        loses_no_write(launch, &ANSWERED).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn express_loses_no_write() {
    if let Some(directory) = installed_app("express") {
        let modules = format!("NODE_PATH={}", directory.join("node_modules").display());
        let app = format!("{}/on_express.cjs", apps());
        loses_no_write(launch(&["env", &modules, "node", &app]), &ANSWERED).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn http_server_loses_no_write() {
    loses_no_write(http_server(), &UNANSWERED).await;
}

/// Before adoption: connections are reused.
#[tokio::test(flavor = "multi_thread")]
async fn http_server_loses_no_write_on_reused_connections() {
    let launch = http_server().of_version(REUSING);
    loses_no_write(launch, &UNANSWERED).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn fastapi_loses_no_write_if_reuse_is_wrongly_declared() {
    if let Some(launch) = fastapi() {
        let spoilers = [&ANSWERED[..], &[("POST", "/later", 200)]].concat();
        loses_no_write(launch.with_options(&DECLARED), &spoilers).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn http_server_loses_no_write_if_reuse_is_wrongly_declared() {
    loses_no_write(http_server().with_options(&DECLARED), &UNANSWERED).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_overrunning_handler_loses_no_write_if_reuse_is_wrongly_declared() {
    let launch = launch(&["node", &format!("{}/overrunning.cjs", apps())]);
    loses_no_write(launch.with_options(&DECLARED), &[("GET", "/overrun", 200)]).await;
}

fn fastapi() -> Option<Launch> {
    let environment = installed_app("fastapi-sql")?;
    let apps = format!("--app-dir={}", apps());
    let uvicorn = ["uvicorn", &apps, "--port={port}", "on_fastapi:app"];
    Some(python(&environment, &uvicorn))
}

fn http_server() -> Launch {
    launch(&["python3", "-S", &format!("{}/on_http_server.py", apps())])
}

/// Runs a module of a virtual environment, and leaves no bytecode in the repository.
fn python(environment: &Path, module: &[&str]) -> Launch {
    let python = environment.join("bin/python").display().to_string();
    launch(&[&[&*python, "-B", "-m"][..], module].concat())
}

/// All replicas run the same files. Express's error page has their paths, which would differ between
/// copies of a project.
fn launch(command: &[&str]) -> Launch {
    Launch::command(command).with_options(&["--no-project"])
}

fn apps() -> String {
    let directory = repository().join("testing/acceptance/apps/raising");
    directory.display().to_string()
}

async fn loses_no_write(launch: Launch, spoilers: &[Spoiler]) {
    let mut service = launch.start().await;
    let client = service.client();
    let clients = (0..CLIENTS).map(|number| mix(&client, number, spoilers));
    let mut notes = join_all(clients).await.concat();
    assert!(client.liars().is_empty(), "{:?}", client.refusals());
    notes.sort_unstable();
    assert_holds(&mut service, &notes, "before").await;

    service.kill_everything();
    service.start().await;
    notes.push(write(&service.client(), 0, "restarted".to_owned()).await);
    assert_holds(&mut service, &notes, "after").await;
    service.stop().await;
    ledgers_are_equal(&service);
}

/// One client, which alternates between spoilers and writes.
async fn mix(client: &Client, number: usize, spoilers: &[Spoiler]) -> Vec<Note> {
    let mut notes = Vec::new();
    for round in 0..ROUNDS {
        let (method, target, status) = spoilers[(number + round) % spoilers.len()];
        let call = Call {
            method,
            ..Call::get(target, format!("spoiler-{number}-{round}"))
        };
        let response = client.call(&call, number).await;
        let body = String::from_utf8_lossy(&response.verified.body);
        assert_eq!(response.status(), status, "{method} {target}: {body}");
        notes.push(write(client, number, format!("note-{number}-{round}")).await);
    }
    notes
}

async fn write(client: &Client, gateway: usize, text: String) -> Note {
    let call = Call::post("/notes", &json!({ "text": text }), &text);
    let response = client.call(&call, gateway).await;
    let body = String::from_utf8_lossy(&response.verified.body);
    assert_eq!(response.status(), 201, "{text}: {body}");
    let note = response.json();
    assert_eq!(note["text"], text, "the response to another request");
    let position = note["position"].as_u64().expect("a note has a position");
    (position, text)
}

/// The service has exactly these notes, each where it was acknowledged, and no replica differs.
async fn assert_holds(service: &mut Service, notes: &[Note], key: &str) {
    let response = service.client().call(&Call::get("/notes", key), 0).await;
    assert_eq!(response.status(), 200, "{}", response.json());
    let texts: Vec<String> = serde_json::from_value(response.json()).expect("it is a list");
    let present: Vec<Note> = (0..).zip(texts).collect();
    assert_eq!(present, notes, "{key} the restart");
    for replica in service.replicas() {
        caught_up(service, replica).await;
        let status = service.status(replica).await.expect("it is ready");
        assert!(status.divergences.is_empty(), "{:?}", status.divergences);
        assert_eq!(status.app.replay_differences, None);
    }
    let observed = service.observed(None).await;
    let differences = [
        ObservationKind::WrongAnswer,
        ObservationKind::NoQuorumAnswer,
    ];
    let differs = observed.iter().any(|it| differences.contains(&it.1));
    assert!(!differs, "{observed:?}");
}
