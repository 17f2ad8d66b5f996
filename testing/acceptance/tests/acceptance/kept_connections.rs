//! Under behavior version 3, a connection stays open behind a body only if the app's HTTP library
//! skips what the app leaves unread.

use std::process::Command;

use bytes::Bytes;
use byzantine_harness::installed::run;
use byzantine_harness::programs::repository;
use byzantine_harness::{Call, Launch};
use serde_json::json;

/// As `apps/partial`. Node.js then stops reading the connection once its buffer is full.
const NODE_APP: &str = "
    let hits = 0
    require('http').createServer((request, response) => request.once('data', () => {{
        request.pause()
        if (request.url == '/hit') hits++
        response.end(JSON.stringify([hits, request.headers.connection == 'close']))
    }})).listen(process.env.PORT, '127.0.0.1')";

const HIT: &[u8] = b"POST /hit HTTP/1.1\r\nhost: x\r\ncontent-length: 1\r\n\r\nx";

/// Before adoption: connections are reused.
async fn skips_up_to(limit: usize, command: &[&str]) {
    let launch = Launch::command(command).with_options(&["--no-project"]);
    let launch = launch.of_version(3);
    let mut service = launch.start().await;
    for length in [4 << 10, 16 << 10, 128 << 10, 100, 1 + (128 << 10), 101] {
        let call = Call {
            method: "POST",
            target: "/unread".to_owned(),
            body: HIT.iter().copied().cycle().take(length).collect::<Bytes>(),
            key: format!("body-{length}"),
        };
        let response = service.client().call(&call, 0).await;
        assert_eq!(
            response.json(),
            json!([0, length > limit]),
            "{length} bytes"
        );
    }
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn node_gets_a_new_connection_after_4_kib() {
    skips_up_to(4 << 10, &["node", "-e", NODE_APP]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn go_gets_a_new_connection_after_128_kib() {
    let directory = tempfile::tempdir().unwrap();
    let program = directory.path().join("partial");
    let mut go = Command::new("go");
    go.env("CGO_ENABLED", "0")
        .args(["build", "-o"])
        .arg(&program);
    run(go.arg(repository().join("testing/acceptance/apps/partial/main.go"))).unwrap();
    skips_up_to(128 << 10, &[program.to_str().unwrap()]).await;
}
