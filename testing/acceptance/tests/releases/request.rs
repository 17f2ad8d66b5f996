//! A request with any method and header fields, and the status that it must get.

use std::time::Duration;

use bytes::Bytes;
use byzantine_harness::exchange::{Http, Received};
use http_body_util::Full;
use serde::Serialize;

#[derive(Debug, Clone, Serialize)]
pub(crate) struct Request {
    pub(crate) method: &'static str,
    pub(crate) target: String,
    pub(crate) headers: Vec<(String, String)>,
    pub(crate) body: String,
    /// The `Idempotency-Key` as it is sent.
    pub(crate) key: Option<String>,
    pub(crate) status: u16,
}

impl Request {
    pub(crate) fn new(method: &'static str, target: &str, status: u16) -> Self {
        Self {
            method,
            target: target.to_owned(),
            headers: Vec::new(),
            body: String::new(),
            key: None,
            status,
        }
    }

    pub(crate) fn header(mut self, name: &str, value: &str) -> Self {
        self.headers.push((name.to_owned(), value.to_owned()));
        self
    }

    pub(crate) fn body(self, body: &str) -> Self {
        let body = body.to_owned();
        Self { body, ..self }
    }

    pub(crate) fn key(self, key: &str) -> Self {
        let key = Some(key.to_owned());
        Self { key, ..self }
    }

    /// Sends it once, and verifies nothing.
    pub(crate) async fn send(&self, origin: &str) -> Received {
        let url = format!("{origin}{}", self.target);
        let mut request = http::Request::builder().method(self.method).uri(url);
        for (name, value) in &self.headers {
            request = request.header(name, value.as_bytes());
        }
        if let Some(key) = &self.key {
            request = request.header("idempotency-key", key);
        }
        let request = request.body(Full::new(Bytes::from(self.body.clone())));
        let received = Http::default()
            .send(request.unwrap(), Duration::from_mins(1))
            .await;
        received.unwrap_or_else(|error| panic!("{self}: {error}"))
    }
}

impl std::fmt::Display for Request {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let names: Vec<_> = self.headers.iter().take(4).map(|(name, _)| name).collect();
        let (method, target, key) = (self.method, &self.target, &self.key);
        write!(
            formatter,
            "{method} {target:.60} {names:?} with key {key:?}"
        )
    }
}
