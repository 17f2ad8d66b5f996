//! What the gateways take in and pass on.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::format;
use crate::text::DurationText;

/// `spec.http`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct Http {
    /// The longest request or response body, in bytes: it must fit into one message between replicas.
    #[schemars(range(min = 1, max = 8 << 20))]
    pub max_body_bytes: u64,
    /// How long a client's `Idempotency-Key` is remembered, and how far ahead it may name its end.
    #[schemars(extend("format" = "duration from 1m"))]
    pub key_retention: DurationText,
    /// Paths that go to the one replica they reach, unordered and without proof.
    #[schemars(schema_with = "format::paths")]
    pub unordered_paths: Vec<String>,
    /// Request headers that do not reach the app. Every proof lists them.
    #[schemars(schema_with = "format::headers", length(max = 16))]
    pub drop_request_headers: Vec<String>,
    /// Response headers that are removed, because they differ between replicas.
    #[schemars(schema_with = "format::headers")]
    pub drop_response_headers: Vec<String>,
    /// The hosts by which clients reach the service, such as `https://shop.example`. The app sees
    /// its client's host and scheme if they are listed, and otherwise the first entry. An entry
    /// without a scheme or port matches any. If empty: loopback and the service's cluster names.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "format::hosts")]
    pub hosts: Vec<String>,
    /// Which web pages may call.
    pub cors: Cors,
}

impl Default for Http {
    fn default() -> Self {
        Self {
            max_body_bytes: 1 << 20,
            key_retention: DurationText::new("1h"),
            unordered_paths: Vec::new(),
            drop_request_headers: Vec::new(),
            drop_response_headers: Vec::new(),
            hosts: Vec::new(),
            cors: Cors::default(),
        }
    }
}

/// `spec.http.cors`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct Cors {
    /// Origins such as `https://example.org`, or `*`.
    #[schemars(schema_with = "format::origins")]
    pub allow_origins: Vec<String>,
}
