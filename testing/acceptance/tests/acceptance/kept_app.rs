//! Whether a sidecar keeps the connection to its app after a request with a body.

use std::path::Path;
use std::process::Command;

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
