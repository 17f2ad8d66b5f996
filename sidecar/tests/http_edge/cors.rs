//! What pages of other origins may send and read.

use crate::service::{Setup, raw, start};

const ORIGIN: &str = "https://shop.example";
const CREDENTIALS: &str = "access-control-allow-credentials: true";

/// The heads of the responses to a preflight and to a POST from [`ORIGIN`].
async fn responses(allowed: &str) -> [String; 2] {
    let origins = vec![allowed.to_owned()];
    let service = start(Setup {
        origins,
        ..Setup::default()
    })
    .await;
    let common = format!("/long HTTP/1.1\r\nhost: localhost\r\norigin: {ORIGIN}\r\n");
    let preflight = format!("OPTIONS {common}access-control-request-method: POST\r\n\r\n");
    let post = format!("POST {common}content-length: 0\r\n\r\n");
    [
        raw(service.address, preflight.as_bytes()).await,
        raw(service.address, post.as_bytes()).await,
    ]
}

fn exposes(response: &str, name: &str) -> bool {
    let mut lines = response.lines();
    let names = lines.find_map(|line| line.strip_prefix("access-control-expose-headers: "));
    names.is_some_and(|names| names.split(", ").any(|exposed| exposed == name))
}

#[tokio::test]
async fn a_named_origin_may_send_cookies_and_read_the_apps_fields() {
    let [preflight, post] = responses(ORIGIN).await;
    assert!(preflight.contains(CREDENTIALS), "{preflight}");
    assert!(post.contains(CREDENTIALS), "{post}");
    assert!(exposes(&post, "x-long"), "{post}");
    assert!(exposes(&post, "Byzantine-Proof"), "{post}");
}

#[tokio::test]
async fn the_wildcard_exposes_fields_and_allows_no_credentials() {
    let [preflight, post] = responses("*").await;
    assert!(preflight.starts_with("HTTP/1.1 204") && !preflight.contains(CREDENTIALS));
    assert!(exposes(&post, "x-long") && !post.contains(CREDENTIALS));
}

#[tokio::test]
async fn other_origins_get_neither() {
    for response in responses("https://other.example").await {
        assert!(response.starts_with("HTTP/1.1 "), "{response}");
        assert!(!response.contains("access-control-"), "{response}");
    }
}
