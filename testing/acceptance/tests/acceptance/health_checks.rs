//! Health checks shift nothing that an app draws or counts.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::time::Duration;

use byzantine_harness::service::Part;
use byzantine_harness::unmodified::Unmodified;
use byzantine_harness::{Call, Launch, Service};
use serde_json::Value;

/// Gives each request an ID, of which Node.js draws 128 at a time, and stores those of the writes.
const APP: &str = "const fs = require('node:fs')
let checks = 0
require('node:http').createServer(({ method, url }, response) => {
  const id = require('node:crypto').randomUUID()
  if (url === '/healthz') checks++
  fs.appendFileSync('rows', method === 'POST' ? id + ' ' : '')
  response.end(JSON.stringify({ checks, rows: fs.readFileSync('rows', 'utf8') }))
}).listen(process.env.PORT, '127.0.0.1')
process.on('SIGTERM', () => process.exit(0))";

/// Longer than the interval of health checks.
const IDLE: Duration = Duration::from_millis(2500);

#[tokio::test(flavor = "multi_thread")]
async fn each_start_of_a_directory_app_gets_one_health_check() {
    // Where npm may be missing, so may node.
    if Unmodified::install("express").is_none() {
        return;
    }
    let project = tempfile::tempdir().unwrap();
    let launch = Launch::command(&["node", "-e", APP]).in_project(project.path());
    let options = ["--health-path", "/healthz", "--state", "directory"];
    let mut service = launch.with_options(&options).start().await;
    rows(&service, "first").await;
    service.kill(1, Part::App);
    service.kill(2, Part::Sidecar);
    tokio::time::sleep(IDLE).await;
    let before = rows(&service, "second").await;
    service.stop().await;
    service.start().await;
    let after = rows(&service, "third").await;
    assert!(after.starts_with(&before), "{before}\n{after}");
    assert_eq!(after.split_whitespace().count(), 3, "{after}");
    service.stop().await;
}

/// Writes a row, and returns all of them.
async fn rows(service: &Service, key: &str) -> String {
    let write = Call::post("/rows", &Value::Null, key);
    let response = service.client().call(&write, 0).await;
    let seen = response.json();
    assert_eq!(response.status(), 200, "{seen}");
    assert_eq!(seen["checks"], 1);
    seen["rows"].as_str().unwrap().to_owned()
}
