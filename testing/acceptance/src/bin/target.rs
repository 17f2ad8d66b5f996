//! The service that the suite `abuse` attacks: what ordinary services do, in one small program.
//!
//! `/big` answers 1 MB that begins with its query, `/hit` counts on a GET, `/slow` takes as many
//! seconds as its body says, `/refused` answers before it reads, `/odd` differs where it runs as
//! replica 2, `/login` sets a cookie, and `/long` a field that makes the proof too long for a header.
//! Its state is one counter.

use std::convert::Infallible;
use std::net::Ipv4Addr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use http::{HeaderMap, Method, Request, Response, header};
use http_body_util::{BodyExt as _, Collected, Full};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::net::TcpListener;

/// How many bytes `/big` answers.
const BIG: usize = 1_000_000;

static HITS: AtomicU64 = AtomicU64::new(0);

#[tokio::main(flavor = "current_thread")]
async fn main() -> std::io::Result<()> {
    let port = std::env::var("PORT").ok();
    let port = port.and_then(|port| port.parse().ok()).unwrap_or(8080);
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await?;
    loop {
        let (stream, _) = listener.accept().await?;
        let service = service_fn(|request| async { Ok::<_, Infallible>(answer(request).await) });
        let connection = hyper::server::conn::http1::Builder::new()
            .serve_connection(TokioIo::new(stream), service);
        // A client that goes away ends its own connection only.
        tokio::spawn(async { drop(connection.await) });
    }
}

async fn answer(request: Request<Incoming>) -> Response<Full<Bytes>> {
    let (head, body) = request.into_parts();
    if head.uri.path() == "/refused" {
        return said("that is too much\n");
    }
    let body = body.collect().await.map(Collected::to_bytes);
    let body = body.unwrap_or_default();
    let writes = head.method == Method::POST;
    match head.uri.path() {
        "/big" => {
            let mut content = head.uri.query().unwrap_or_default().as_bytes().to_vec();
            content.resize(BIG, b'x');
            said(content)
        }
        "/hit" => said(format!("{}\n", HITS.fetch_add(1, Ordering::Relaxed) + 1)),
        "/count" => said(format!("{}\n", HITS.load(Ordering::Relaxed))),
        "/headers" => said(names(&head.headers)),
        "/login" => {
            let cookie = "session=alices-secret; HttpOnly";
            with_field(said("welcome\n"), "set-cookie", cookie)
        }
        "/long" => with_field(said("long\n"), "x-long", &"x".repeat(2000)),
        "/odd" => said(owner()),
        "/slow" if writes => {
            let seconds = std::str::from_utf8(&body).ok();
            let seconds = seconds.and_then(|text| text.parse().ok()).unwrap_or(0.0);
            tokio::time::sleep(Duration::from_secs_f64(seconds)).await;
            HITS.fetch_add(1, Ordering::Relaxed);
            said("done\n")
        }
        _ if writes => said(format!("took {} bytes\n", body.len())),
        _ => said("ok\n"),
    }
}

fn said(text: impl Into<Bytes>) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::new(text.into()));
    let plain = header::HeaderValue::from_static("text/plain");
    response.headers_mut().insert(header::CONTENT_TYPE, plain);
    response
}

fn names(headers: &HeaderMap) -> String {
    let mut names: Vec<&str> = headers.keys().map(header::HeaderName::as_str).collect();
    names.sort_unstable();
    names.join("\n") + "\n"
}

fn with_field(
    mut response: Response<Full<Bytes>>,
    name: &'static str,
    value: &str,
) -> Response<Full<Bytes>> {
    let value = header::HeaderValue::from_str(value).expect("the values here are plain ASCII");
    response.headers_mut().insert(name, value);
    response
}

/// Only one replica of four says something else, so the others have a quorum.
fn owner() -> &'static str {
    if std::env::var("BYZANTINE_REPLICA").as_deref() == Ok("2") {
        "{\"owner\": \"mallory\"}\n"
    } else {
        "{\"owner\": \"ada, IBAN DE02 1203\"}\n"
    }
}
