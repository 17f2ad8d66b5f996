//! The proxy's responses that no quorum certified. All are problem documents that the proxy writes
//! itself, and all are marked: no field and no body of a gateway is passed on.

use byzantine_proof::IdempotencyKey;
use byzantine_sidecar::gateway::reply::{self, Reply};
use byzantine_sidecar::problem::{Problem, ProblemKind};
use http::HeaderValue;
use serde_json::{Value, json};

use crate::client::{CallFailure, Refusal};

/// No app can send this field, because `byzantine-*` fields are never certified.
const MARK: &str = "byzantine-verified";

/// A request that the proxy itself refuses.
pub(super) fn problem(problem: &Problem) -> Reply {
    let mut reply = reply::problem(problem);
    reply
        .headers_mut()
        .insert(MARK, HeaderValue::from_static("false"));
    reply
}

/// The refusal that the gateways agree on, or else a 502 that says how each one failed.
pub(super) fn failed(failure: &CallFailure, key: &IdempotencyKey) -> Reply {
    let mut reply = problem(&Problem {
        kind: ProblemKind::Unverified,
        detail: failure.to_string(),
        retry_after: None,
    });
    let mut document: Value = serde_json::from_slice(reply.body()).unwrap_or_default();
    if let Some(refusal) = &failure.refusal {
        *reply.status_mut() = refusal.status;
        document = refused(refusal);
    }
    document["verified"] = false.into();
    document["idempotencyKey"] = key.as_str().into();
    reply.map(|_| document.to_string().into())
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
