//! Paths that an operator declared unordered: they go straight to this replica's app, their
//! responses are streamed back, and nothing about them is agreed on or certified.
//!
//! Only the exact paths count. Whatever a client could make of a prefix might change the state of
//! one app alone.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use byzantine_base::config::limits::SLOWEST_CLIENT;
use byzantine_base::message::problem::{Problem, ProblemKind};
use byzantine_base::message::request::RequestRules;
use byzantine_base::runtime::app_timers::AppTimers;
use byzantine_base::runtime::gate::Gate;
use byzantine_base::runtime::progress::Progress;
use byzantine_consensus::{Body, Request};
use byzantine_proof::is_hop_by_hop;
use byzantine_store::blobs::{BlobReader, BlobStore};
use http::{HeaderMap, HeaderName, Response, header};
use http_body_util::{BodyExt as _, Either, Full};
use hyper::body::{Body as _, Incoming};
use hyper::client::conn::http1;
use hyper::rt::Executor as _;
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;

use super::StreamedBody;
use super::admission::until_sent;
use super::relay::{Relayed, ShortReads};

/// How long the head of a response may take; its body may take for ever.
const HEAD_TIMEOUT: Duration = Duration::from_secs(30);

/// How long a request waits for an app that is restarting. A browser would not repeat the request for
/// an event stream after a 503.
const START_TIMEOUT: Duration = Duration::from_secs(10);

type SentBody = Either<Full<Bytes>, BlobReader>;

/// The way past the agreement.
pub(super) struct Unordered {
    address: String,
    host: String,
    paths: BTreeSet<String>,
    /// Open while the app may have connections.
    app: Gate,
    /// Open until the gateway stops.
    serving: Gate,
    timers: AppTimers,
}

/// Marks the response that is an event stream. Nobody can wait for its end.
#[derive(Clone, Copy)]
pub(super) struct Endless;

impl Unordered {
    /// `address` is the app's `host:port`, `host` what it sees as `Host`.
    pub(super) fn new(
        address: String,
        app: Gate,
        timers: AppTimers,
        host: String,
        paths: BTreeSet<String>,
    ) -> Self {
        Self {
            address,
            host,
            paths,
            app,
            serving: Gate::new(true),
            timers,
        }
    }

    pub(super) fn end_event_streams(&self) {
        self.serving.close();
    }

    /// Whether a target in canonical form is unordered.
    pub(super) fn serves(&self, target: &str) -> bool {
        let path = target.split('?').next().unwrap_or_default();
        self.paths.contains(path)
    }

    /// Asks the app, which may respond before it reads the body. `upload` is kept while any of that may
    /// be in memory.
    pub(super) async fn pass(
        &self,
        request: &Request,
        upload: impl Send + 'static,
        rules: &RequestRules,
        blobs: &BlobStore,
    ) -> Result<Response<StreamedBody>, Problem> {
        let started = self.serving.run(self.app.wait_until(true));
        // If the app still does not run, the request fails below.
        let _ = tokio::time::timeout(START_TIMEOUT, started).await;
        let progress = Progress::new(SLOWEST_CLIENT);
        let (body, kept) = match &request.body {
            Body::Inline(bytes) => (
                Either::Left(Full::new(until_sent(bytes.clone(), upload))),
                None,
            ),
            Body::Blob(blob) => {
                let reader = blobs
                    .reader(blob)
                    .map_err(|error| unavailable(&error.to_string()))?;
                let progress = progress.clone();
                let reader = reader.observed(move |bytes| progress.advance(bytes));
                (Either::Right(reader), Some(upload))
            }
        };
        let sent = rules
            .unordered(request, &self.host, body)
            .ok_or_else(|| unavailable("the request has no URL"))?;
        let answered = progress
            .within(HEAD_TIMEOUT, self.app.run(self.send(sent, kept)))
            .await;
        let answered = answered.map_err(|_| unavailable("it did not respond within 30 seconds"))?;
        let answered = answered.ok_or_else(|| unavailable("it is not running"))?;
        let mut response = answered.map_err(|error| unavailable(&error.to_string()))?;
        drop_connection_fields(response.headers_mut());
        if !is_event_stream(&response) {
            return Ok(response.map(|it| Relayed::new(it, std::future::pending()).boxed_unsync()));
        }
        response.extensions_mut().insert(Endless);
        let serving = self.serving.clone();
        let stopped = async move { serving.wait_until(false).await };
        Ok(response.map(|events| Relayed::new(events, stopped).boxed_unsync()))
    }

    /// An app may leave a body unread, which would be a request on a second use of its connection.
    /// So each request has its own, and `kept` lasts as long.
    async fn send(
        &self,
        request: http::Request<SentBody>,
        kept: impl Send + 'static,
    ) -> Result<Response<Incoming>, Box<dyn std::error::Error + Send + Sync>> {
        let (reads, writes) = TcpStream::connect(&self.address).await?.into_split();
        let stream = TokioIo::new(tokio::io::join(ShortReads(reads), writes));
        let (mut sender, connection) = http1::handshake(stream).await?;
        // The response or its body reports a failure.
        let timers = self.timers.clone();
        self.app
            .execute(async move { drop((timers.during(connection).await, kept)) });
        Ok(sender.send_request(request).await?)
    }
}

fn is_event_stream(response: &Response<Incoming>) -> bool {
    let value = response.headers().get(header::CONTENT_TYPE);
    let media_type = value.and_then(|it| it.to_str().ok()?.split(';').next());
    media_type.is_some_and(|it| it.trim().eq_ignore_ascii_case("text/event-stream"))
        && response.body().size_hint().exact().is_none()
}

/// What belongs to the app's connection, and what only certified answers carry.
fn drop_connection_fields(headers: &mut HeaderMap) {
    let dropped = |name: &&HeaderName| {
        is_hop_by_hop(name.as_str()) || name.as_str().starts_with("byzantine-")
    };
    let names: Vec<HeaderName> = headers.keys().filter(dropped).cloned().collect();
    for name in names {
        headers.remove(name);
    }
}

fn unavailable(why: &str) -> Problem {
    let detail =
        format!("The path is unordered, and the request to this replica's app failed: {why}.");
    Problem::new(ProblemKind::NotAccepted, detail).retry_after(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_exact_paths_count() {
        let paths = BTreeSet::from(["/events".to_owned()]);
        let unordered = Unordered::new(
            "127.0.0.1:1".to_owned(),
            Gate::new(true),
            AppTimers::default(),
            "a.b".to_owned(),
            paths,
        );
        assert!(unordered.serves("/events") && unordered.serves("/events?since=1"));
        for target in [
            "/events/",
            "/events/..;/transfers",
            "/event",
            "/%65vents",
            "/Events",
        ] {
            assert!(!unordered.serves(target), "{target}");
        }
    }
}
