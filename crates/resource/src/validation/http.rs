//! Contradictions in how requests are treated.

use std::time::Duration;

use super::Findings;
use crate::http::Http;

/// Request headers that every proof names or that name the service.
const NEVER_DROPPED: [&str; 5] = [
    "authorization",
    "idempotency-key",
    "content-digest",
    "content-type",
    "host",
];

/// Signed requests expire five minutes ahead, by a clock that may be fast.
const SIGNED_RETENTION: Duration = Duration::from_mins(10);

pub(super) fn check(findings: &mut Findings, http: &Http) {
    let retention = http.key_retention.duration();
    if http.client_signatures && retention.is_some_and(|it| it < SIGNED_RETENTION) {
        let why = "signed requests expire five minutes ahead, and clocks differ";
        let next = "set it to at least 10m, or remove clientSignatures";
        findings.add(
            "spec.http.keyRetention",
            http.key_retention.as_str(),
            why,
            next,
        );
    }
    for (i, name) in http.drop_request_headers.iter().enumerate() {
        let place = format!("spec.http.dropRequestHeaders[{i}]");
        if NEVER_DROPPED.contains(&name.as_str()) {
            let why = "proofs depend on this header";
            findings.add(place, name, why, "remove it from this list");
        }
    }
}
