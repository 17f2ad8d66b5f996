//! What the gateways take in and pass on.

use byzantine_proof::HttpSettings;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::format;
use crate::text::DurationText;

/// `spec.http`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct Http {
    /// Largest request or response body, in bytes. The default applies to new services: one that
    /// was created with the earlier default of 1 MiB keeps it.
    #[schemars(range(min = 1, max = 1 << 30))]
    pub max_body_bytes: u64,
    /// How long an `Idempotency-Key` is remembered, and how far in the future its expiry may be.
    #[schemars(extend("format" = "duration from 1m"))]
    pub key_retention: DurationText,
    /// Paths that a gateway forwards to its own app only, without consensus or proof. They must not
    /// change state or include `app.state.snapshotPath`.
    #[schemars(schema_with = "format::paths")]
    pub unordered_paths: Vec<String>,
    /// Request headers to remove before the app sees them, in lower case. Cannot include
    /// `authorization`, `content-digest`, `content-type`, `host` or `idempotency-key`.
    #[schemars(schema_with = "format::headers", length(max = 16))]
    pub drop_request_headers: Vec<String>,
    /// Response headers to remove because they differ between replicas, in lower case.
    #[schemars(schema_with = "format::headers")]
    pub drop_response_headers: Vec<String>,
    /// Hosts by which clients reach the service, such as `https://shop.example`. The app sees the
    /// client's host and scheme if they are listed, and the first entry otherwise. An entry without
    /// a scheme or port matches any. Defaults to loopback and the service's cluster names.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "format::hosts")]
    pub hosts: Vec<String>,
    /// Whether every replica verifies client signatures (RFC 9421) and gives the app the client's key
    /// in `Byzantine-Client`. Unsigned requests are still served. Needs a `keyRetention` of at least
    /// 10m.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub client_signatures: bool,
    /// The least behavior version. It need not be set: a new service has the latest version, and an
    /// earlier service adopts that by itself.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 2, max = HttpSettings::LATEST_BEHAVIOR))]
    pub behavior: Option<u32>,
    /// Cross-origin access from browsers.
    pub cors: Cors,
    /// Whether gateways serve every request and response to anybody, for `byz audit --replay`. That
    /// includes credentials, and the app's random numbers become public. Nothing is pruned.
    /// Immutable.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub public_ledger: bool,
    /// Paths at which a POST only reads, such as `/graphql` or `/**/git-upload-pack`. A replay still
    /// sends such a request, but only reports a differing response, unless a success has become an
    /// error. GraphQL mutations remain writes.
    #[serde(skip_serializing_if = "crate::is_default")]
    #[schemars(schema_with = "crate::format::routes")]
    pub read_paths: Vec<String>,
}

impl Http {
    /// The body limit of new services.
    pub const DEFAULT_MAX_BODY_BYTES: u64 = 128 << 20;
}

impl Default for Http {
    fn default() -> Self {
        Self {
            max_body_bytes: Self::DEFAULT_MAX_BODY_BYTES,
            key_retention: DurationText::new("1h"),
            unordered_paths: Vec::new(),
            drop_request_headers: Vec::new(),
            drop_response_headers: Vec::new(),
            hosts: Vec::new(),
            client_signatures: false,
            behavior: None,
            cors: Cors::default(),
            public_ledger: false,
            read_paths: Vec::new(),
        }
    }
}

/// `spec.http.cors`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct Cors {
    /// Origins whose pages may read responses, such as `https://example.org`, or `*` for all.
    #[schemars(schema_with = "format::origins")]
    pub allow_origins: Vec<String>,
}
