//! Responses without a valid proof: refusals, proofs of another service, and legacy proofs.

use std::fs;

use bytes::Bytes;
use byzantine_harness::Service;
use byzantine_harness::exchange::Received;
use byzantine_harness::programs::{byz, repository};
use http::Request;
use serde_json::Value;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;

use super::between::Proxy;

/// More than this service takes, and more than the buffers of a connection hold.
const UPLOAD_BYTES: usize = 6 << 20;

pub(super) async fn check(service: &Service) {
    refusals_are_passed_on(service).await;
    one_refusal_decides_nothing(service).await;
    a_wrong_policy_is_named_once(service);
    legacy_proofs_are_refused().await;
}

/// A gateway that sends `response` after the first bytes of a request, and closes.
async fn abrupt(response: String) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("it is bound");
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let _ = stream.read(&mut [0; 4096]).await;
            let _ = stream.write_all(response.as_bytes()).await;
        }
    });
    format!("http://{address}")
}

async fn refusing(status: u16) -> String {
    let fields = "set-cookie: a=forged\r\ncontent-length: 6\r\nconnection: close";
    abrupt(format!("HTTP/1.1 {status} No\r\n{fields}\r\n\r\nforged")).await
}

async fn upload(proxy: &Proxy, bytes: usize) -> Received {
    proxy
        .send(Request::post("/"), Bytes::from(vec![b'x'; bytes]))
        .await
}

fn assert_unverified(received: &Received, status: u16) {
    let text = received.text();
    let document: Value = serde_json::from_str(&text).expect("a problem document");
    assert_eq!(received.status, status, "{text}");
    assert_eq!(received.header("byzantine-verified"), Some("false"));
    assert_eq!(document["status"], status);
    assert!(!text.contains("forged") && received.header("set-cookie").is_none());
}

async fn refusals_are_passed_on(service: &Service) {
    let gateways: Vec<String> = service.replicas().map(|it| service.gateway(it)).collect();
    let proxy = Proxy::start(service, &gateways).await;
    let refused = upload(&proxy, UPLOAD_BYTES).await;
    assert_unverified(&refused, 413);
    assert!(
        refused.text().contains("maxBodyBytes"),
        "{}",
        refused.text()
    );
    assert_unverified(&upload(&proxy, 2 * UPLOAD_BYTES).await, 413);
    for status in [400, 403, 413, 421, 431, 501] {
        let gateways = [
            refusing(411).await,
            refusing(status).await,
            refusing(status).await,
        ];
        let proxy = Proxy::start(service, &gateways).await;
        assert_unverified(&upload(&proxy, UPLOAD_BYTES).await, status);
    }
    let policy = service.policy_file().display().to_string();
    let called = byz(["call", &refusing(431).await, "--policy", &policy]);
    let told =
        "refused the request with 431 Request Header Fields Too Large, which is not verified";
    assert!(
        called.output.is_empty() && called.errors.contains(told),
        "{called:?}"
    );
}

async fn one_refusal_decides_nothing(service: &Service) {
    let faulty = refusing(413).await;
    let proxy = Proxy::start(
        service,
        &[faulty.clone(), faulty.clone(), service.gateway(0)],
    )
    .await;
    let served = upload(&proxy, 5).await;
    assert_eq!(
        (served.status, served.header("byzantine-verified")),
        (200, None)
    );
    let down = "http://127.0.0.1:1".to_owned();
    let proxy = Proxy::start(service, &[faulty.clone(), faulty, down]).await;
    assert_unverified(&upload(&proxy, 5).await, 502);
}

fn a_wrong_policy_is_named_once(service: &Service) {
    let directory = tempfile::tempdir().expect("a directory");
    let wrong = directory.path().join("policy").display().to_string();
    fs::copy(repository().join("crates/proof/vectors/policy.txt"), &wrong)
        .expect("the vectors' policy");
    let (first, second) = (service.gateway(0), service.gateway(1));
    let called = byz([
        "call", &first, &second, "--policy", &wrong, "--key", "order:17",
    ]);
    assert_eq!(
        (called.code, called.errors.matches("E_ORIGIN").count()),
        (Some(1), 1),
        "{called:?}"
    );
    let advised = called
        .errors
        .contains("may have run; repeat it with --key order:17");
    assert!(
        advised && called.errors.trim_end().ends_with("check --policy"),
        "{called:?}"
    );
}

/// The saved response verifies for this very request, but not when a gateway sends it.
async fn legacy_proofs_are_refused() {
    let vector = fs::read(repository().join("crates/proof/vectors/legacy/transfer.json"));
    let vector: Value = serde_json::from_slice(&vector.expect("a vector")).expect("it is JSON");
    let text = |value: &Value| value.as_str().expect("a string").to_owned();
    let fields = vector["response"]["headers"]
        .as_array()
        .expect("fields")
        .iter();
    let lines: Vec<String> = fields
        .map(|it| format!("{}: {}", text(&it[0]), text(&it[1])))
        .collect();
    let (head, body) = (lines.join("\r\n"), text(&vector["response"]["body"]));
    let gateway = abrupt(format!(
        "HTTP/1.1 201 Created\r\nconnection: close\r\n{head}\r\n\r\n{body}"
    ))
    .await;
    let directory = tempfile::tempdir().expect("a directory");
    let policy = directory.path().join("policy");
    fs::write(&policy, text(&vector["policy"])).expect("the test's directory");
    let request = Request::post("/transfers")
        .header("content-type", "application/json")
        .header("idempotency-key", text(&vector["request"]["key"]));
    let proxy = Proxy::trusting(&policy, &[gateway]).await;
    let received = proxy
        .send(request, text(&vector["request"]["body"]).into())
        .await;
    assert_unverified(&received, 502);
    assert!(
        received.text().contains("legacy format"),
        "{}",
        received.text()
    );
}
