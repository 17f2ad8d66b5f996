//! An index of providers, ranked by auditors' reports and by evidence that anybody may submit.
//!
//! Each response is a function of the configured keys and the requests so far, so
//! `byz audit --replay` recomputes every reputation. The state is in memory, in ordered collections.
//! Responses are serialized from structs: the key order of a `serde_json::Value` depends on Cargo
//! features, which may differ in an auditor's build.

mod audits;
mod conduct;
pub mod limits;
mod lineage;
mod problem;
mod provider;
mod registry;
mod report;
mod routes;
mod view;

use std::collections::BTreeSet;

use bytes::Bytes;
use byzantine_proof::PublicKey;
use http::{Method, Request, Response, StatusCode};

use problem::{Problem, Result, json};
use registry::Registry;

const SNAPSHOT_PATH: &str = "/byzantine/snapshot";

/// The app, without its HTTP server.
pub struct Index {
    auditors: BTreeSet<String>,
    administrator: Option<String>,
    registry: Registry,
}

impl Index {
    /// An empty index that accepts the reports of these auditors.
    pub fn new(auditors: &[PublicKey]) -> Self {
        Self {
            auditors: auditors.iter().map(|key| key.to_base64()).collect(),
            administrator: None,
            registry: Registry::default(),
        }
    }

    /// Lets this key accept the recoveries of providers. Without one, the index follows none.
    #[must_use]
    pub fn administered_by(mut self, key: Option<PublicKey>) -> Self {
        self.administrator = key.map(PublicKey::to_base64);
        self
    }

    /// Executes a request. One that is refused changes nothing.
    pub fn respond(&mut self, request: &Request<Bytes>) -> Response<Bytes> {
        let response = if is_snapshot(request) {
            self.snapshot(request)
        } else if request.uri().path() == "/healthz" {
            Ok(json(&"ok"))
        } else {
            let administrator = self.administrator.as_deref();
            routes::respond(&mut self.registry, &self.auditors, administrator, request)
        };
        response.unwrap_or_else(Problem::into_response)
    }

    fn snapshot(&mut self, request: &Request<Bytes>) -> Result<Response<Bytes>> {
        if request.method() != Method::PUT {
            return Ok(json(&self.registry));
        }
        self.registry = serde_json::from_slice(request.body()).map_err(|error| {
            let detail = format!("this is not a snapshot of an index: {error}");
            Problem::new(StatusCode::BAD_REQUEST, detail)
        })?;
        Ok(json(&"restored"))
    }
}

/// The longest body that a request with this head may have.
pub fn body_limit<B>(request: &Request<B>) -> usize {
    if is_snapshot(request) {
        limits::MAX_SNAPSHOT_BYTES
    } else {
        limits::MAX_BODY_BYTES
    }
}

/// Only the sidecar's own requests have no ordinal.
fn is_snapshot<B>(request: &Request<B>) -> bool {
    request.uri().path() == SNAPSHOT_PATH && !request.headers().contains_key("byzantine-ordinal")
}
