//! The doctor, `byz run` and `byz status` name several worker processes, and never a single one.

use std::process::Command;

use byzantine_harness::eventually::until;
use byzantine_harness::installed::installed_app;
use byzantine_harness::programs::{byz, program, repository};
use byzantine_harness::{Call, Launch, Service};
use serde_json::{Value, json};

const NAMED: &str = "the app has several worker processes";
const ADVISED: &str = "run one worker";

/// The last behavior version whose library reports no likely causes.
const WITHOUT_CAUSES: u32 = 5;

/// Old data: an earlier service keeps its library, which reports no causes.
#[tokio::test(flavor = "multi_thread")]
async fn forked_workers_are_named_also_in_an_earlier_service() {
    let launch = launch(&["python3", "-S", &app(), "3"]);
    let launch = launch.of_version(WITHOUT_CAUSES);
    are_named(launch).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn two_workers_of_gunicorn_are_named() {
    if let Some(launch) = gunicorn("--workers=2") {
        are_named(launch).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn one_worker_of_gunicorn_and_its_replacements_are_not_named() {
    let Some(launch) = gunicorn("--max-requests=2") else {
        return;
    };
    let mut service = launch.start().await;
    for number in 0..5 {
        let call = Call::post("/tickets", &json!({}), format!("ticket-{number}"));
        assert_eq!(service.client().call(&call, number).await.status(), 200);
    }
    service.printed("ready: ").await;
    for text in [status(&service), service.console()] {
        assert!(!text.is_empty() && !text.contains(NAMED), "{text}");
    }
    service.stop().await;
}

#[test]
fn the_doctor_names_the_workers_as_the_cause_of_a_difference() {
    // Each worker shows its own seed, and only one instance is probed between the requests.
    let report = doctor("3");
    let warnings = report["warnings"].to_string();
    assert!(warnings.contains("worker-processes"), "{report}");
    assert!(warnings.contains(ADVISED), "{report}");
    let cause = format!("the likely cause is that {NAMED}");
    assert!(report.to_string().contains(&cause), "{report}");
    let report = doctor("1").to_string();
    assert!(!report.contains(NAMED), "{report}");
}

async fn are_named(launch: Launch) {
    let mut service = launch.start().await;
    // gunicorn sleeps before it forks its second worker, and time stands until a request comes.
    tokio::time::sleep(std::time::Duration::from_millis(200)).await;
    service.client().call(&Call::get("/", "first"), 0).await;
    // These workers call `accept` as they start, so the warning precedes any difference.
    let is_named = |text: &String| text.contains(NAMED) && text.contains(ADVISED);
    until("the warning", async || status(&service), is_named).await;
    service.printed(&format!("warning: {NAMED}")).await;
    service.stop().await;
    let console = service.console();
    assert_eq!(console.matches("add readers with").count(), 1, "{console}");
}

fn status(service: &Service) -> String {
    byz(["status", "--data", &service.data().display().to_string()]).output
}

fn doctor(workers: &str) -> Value {
    let project = tempfile::tempdir().expect("a temporary directory can be made");
    let mut doctor = Command::new(program("byz"));
    doctor.args(["doctor", "--idle=0s", "--pause=0s", "--output=json"]);
    doctor.args(["--health-path=/health", "--request=POST /tickets {}"]);
    doctor.args(["--", "python3", "-S", &app(), workers]);
    let ran = doctor.current_dir(&project).output().expect("byz runs");
    serde_json::from_slice(&ran.stdout).unwrap_or_else(|_| panic!("{ran:?}"))
}

fn gunicorn(option: &str) -> Option<Launch> {
    let python = installed_app("raising")?.join("bin/python");
    let apps = repository().join("testing/acceptance/apps");
    let (python, apps) = (python.display(), apps.display());
    let (python, apps) = (python.to_string(), format!("--pythonpath={apps}"));
    let server = [&python, "-B", "-m", "gunicorn", "--bind=127.0.0.1:{port}"];
    Some(launch(
        &[&server[..], &[&apps, option, "preforked"]].concat(),
    ))
}

fn launch(command: &[&str]) -> Launch {
    Launch::command(command).with_options(&["--no-project"])
}

fn app() -> String {
    let app = repository().join("testing/acceptance/apps/preforked.py");
    app.display().to_string()
}
