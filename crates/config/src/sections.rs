//! The sections `http`, `consensus`, `storage`, `proofs` and `log`.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// The largest body limit, in bytes.
pub const MAX_BODY_LIMIT: usize = 1 << 30;

/// How HTTP is treated.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Http {
    /// The largest request or response body in bytes.
    pub max_body_bytes: usize,
    /// How long an answer belongs to a client's `Idempotency-Key`.
    #[serde(with = "crate::duration_text")]
    pub key_retention: Duration,
    /// Request headers that are not forwarded.
    pub drop_request_headers: Vec<String>,
    /// Response headers that are dropped.
    pub drop_response_headers: Vec<String>,
    /// Paths passed to this replica's app without ordering or proof.
    pub unordered_paths: Vec<String>,
    /// The hosts that the app may see, as `[scheme://]host[:port]`; the first is the default.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub hosts: Vec<String>,
    /// Whether replicas verify client signatures.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub client_signatures: bool,
    /// Origins whose pages may read responses.
    pub cors_allow_origins: Vec<String>,
    /// The ports of all gateways, where they listen on loopback alone: then only loopback names
    /// are answered, and the pages of all gateways are one site.
    pub loopback_ports: Vec<u16>,
    /// The origins at which browsers reach the gateways, in the order of the replicas.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub gateways: Vec<String>,
    /// Whether anybody may read every request and response. `app.secret` must then be all zeros.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub public_ledger: bool,
}

impl Default for Http {
    fn default() -> Self {
        Self {
            max_body_bytes: 1024 * 1024,
            key_retention: Duration::from_hours(1),
            drop_request_headers: Vec::new(),
            drop_response_headers: Vec::new(),
            unordered_paths: Vec::new(),
            hosts: Vec::new(),
            client_signatures: false,
            cors_allow_origins: Vec::new(),
            loopback_ports: Vec::new(),
            gateways: Vec::new(),
            public_ledger: false,
        }
    }
}

/// The agreement's clocks and intervals.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Consensus {
    /// A known request that is not committed after this long makes its primary suspect.
    #[serde(with = "crate::duration_text")]
    pub request_timeout: Duration,
    /// Sequences between two renewals of the journal; pruning and snapshots go by it too.
    pub checkpoint_interval: u64,
    /// How far a proposed time may lie from the own clock.
    #[serde(with = "crate::duration_text")]
    pub clock_bound: Duration,
}

impl Default for Consensus {
    fn default() -> Self {
        Self {
            request_timeout: Duration::from_secs(2),
            checkpoint_interval: 128,
            clock_bound: Duration::from_secs(1),
        }
    }
}

/// What is kept on disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Storage {
    /// How long bodies are kept at least, in agreed time; longer while a replay or a client with
    /// its key may need them.
    #[serde(with = "crate::duration_text")]
    pub keep_bodies: Duration,
}

impl Default for Storage {
    fn default() -> Self {
        Self {
            keep_bodies: Duration::from_hours(24),
        }
    }
}

/// How proofs travel to clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Proofs {
    /// In the header, behind a link, or whichever fits.
    pub transport: ProofTransport,
}

/// Where a client finds the proof of a response.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum ProofTransport {
    /// In the header up to 3 kB, behind a link above.
    #[default]
    Auto,
    /// Always in the header.
    Inline,
    /// Always behind a link.
    Link,
}

/// What is logged, and how.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Log {
    /// One JSON object or one readable line an event.
    pub format: LogFormat,
    /// `error`, `warn`, `info`, `debug`, `trace`, or a filter of `tracing-subscriber`.
    pub level: String,
}

impl Default for Log {
    fn default() -> Self {
        Self {
            format: LogFormat::default(),
            level: "info".to_owned(),
        }
    }
}

/// The form of log lines.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum LogFormat {
    /// Readable lines.
    Text,
    /// One JSON object a line.
    #[default]
    Json,
}
