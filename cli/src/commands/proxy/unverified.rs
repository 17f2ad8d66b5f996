//! The proxy's responses that no quorum certified. All are problem documents that the proxy writes
//! itself, and all are marked: no field and no body of a gateway is passed on.

use bytes::Bytes;
use byzantine_cli_base::files::spool::Body;
use byzantine_proof::IdempotencyKey;
use http::{HeaderValue, Response, StatusCode};
use serde_json::{Value, json};

use super::problem::{Problem, UNSENT, UNVERIFIED};
use crate::client::{CallFailure, Refusal};

/// No app can send the last one, because `byzantine-*` headers are never certified.
const HEADERS: [(&str, &str); 4] = [
    ("content-type", "application/problem+json"),
    ("cache-control", "no-store"),
    ("x-content-type-options", "nosniff"),
    ("byzantine-verified", "false"),
];

/// A request that the proxy itself refuses.
pub(super) fn problem(problem: &Problem) -> Response<Body> {
    response(problem.status(), &problem.document())
}

/// The refusal that the gateways agree on, a 503 if the response cannot be stored, or else a 502
/// that says how each gateway failed.
pub(super) fn failed(failure: &CallFailure, key: &IdempotencyKey) -> Response<Body> {
    let (kind, detail) = match &failure.local {
        Some(error) => (&UNSENT, format!("{error}; {}.", error.next_step())),
        None => (&UNVERIFIED, failure.to_string()),
    };
    let unverified = Problem { kind, detail };
    let (status, mut document) = match &failure.refusal {
        Some(refusal) => (refusal.status, refused(refusal)),
        None => (unverified.status(), unverified.document()),
    };
    if let (Some(advice), None) = (failure.advice(), &failure.refusal) {
        document["nextStep"] = advice.into();
    }
    document["verified"] = false.into();
    document["idempotencyKey"] = key.as_str().into();
    response(status, &document)
}

fn response(status: StatusCode, document: &Value) -> Response<Body> {
    let mut response = Response::new(Bytes::from(document.to_string()).into());
    *response.status_mut() = status;
    for (name, value) in HEADERS {
        let value = HeaderValue::from_static(value);
        response.headers_mut().insert(name, value);
    }
    response
}

fn refused(refusal: &Refusal) -> Value {
    let or = |text: &str, default: &str| if text.is_empty() { default } else { text }.to_owned();
    json!({
        "type": or(&refusal.type_url, "about:blank"),
        "title": or(&refusal.title, refusal.status.canonical_reason().unwrap_or_default()),
        "status": refusal.status.as_u16(),
        "detail": or(&refusal.detail, "The gateways, or a proxy in front of them, refused the request."),
        "nextStep": or(&refusal.next_step, "Change the request, or ask the service's operator."),
    })
}
