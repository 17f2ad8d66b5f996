//! A scheduled job runs once for each tick, across a view change and a restart, and no client can
//! start it. The clocks jump to the ticks, so the test waits for none.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::time::{SystemTime, UNIX_EPOCH};

use byzantine_harness::eventually::{eventually, until};
use byzantine_harness::machine::Machine;
use byzantine_harness::message::Message;
use byzantine_harness::programs::byz;
use byzantine_harness::reconfigure::for_all;
use byzantine_harness::service::Part;
use byzantine_harness::{Call, Launch, Service};
use serde_json::Value;

const HOUR: i64 = 3600;

/// Remembers `Byzantine-Schedule` of each POST, and responds with all of them.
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
        seen.append(self.headers['Byzantine-Schedule'])
        self.do_GET()
http.server.HTTPServer(('127.0.0.1', int(os.environ['PORT'])), App).serve_forever()
";

#[tokio::test(flavor = "multi_thread")]
async fn each_tick_runs_once_across_a_view_change_and_a_restart() {
    let (clocks, project) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    std::fs::write(project.path().join("app.py"), APP).unwrap();
    let mut machine = Machine::preloaded(clocks.path());
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    let now = now.as_secs().cast_signed();
    // Ten minutes after a tick, which is therefore due as soon as the schedule exists.
    let first = (now / HOUR + 1) * HOUR;
    machine.advance(first + 600 - now);
    let launch = || {
        let app = Launch::command(&["python3", "-S", "app.py"]).in_project(project.path());
        app.with_options(&["--determinism", "own"]).on(&machine)
    };
    let (unscheduled, schedule) = (launch(), ["--schedule", "job=0 * * * * /job 30m"]);
    let mut service = launch().with_options(&schedule).start().await;
    let tick = |hours: i64| format!("job;at={}", (first + hours * HOUR) * 1000);
    assert_eq!(ticks(&service, 1).await, [tick(0)]);

    let to = service.gateway_address(0);
    let forged = Message::request("POST", "/JOB/", to).with("byzantine-schedule", tick(1));
    assert_eq!(forged.send(to).status(), 501);

    let before = service.status(0).await.unwrap();
    service.kill(before.primary, Part::Sidecar);
    machine.advance(HOUR);
    assert_eq!(ticks(&service, 2).await, [tick(0), tick(1)]);
    let view = async || service.status(0).await.map(|it| it.view);
    until("the view changes", view, |it| *it > Some(before.view)).await;

    // The restart does not repeat the option, and finds the last tick still due.
    service.kill_everything();
    service.reconfigure(unscheduled);
    service.start().await;
    assert_eq!(ticks(&service, 2).await, [tick(0), tick(1)]);
    machine.advance(2 * HOUR);
    assert_eq!(ticks(&service, 3).await, [tick(0), tick(1), tick(3)]);
    eventually("the missed tick is reported", async || {
        let admin = service.administration(0);
        let ran = byz(["status", "--admin", admin.as_str(), "--output", "json"]);
        let document: Value = serde_json::from_str(&ran.output).ok()?;
        let job = &document["replicas"][0]["status"]["schedules"][0];
        (job["missedTicks"] == 1 && job["lastTickMs"] == (first + 3 * HOUR) * 1000).then_some(())
    })
    .await;
    removal_opens_the_path(&service).await;
    service.stop().await;
}

async fn removal_opens_the_path(service: &Service) {
    let removed = for_all(service, &["apply", "--no-schedules"]).await;
    assert_eq!(removed.code, Some(0), "{}", removed.errors);
    let to = service.gateway_address(0);
    let status = async || Message::request("GET", "/job", to).send(to).status();
    until("clients reach the path", status, |it| *it == 200).await;
}

/// The ticks that the apps have received, once there are at least so many.
async fn ticks(service: &Service, count: usize) -> Vec<String> {
    let seen = async || {
        let call = Call::get("/", fastrand::u64(..).to_string());
        let response = service.client().call(&call, 0).await;
        serde_json::from_value::<Vec<String>>(response.json()).unwrap()
    };
    until("the ticks run", seen, |it| it.len() >= count).await
}
