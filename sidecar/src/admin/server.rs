//! Connections to the administration port, and what every page of it has in common.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use byzantine_base::runtime::connection_limit::ConnectionSlots;
use byzantine_base::runtime::listeners::accept;
use http::{Method, Request, Response, StatusCode, header};
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

/// The most connections at a time; when another comes, the oldest goes.
const CONNECTIONS: usize = 64;

/// For one question and its answer; `/wait-for-drain` takes the longest.
const CONNECTION_TIMEOUT: Duration = Duration::from_secs(30);

/// Between two looks for connections that are over their time.
const TIMEOUT_CHECK: Duration = Duration::from_secs(5);

const PAGES: &str = "Not found. Available paths: /configuration /metrics /livez /livez/app /readyz /status /voids /wait-for-drain\n";

/// What the port says at one stage of the sidecar's life.
pub(super) trait Pages: Send + Sync + 'static {
    /// The page at a path; `None` where there is none.
    fn page(&self, path: &str) -> impl Future<Output = Option<Page>> + Send;
}

/// An answer.
pub(super) type Page = Response<Full<Bytes>>;

/// Serves until it is dropped.
pub(super) async fn serve<P: Pages>(pages: Arc<P>, listener: &TcpListener) {
    let slots = ConnectionSlots::new(CONNECTIONS, CONNECTION_TIMEOUT);
    let mut timeout_check = tokio::time::interval(TIMEOUT_CHECK);
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            _ = timeout_check.tick() => slots.end_silent(),
            Some(_) = connections.join_next() => {}
            (stream, address) = accept(listener, "on the administration port") => {
                if let Some(slot) = slots.take(address) {
                    connections.spawn(slot.hold(serve_connection(Arc::clone(&pages), stream)));
                }
            }
        }
    }
}

async fn serve_connection<P: Pages>(pages: Arc<P>, stream: TcpStream) {
    let service = service_fn(move |request: Request<Incoming>| {
        let pages = Arc::clone(&pages);
        async move { Ok::<_, Infallible>(answer(pages.as_ref(), &request).await) }
    });
    let mut builder = hyper::server::conn::http1::Builder::new();
    // Its slot times the connection; one answer each frees it for the next who asks.
    let builder = builder.keep_alive(false);
    let connection = builder.serve_connection(TokioIo::new(stream), service);
    if let Err(error) = connection.await {
        tracing::debug!(%error, "an administration connection ended early");
    }
}

async fn answer<P: Pages>(pages: &P, request: &Request<Incoming>) -> Page {
    if !matches!(*request.method(), Method::GET | Method::HEAD) {
        let text = "This port is read-only: use GET.\n";
        return plain(StatusCode::METHOD_NOT_ALLOWED, text);
    }
    let page = pages.page(request.uri().path()).await;
    page.unwrap_or_else(|| plain(StatusCode::NOT_FOUND, PAGES))
}

/// A page of plain text.
pub(super) fn plain(status: StatusCode, text: impl Into<Bytes>) -> Page {
    page(status, "text/plain", text)
}

/// A page of JSON, or why it cannot be written.
pub(super) fn json(value: &impl serde::Serialize) -> Page {
    match serde_json::to_vec_pretty(value) {
        Ok(text) => page(StatusCode::OK, "application/json", text),
        Err(error) => {
            let text = format!("cannot encode the response: {error}\n");
            plain(StatusCode::INTERNAL_SERVER_ERROR, text)
        }
    }
}

/// A page of any type.
pub(super) fn page(status: StatusCode, content_type: &'static str, text: impl Into<Bytes>) -> Page {
    let mut response = Response::new(Full::new(text.into()));
    *response.status_mut() = status;
    let content_type = http::HeaderValue::from_static(content_type);
    response
        .headers_mut()
        .insert(header::CONTENT_TYPE, content_type);
    response
}

/// The pages of a replica that does not run yet: it is alive, and not ready for this reason.
pub(super) fn before_start(path: &str, reason: &str) -> Option<Page> {
    match path {
        // The app is not its concern yet, nothing is measured, and nobody waits for an answer.
        "/livez" | "/livez/app" => Some(plain(StatusCode::OK, "alive\n")),
        "/metrics" => Some(page(StatusCode::OK, "text/plain; version=0.0.4", "")),
        "/wait-for-drain" => Some(plain(StatusCode::OK, "drained\n")),
        "/readyz" | "/status" | "/configuration" => {
            let text = format!("not ready\n{reason}\n");
            Some(plain(StatusCode::SERVICE_UNAVAILABLE, text))
        }
        _ => None,
    }
}
