//! Request fields that SDKs and proxies set anew for each attempt (behavior version 2).
//!
//! If they reached the app, a retry would be another request and get a 422. A proof lists them as
//! dropped, like those of `http.dropRequestHeaders`, so verifiers need not know this table.

use borsh::{BorshDeserialize, BorshSerialize};

/// Positions are stored in ledgers, and names are certified: the table belongs to version 2.
const NAMES: [&str; 40] = [
    // Retry counters of SDKs.
    "retry-attempt",
    "x-retry-count",
    "x-stainless-retry-count",
    "x-stainless-read-timeout",
    "x-stainless-timeout",
    "x-stripe-client-telemetry",
    // Tracing.
    "b3",
    "sentry-trace",
    "uber-trace-id",
    "x-amzn-trace-id",
    "x-b3-flags",
    "x-b3-parentspanid",
    "x-b3-sampled",
    "x-b3-spanid",
    "x-b3-traceid",
    "x-cloud-trace-context",
    "x-datadog-parent-id",
    "x-datadog-sampling-priority",
    "x-datadog-tags",
    "x-datadog-trace-id",
    // Ingress controllers, meshes and CDNs.
    "cf-connecting-ip",
    "cf-ipcountry",
    "cf-ray",
    "cf-visitor",
    "l5d-client-id",
    "l5d-dst-canonical",
    "x-amz-cf-id",
    "x-appgw-trace-id",
    "x-azure-ref",
    "x-envoy-attempt-count",
    "x-envoy-decorator-operation",
    "x-envoy-expected-rq-timeout-ms",
    "x-envoy-external-address",
    "x-envoy-internal",
    "x-envoy-original-path",
    "x-envoy-peer-metadata",
    "x-envoy-peer-metadata-id",
    "x-original-forwarded-for",
    "x-original-forwarded-host",
    "x-scheme",
];

/// The retry counters. Every proof lists them, since a retry may be the first to carry one; the
/// others are listed where the request had them, which keeps proofs short.
const ALWAYS_LISTED: u64 = 0b111;

/// A set of per-attempt fields.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub(super) struct PerAttempt(u64);

impl PerAttempt {
    /// Those among these lower-case names.
    pub(super) fn among<'a>(names: impl Iterator<Item = &'a str>) -> Self {
        Self(names.filter_map(position).fold(0, |set, at| set | 1 << at))
    }

    /// The names that a proof lists as dropped.
    pub(super) fn listed<'a>(self) -> impl Iterator<Item = &'a str> {
        Self(self.0 | ALWAYS_LISTED).names()
    }

    /// The names in this set.
    pub(super) fn names<'a>(self) -> impl Iterator<Item = &'a str> {
        let listed = move |(at, _): &(usize, &str)| self.0 & (1 << at) != 0;
        NAMES
            .into_iter()
            .enumerate()
            .filter(listed)
            .map(|(_, name)| name)
    }
}

/// Whether a field of this lower-case name is kept from the app.
pub(super) fn is_per_attempt(name: &str) -> bool {
    position(name).is_some()
}

/// `_` counts as `-`, as it does for verifiers.
fn position(name: &str) -> Option<usize> {
    let plain = || {
        name.bytes()
            .map(|byte| if byte == b'_' { b'-' } else { byte })
    };
    NAMES
        .iter()
        .position(|known| known.len() == name.len() && known.bytes().eq(plain()))
}
