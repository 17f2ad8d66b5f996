//! Paths that an operator declared unordered: they go straight to this replica's app, their
//! responses are streamed back, and nothing about them is agreed on or certified.
//!
//! Only the exact paths count. Whatever a client could make of a prefix might change the state of
//! one app alone.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use byzantine_consensus::{Body, Request};
use byzantine_proof::is_hop_by_hop;
use http::{HeaderMap, HeaderName, Response};
use http_body_util::{Either, Full};
use hyper::body::Incoming;
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;

use crate::config::limits::SLOWEST_CLIENT;
use crate::message::problem::{Problem, ProblemKind};
use crate::message::request::RequestRules;
use crate::runtime::progress::Progress;
use crate::storage::blobs::{BlobReader, BlobStore};

/// How long the head of a response may take; its body may take for ever.
const HEAD_TIMEOUT: Duration = Duration::from_secs(30);

type SentBody = Either<Full<Bytes>, BlobReader>;

/// The way past the agreement.
pub(super) struct Unordered {
    client: Client<HttpConnector, SentBody>,
    address: String,
    host: String,
    paths: BTreeSet<String>,
}

impl Unordered {
    /// `address` is the app's `host:port`, `host` what it sees as `Host`.
    pub(super) fn new(address: String, host: String, paths: BTreeSet<String>) -> Self {
        // An app may leave a body unread; on a second use of its connection that would be a request.
        let client = Client::builder(TokioExecutor::new())
            .pool_max_idle_per_host(0)
            .build_http();
        Self {
            client,
            address,
            host,
            paths,
        }
    }

    /// Whether a target in canonical form is unordered.
    pub(super) fn serves(&self, target: &str) -> bool {
        let path = target.split('?').next().unwrap_or_default();
        self.paths.contains(path)
    }

    /// Asks the app.
    pub(super) async fn pass(
        &self,
        request: &Request,
        rules: &RequestRules,
        blobs: &BlobStore,
    ) -> Result<Response<Incoming>, Problem> {
        let progress = Progress::new(SLOWEST_CLIENT);
        let body = match &request.body {
            Body::Inline(bytes) => Either::Left(Full::new(bytes.clone())),
            Body::Blob(blob) => {
                let reader = blobs
                    .reader(blob)
                    .map_err(|error| unavailable(&error.to_string()))?;
                let progress = progress.clone();
                Either::Right(reader.observed(move |bytes| progress.advance(bytes)))
            }
        };
        let url = format!("http://{}{}", self.address, request.target);
        let sent = rules
            .unordered(request, &self.host, &url, body)
            .ok_or_else(|| unavailable("the request has no URL"))?;
        let answered = progress
            .within(HEAD_TIMEOUT, self.client.request(sent))
            .await;
        let answered = answered.map_err(|_| unavailable("it did not respond within 30 seconds"))?;
        let mut response = answered.map_err(|error| unavailable(&error.to_string()))?;
        drop_connection_fields(response.headers_mut());
        Ok(response)
    }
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
        let unordered = Unordered::new("127.0.0.1:1".to_owned(), "a.b".to_owned(), paths);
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
