//! In a new service a wait on the wall clock ends, and written files have the agreed time.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use byzantine_harness::unmodified::Unmodified;
use byzantine_harness::{Call, Launch, Service};

/// Responds with the time of the request, the time after it, and the times of two files.
const APP: &str = "const fs = require('node:fs')
const { setTimeout: sleep } = require('node:timers/promises')
fs.writeFileSync('at-start', '')
fs.writeFileSync('upload', '')
require('node:http').createServer(async ({ method, url }, response) => {
  const began = Date.now()
  if (method === 'POST') await fs.promises.writeFile('upload', 'content')
  if (url === '/wait') while (Date.now() < began + 200) await sleep(20)
  const files = ['upload', 'at-start'].map((name) => Number(fs.statSync(name).mtime))
  response.end(JSON.stringify([began, Date.now(), ...files]))
}).listen(process.env.PORT, '127.0.0.1')";

#[tokio::test(flavor = "multi_thread")]
async fn waits_and_file_times_are_certified_and_survive_a_replay() {
    // Where npm may be missing, so may node.
    if Unmodified::install("express").is_none() {
        return;
    }
    let project = tempfile::tempdir().unwrap();
    let launch = Launch::command(&["node", "-e", APP]).in_project(project.path());
    let mut service = launch.start().await;
    let wait = Call::post("/wait", &serde_json::Value::Null, "wait");
    let [began, ended, written, started] = times(&service, &wait).await;
    assert_eq!((ended, written), (began + 2000, began));
    let [next, _, upload, _] = times(&service, &Call::get("/", "next")).await;
    assert!(next >= ended, "time ran backwards from {ended} to {next}");
    assert_eq!(upload, written);
    service.stop().await;
    service.start().await;
    let [_, _, upload, at_start] = times(&service, &Call::get("/", "replayed")).await;
    assert_eq!((upload, at_start), (written, started));
    service.stop().await;
}

async fn times(service: &Service, call: &Call) -> [u64; 4] {
    let response = service.client().call(call, 0).await;
    assert_eq!(response.status(), 200, "{}", response.json());
    serde_json::from_value(response.json()).unwrap()
}
