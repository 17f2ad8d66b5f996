//! Contradictions in how requests are treated.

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

pub(super) fn check(findings: &mut Findings, http: &Http) {
    for (i, name) in http.drop_request_headers.iter().enumerate() {
        let place = format!("spec.http.dropRequestHeaders[{i}]");
        if NEVER_DROPPED.contains(&name.as_str()) {
            let why = "proofs depend on this header";
            findings.add(place, name, why, "remove it from this list");
        }
    }
}
