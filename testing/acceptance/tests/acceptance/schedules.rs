//! A scheduled job runs once for each tick, across a view change and a restart, and no client can
//! start it. The clocks jump to the ticks, so the test waits for none.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::path::Path;
use std::process::Command;
use std::time::{SystemTime, UNIX_EPOCH};

use byzantine_harness::eventually::until;
use byzantine_harness::machine::Machine;
use byzantine_harness::message::Message;
use byzantine_harness::programs::{byz, program};
use byzantine_harness::reconfigure::{all_in, apply};
use byzantine_harness::{Call, Launch, Service};
use serde_json::Value;
use tempfile::TempDir;

const HOUR: i64 = 3600;

const SCHEDULE: [&str; 2] = ["--schedule", "job=0 * * * * /job 30m"];

const COMMAND: [&str; 3] = ["python3", "-S", "app.py"];

/// Remembers each POST that could be a tick, and responds with all of them.
const APP: &str = "
import http.server, json, os
seen = []
class App(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        body = json.dumps(seen).encode()
        self.send_response_only(200)
        self.send_header('Content-Length', len(body))
        self.end_headers()
        self.wfile.write(body)
    def do_POST(self):
        if self.path != '/other' or 'Byzantine-Schedule' in self.headers:
            seen.append(str(self.headers['Byzantine-Schedule']))
        self.do_GET()
http.server.HTTPServer(('127.0.0.1', int(os.environ['PORT'])), App).serve_forever()
";

#[tokio::test(flavor = "multi_thread")]
async fn each_tick_runs_once_across_a_view_change_and_a_restart() {
    let (clocks, project) = (tempfile::tempdir().unwrap(), project());
    let mut machine = Machine::preloaded(clocks.path());
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    let now = now.as_secs().cast_signed();
    // Ten minutes after a tick, which is therefore due as soon as the schedule exists.
    let first = (now / HOUR + 1) * HOUR;
    machine.advance(first + 600 - now);
    let at = |hours: i64| (first + hours * HOUR) * 1000;
    let tick = |hours: i64| format!("job;at={}", at(hours));
    let scheduled = launch(project.path()).with_options(&SCHEDULE);
    let mut service = scheduled.on(&machine).start().await;
    all_report(&service, at(0)).await;
    assert_eq!(ticks(&service).await, [tick(0)]);

    // A client neither starts the next tick nor takes its key.
    let to = service.gateway_address(0);
    for (path, status) in [("/job", 501), ("/JOB/", 501), ("/other", 200)] {
        let forged = Message::request("POST", path, to).with("byzantine-schedule", tick(1));
        let forged = forged.with("idempotency-key", format!("\"{}\"", tick(1)));
        assert_eq!(forged.send(to).status(), status, "{path}");
    }
    assert_eq!(ticks(&service).await, [tick(0)]);

    // No client waits, so the tick alone replaces the primary.
    let before = service.status(0).await.unwrap();
    service.pause(before.primary);
    machine.advance(HOUR);
    let backup = (before.primary + 1) % 4;
    reports(&service, backup, at(1)).await;
    assert!(service.status(backup).await.unwrap().view > before.view);
    service.resume(before.primary);
    all_report(&service, at(1)).await;
    assert_eq!(ticks(&service).await, [tick(0), tick(1)]);

    // The restart does not repeat the option, and finds the last tick still due.
    service.kill_everything();
    service.reconfigure(launch(project.path()).on(&machine));
    service.start().await;
    all_report(&service, at(1)).await;
    assert_eq!(ticks(&service).await, [tick(0), tick(1)]);
    machine.advance(2 * HOUR);
    all_report(&service, at(3)).await;
    assert_eq!(reports(&service, 0, at(3)).await["missedTicks"], 1);

    // The schedule comes back while its last tick is still due.
    apply(&service, &["--no-schedules"]).await;
    job_responds(&service, 200).await;
    apply(&service, &SCHEDULE).await;
    all_in(&mut service, 3, 0).await;
    all_report(&service, at(3)).await;
    assert_eq!(ticks(&service).await, [tick(0), tick(1), tick(3)]);
    for replica in service.replicas() {
        let status = service.status(replica).await.unwrap();
        assert!(status.divergences.is_empty(), "{status:#?}");
    }
    service.stop().await;
    // At least the three ticks, and the calls that have shown them.
    assert!(audited_calls(&service, project.path()) >= 8);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_removes_the_schedule_of_a_reconfiguration_when_it_is_asked_to() {
    let project = project();
    let single = || launch(project.path()).with_options(&["--faults", "0"]);
    let mut service = single().prepare().await;
    service.expect_replicas(1);
    service.start().await;
    apply(&service, &SCHEDULE).await;
    job_responds(&service, 501).await;
    service.stop().await;
    service.reconfigure(single().with_options(&["--no-schedules"]));
    service.start().await;
    job_responds(&service, 200).await;
    service.stop().await;
}

fn project() -> TempDir {
    let project = tempfile::tempdir().unwrap();
    std::fs::write(project.path().join("app.py"), APP).unwrap();
    project
}

fn launch(project: &Path) -> Launch {
    let app = Launch::command(&COMMAND).in_project(project);
    app.with_options(&["--determinism", "own"])
}

async fn job_responds(service: &Service, expected: u16) {
    let to = service.gateway_address(0);
    let status = async || Message::request("GET", "/job", to).send(to).status();
    until("the path's status", status, |it| *it == expected).await;
}

/// What `byz status` has about a replica's schedule, once its last tick is at this time.
async fn reports(service: &Service, replica: u8, last: i64) -> Value {
    let admin = service.administration(replica);
    let job = async || {
        let ran = byz(["status", "--admin", admin.as_str(), "--output", "json"]);
        let document: Value = serde_json::from_str(&ran.output).unwrap_or_default();
        document["replicas"][0]["status"]["schedules"][0].clone()
    };
    until("the tick is reported", job, |it| it["lastTickMs"] == last).await
}

async fn all_report(service: &Service, last: i64) {
    for replica in service.replicas() {
        reports(service, replica, last).await;
    }
}

/// The ticks that the apps have received.
async fn ticks(service: &Service) -> Vec<String> {
    let call = Call::get("/", fastrand::u64(..).to_string());
    let response = service.client().call(&call, 0).await;
    serde_json::from_value(response.json()).unwrap()
}

/// The number of calls in the log, which a replay against the app in `project` must confirm.
fn audited_calls(service: &Service, project: &Path) -> u64 {
    let mut command = Command::new(program("byz"));
    command.args(["audit", "--replay", "--output", "json", "--data"]);
    command.arg(service.data()).arg("--").args(COMMAND);
    let ran = command.current_dir(project).output().unwrap();
    assert_eq!(ran.status.code(), Some(0), "{ran:?}");
    let report: Value = serde_json::from_slice(&ran.stdout).unwrap();
    report["calls"].as_u64().unwrap()
}
