//! `byz run --switch`: a new app version takes over the state, or the old one keeps serving.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod connections;
mod conversion;
mod library;

use std::fs;
use std::path::Path;

use byzantine_harness::installed::{copy, installed_app};
use byzantine_harness::programs::repository;
use byzantine_harness::reconfigure::{all_in, apply, configuration};
use byzantine_harness::{Call, Launch, Service};
use serde_json::{Value, json};

use crate::reconfiguration::Payments;

const MIGRATION: &str = r#"from django.db import migrations, models


def shout(apps, schema_editor):
    for note in apps.get_model("notes", "Note").objects.order_by("id"):
        note.title = note.text.upper()
        note.save()


class Migration(migrations.Migration):
    dependencies = [("notes", "0001_initial")]
    operations = [
        migrations.AddField("note", "title", models.CharField(default="", max_length=200)),
        migrations.RunPython(shout),
    ]
"#;

#[tokio::test(flavor = "multi_thread")]
async fn django_keeps_its_rows_through_a_migration() {
    let Some(installation) = installed_app("django") else {
        return;
    };
    let project = tempfile::tempdir().unwrap();
    let project = project.path();
    copy(
        &repository().join("testing/acceptance/apps/django"),
        project,
    )
    .unwrap();
    let script = format!(
        "{0}/python manage.py migrate && exec {0}/gunicorn --bind 127.0.0.1:$PORT pages.wsgi",
        installation.join("bin").display()
    );
    let launch = Launch::command(&["sh", "-c", &script]).in_project(project);
    let launch = launch.with_options(&["--state", "directory"]);
    let mut service = launch.clone().start().await;
    for text in ["tea", "milk", "sugar"] {
        add_note(&service, text).await;
    }
    let mut expected = notes(&service, "v1").await;
    assert_eq!(expected.len(), 3);
    service.stop().await;

    let field = "    title = models.CharField(default=\"\", max_length=200)\n    created =";
    edit(&project.join("notes/models.py"), "    created =", field);
    fs::write(project.join("notes/migrations/0002_title.py"), MIGRATION).unwrap();
    service.reconfigure(launch.clone().with_options(&["--switch"]));
    service.spawn();
    for step in [
        "switching: trying",
        "the trial passed",
        "switched: version v2",
    ] {
        service.printed(step).await;
    }
    for note in &mut expected {
        note["title"] = json!(note["text"].as_str().unwrap().to_uppercase());
    }
    assert_eq!(notes(&service, "v2").await, expected);
    add_note(&service, "lemon").await;
    service.stop().await;

    service.reconfigure(launch);
    service.start().await;
    let restarted = notes(&service, "restarted").await;
    assert_eq!(
        (&restarted[0]["text"], &restarted[1..]),
        (&json!("lemon"), &expected[..])
    );
    service.stop().await;
    println!("{}", json!(restarted));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_ruinous_wallet_is_refused_and_a_sound_one_takes_over() {
    let mut service = Launch::wallet().start().await;
    let mut payments = Payments::start(service.following(None)).await;
    let why = refused(&mut service, "ruin").await;
    assert!(why.contains("snapshot"), "{why}");
    payments.go_on().await;

    restart(&mut service, &["--schema", "2"]).await;
    service.printed("switched: version v2").await;
    all_in(&mut service, 2, 0).await;
    assert_eq!(statement(&service, "v2").await, 200);
    // A replica that joins now has never seen the first version.
    apply(&service, &["--replace", "1"]).await;
    all_in(&mut service, 3, 1).await;
    payments.check().await;
    assert!(!service.console().contains("this switch replays"));
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow; `cargo xtask nightly` runs it"]
async fn a_wallet_that_crashes_or_differs_between_replicas_is_refused() {
    let mut service = Launch::wallet().start().await;
    let mut payments = Payments::start(service.following(None)).await;
    let why = refused(&mut service, "crash").await;
    assert!(why.contains("exited with code"), "{why}");
    all_in(&mut service, 0, 0).await;
    payments.go_on().await;
    let why = refused(&mut service, "drift").await;
    assert!(why.contains("differ"), "{why}");
    all_in(&mut service, 2, 0).await;
    payments.check().await;
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow; `cargo xtask nightly` runs it"]
async fn a_switch_continues_after_everything_is_killed_in_the_pause() {
    let mut service = Launch::wallet().start().await;
    let payments = Payments::start(service.following(None)).await;
    restart(&mut service, &["--schema", "2"]).await;
    configuration(&service, 0, |it| it.paused_for.is_some()).await;
    service.kill_everything();
    service.spawn();
    service
        .printed("continuing an interrupted app switch")
        .await;
    service.printed("switched: version v2").await;
    assert_eq!(statement(&service, "v2").await, 200);
    payments.check().await;
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow; `cargo xtask nightly` runs it"]
async fn a_replay_refuses_a_version_that_answers_differently() {
    let project = tempfile::tempdir().unwrap();
    let source = repository().join("testing/acceptance/apps/projects/orders");
    copy(&source, project.path()).unwrap();
    let script = project.path().join("server.js");
    let launch = Launch::command(&["node", "server.js"]).in_project(project.path());
    let mut service = launch.clone().start().await;
    let order = Call::post("/orders", &json!({}), "order");
    service.client().call(&order, 0).await;
    // After the first refusal, a start without the option must not run the edit untried.
    for (options, from, to, outcome) in [
        (
            &["--switch"][..],
            "ordered tea",
            "ordered gin",
            "was refused",
        ),
        (
            &[],
            "ordered gin",
            "ordered gin",
            "the last switch did not succeed",
        ),
        (
            &[],
            "ordered gin",
            "ordered \\x74ea",
            "switched: version v2",
        ),
    ] {
        service.stop().await;
        edit(&script, from, to);
        service.reconfigure(launch.clone().with_options(options));
        service.spawn();
        service.printed(outcome).await;
        let orders = service
            .client()
            .call(&Call::get("/orders", outcome.replace(' ', "-")), 0)
            .await;
        assert_eq!(&orders.verified.body[..], b"tea\n");
    }
    assert!(service.console().contains("POST /orders"));
    assert!(service.console().contains("warning: this switch replays"));
    service.stop().await;
}

/// Restarts `byz run --switch` with more arguments for the wallet.
async fn restart(service: &mut Service, arguments: &[&str]) {
    service.stop().await;
    let command = [&["--switch", "--", "wallet", "--data", "{data}"], arguments].concat();
    service.reconfigure(Launch::wallet().with_options(&command));
    service.spawn();
}

/// Tries a faulty version, and returns why it was refused.
async fn refused(service: &mut Service, fault: &str) -> String {
    const END: &str = "keeps serving";
    let before = service.console().len();
    restart(service, &["--schema", "2", "--fault", fault]).await;
    let console = async || service.console()[before..].to_owned();
    let console = byzantine_harness::eventually::until(END, console, |it| it.contains(END)).await;
    assert_eq!(statement(service, fault).await, 404);
    let (_, why) = console.split_once("was refused: ").unwrap();
    println!("{fault}: {why}");
    why.split_once(END).unwrap().0.to_owned()
}

/// The status of a route that only the second version of the wallet has.
async fn statement(service: &Service, key: &str) -> u16 {
    let call = Call::get("/statements/account-1", key);
    service.following(None).call(&call, 0).await.status()
}

async fn add_note(service: &Service, text: &str) {
    let call = Call::post("/notes", &json!({ "text": text }), text);
    assert_eq!(service.client().call(&call, 0).await.status(), 201);
}

async fn notes(service: &Service, key: &str) -> Vec<Value> {
    let response = service.client().call(&Call::get("/notes", key), 0).await;
    response.json()["notes"].as_array().unwrap().clone()
}

fn edit(file: &Path, from: &str, to: &str) {
    let text = fs::read_to_string(file).unwrap();
    assert!(text.contains(from), "{from} is not in {}", file.display());
    fs::write(file, text.replace(from, to)).unwrap();
}
