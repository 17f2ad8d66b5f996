//! What an app receives through `byz proxy`, and what its client gets back.

use std::time::Duration;

use bytes::Bytes;
use byzantine_harness::Launch;
use byzantine_harness::exchange::Received;
use http::Request;
use http::request::Builder;
use serde_json::Value;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use super::between::Proxy;

/// Responds with the request's fields and a count, under the status that the query names.
const APP: &str = r"
let count = 0
require('node:http').createServer((request, response) => {
  const status = Number(request.url.split('?')[1] ?? 200)
  const cookies = ['set-cookie', 'b=\xfc', 'set-cookie', 'a=' + 'x'.repeat(8000)]
  response.writeHead(status, cookies)
  count += request.method === 'POST'
  response.end(Buffer.from(JSON.stringify([count, request.headers])))
}).listen(process.env.PORT, '127.0.0.1')
";

/// Idle connections: more than are served at a time, and fewer than the usual limit of open files.
const IDLE: usize = 600;

#[tokio::test(flavor = "multi_thread")]
async fn http_passes_through_the_proxy() {
    let mut service = Launch::command(&["node", "-e", APP]).start().await;
    let proxy = Proxy::start(&service, &[service.gateway(0), service.gateway(1)]).await;
    the_app_sees_the_clients_address(&proxy).await;
    fields_arrive_as_sent(&proxy).await;
    a_retry_gets_the_first_response(&proxy).await;
    responses_without_content_keep_the_connection(&proxy).await;
    idle_connections_hold_up_nobody(&proxy).await;
    service.stop().await;
}

async fn served(proxy: &Proxy, request: Builder) -> Received {
    let received = proxy.send(request, Bytes::new()).await;
    assert_eq!(received.status, 200, "{}", received.text());
    received
}

fn seen(received: &Received) -> Value {
    serde_json::from_slice::<Value>(&received.body).expect("the app sends JSON")[1].take()
}

async fn the_app_sees_the_clients_address(proxy: &Proxy) {
    let own = format!("http://{}", proxy.address());
    let form = Request::post("/")
        .header("origin", &own)
        .header("referer", format!("{own}/form"));
    let fields = seen(&served(proxy, form).await);
    assert_eq!(fields["host"], proxy.address());
    assert_eq!(fields["x-forwarded-proto"], "http");
    assert_eq!(fields["origin"], own);
    let fronted = Request::get("/")
        .header("x-forwarded-host", "localhost:8443")
        .header("x-forwarded-for", "203.0.113.9")
        .header("x-forwarded-proto", "https");
    let fields = seen(&served(proxy, fronted).await);
    assert_eq!(fields["host"], "localhost:8443");
    assert_eq!(fields["x-forwarded-proto"], "https");
    assert_eq!(fields["x-forwarded-for"], "203.0.113.9");
}

async fn fields_arrive_as_sent(proxy: &Proxy) {
    for key in ["order:17", "YQ+/==", "\"a b\""] {
        let request = Request::post("/")
            .header("idempotency-key", key)
            .header("content-length", "0")
            .header("authorization", &b"Basic \xfe"[..])
            .header("cookie", &b"city=Z\xfcrich"[..]);
        let received = served(proxy, request).await;
        let fields = seen(&received);
        assert_eq!(fields["idempotency-key"], key);
        assert_eq!(fields["content-length"], "0");
        assert_eq!(fields["authorization"], "Basic \u{fe}");
        assert_eq!(fields["cookie"], "city=Z\u{fc}rich");
        let cookies = received
            .headers
            .iter()
            .filter(|(name, _)| name == "set-cookie");
        let cookies: Vec<&[u8]> = cookies.map(|(_, value)| &value[..]).collect();
        assert_eq!(
            cookies,
            [b"b=\xfc", format!("a={}", "x".repeat(8000)).as_bytes()]
        );
    }
}

async fn a_retry_gets_the_first_response(proxy: &Proxy) {
    let attempt = |count: u16| {
        let request = Request::post("/").header("idempotency-key", "retried");
        served(proxy, request.header("x-stainless-retry-count", count))
    };
    assert_eq!(attempt(0).await.body, attempt(1).await.body);
}

async fn responses_without_content_keep_the_connection(proxy: &Proxy) {
    let lines = ["HEAD /", "GET /?204", "GET /?304"];
    let requests = lines.map(|line| format!("{line} HTTP/1.1\r\nhost: localhost\r\n\r\n"));
    let mut stream = TcpStream::connect(proxy.address())
        .await
        .expect("it listens");
    stream
        .write_all(requests.concat().as_bytes())
        .await
        .expect("it reads");
    stream.shutdown().await.expect("it is connected");
    let mut bytes = Vec::new();
    stream.read_to_end(&mut bytes).await.expect("it responds");
    let text = String::from_utf8_lossy(&bytes);
    let starts: Vec<_> = text
        .split("\r\n\r\n")
        .map(|head| head.get(..12).unwrap_or(head))
        .collect();
    assert_eq!(starts, ["HTTP/1.1 200", "HTTP/1.1 204", "HTTP/1.1 304", ""]);
    assert!(!text.contains("content-length: 0") && !text.contains("transfer-encoding"));
}

async fn idle_connections_hold_up_nobody(proxy: &Proxy) {
    let mut idle = Vec::new();
    for _ in 0..IDLE {
        let connecting = TcpStream::connect(proxy.address());
        let connected = tokio::time::timeout(Duration::from_secs(30), connecting).await;
        idle.push(connected.expect("it accepts").expect("it listens"));
    }
    served(proxy, Request::get("/")).await;
}
