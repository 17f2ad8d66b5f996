//! What a sidecar keeps of its app: the connection after a body, and the instance after a restart.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use byzantine_harness::eventually::within;
use byzantine_harness::service::Part;
use byzantine_harness::{Call, Launch};
use serde_json::json;

/// Responds without reading the body, with the `Connection` header that it got and its call count.
const NODE: &str = r#"
let count = 0;
require("http").createServer((request, response) => {
  response.end(JSON.stringify([request.headers.connection ?? "kept", ++count]));
}).listen(process.env.PORT, "127.0.0.1");
"#;

/// The same. This server would take an unread body for the next request.
const PYTHON: &str = r#"
import http.server, itertools, json, os
count = itertools.count(1)
class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    def do_POST(self):
        body = json.dumps([self.headers.get("connection", "kept"), next(count)]).encode()
        self.send_response(200)
        self.send_header("content-length", len(body))
        self.end_headers()
        self.wfile.write(body)
http.server.HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
"#;

const GO: &str = r#"package main
import ("fmt"; "net/http"; "os")
func main() {
	count := 0
	http.ListenAndServe("127.0.0.1:"+os.Getenv("PORT"), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		count++
		connection := r.Header.Get("Connection")
		if connection == "" { connection = "kept" }
		fmt.Fprintf(w, "[%q, %d]", connection, count)
	}))
}
"#;

/// The body is a request itself, which must never run.
fn call(number: u32) -> Call {
    Call {
        body: "POST / HTTP/1.1\r\nhost: a\r\ncontent-length: 0\r\n\r\n".into(),
        ..Call::post("/", &json!(null), format!("call-{number}"))
    }
}

fn launch(interpreter: &str, source: &str, directory: &Path) -> Launch {
    let script = directory.join("app");
    std::fs::write(&script, source).expect("a temporary file can be written");
    Launch::command(&[interpreter, &script.to_string_lossy()])
}

/// Before adoption: connections are reused.
async fn sees(launch: Launch, version: u32, connection: &str) {
    let launch = launch.of_version(version);
    let mut service = launch.with_options(&["--no-project"]).start().await;
    for number in 1..=5 {
        let response = service.client().call(&call(number), 0).await;
        assert_eq!(response.json(), json!([connection, number]));
    }
    assert!(!service.console().contains("code 400"));
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_known_library_keeps_its_connection_after_a_body() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    sees(launch("node", NODE, directory), 3, "kept").await;
    sees(launch("python3", PYTHON, directory), 3, "close").await;
    sees(
        launch("python3", PYTHON, directory),
        byzantine_behavior::LATEST,
        "close",
    )
    .await;
    std::fs::write(directory.join("main.go"), GO).unwrap();
    let mut go = Command::new("go");
    go.args(["build", "main.go"]).env("CGO_ENABLED", "0");
    assert!(go.current_dir(directory).status().unwrap().success());
    let program = directory.join("main");
    sees(Launch::command(&[program.to_str().unwrap()]), 3, "kept").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_idle_app_outlives_a_kill_of_its_sidecar() {
    let directory = tempfile::tempdir().unwrap();
    let launch = launch("node", NODE, directory.path());
    let mut service = launch.with_options(&["--no-project"]).start().await;
    service.client().call(&call(1), 2).await;
    let record = service.replica_directory(2).join("ledger/app-idle");
    let is_idle = async || {
        (std::fs::read(&record)
            .ok()?
            .starts_with(&1_u64.to_be_bytes()))
        .then_some(())
    };
    within(Duration::from_mins(1), "the app is idle", is_idle).await;
    let app = service.pid(2, Part::App);
    let killed = service.pid(2, Part::Sidecar);
    service.kill(2, Part::Sidecar);
    let successor = async || {
        service
            .pid(2, Part::Sidecar)
            .filter(|it| Some(*it) != killed)
    };
    within(Duration::from_mins(1), "the sidecar is back", successor).await;
    service.ready(2).await;
    // The quorum now needs its response.
    service.pause(3);
    let response = service.client_without(3).call(&call(2), 2).await;
    assert_eq!(response.json(), json!(["close", 2]));
    assert_eq!(service.pid(2, Part::App), app);
    service.resume(3);
    service.stop().await;
}
