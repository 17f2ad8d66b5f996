//! Errors of our own, as RFC 9457 problem documents.
//!
//! Each says what happened, why, and what to do next. Some are certified, so a document is a pure
//! function of its kind and detail.

#[cfg(test)]
mod reference;

use bytes::Bytes;
use http::StatusCode;
use serde::Serialize;

/// The media type of a problem document (RFC 9457 §3).
pub const PROBLEM_MEDIA_TYPE: &str = "application/problem+json";

/// The longest detail in characters; what a stranger sent us may be quoted in it.
const MAX_DETAIL: usize = 600;

/// What can go wrong between a client and its certified answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, strum::IntoStaticStr)]
#[cfg_attr(test, derive(strum::VariantArray))]
// The name of a variant is the last segment of the problem's `type` URL.
#[strum(serialize_all = "kebab-case")]
pub enum ProblemKind {
    /// 400: the bytes are no unambiguous HTTP request.
    MalformedRequest,
    /// 400: the target is not a plain absolute path and query.
    InvalidTarget,
    /// 400: a header field cannot be forwarded unchanged.
    InvalidHeader,
    /// 400: the body is not the one that `Content-Digest` names.
    ContentDigestMismatch,
    /// 400: the `Idempotency-Key` cannot be read.
    InvalidIdempotencyKey,
    /// 400: the end that the key names is further ahead than keys are remembered.
    KeyEndsTooLate,
    /// 403: a page of another origin had a browser send what changes something.
    CrossOrigin,
    /// 404: nothing lives at this well-known path.
    NotFound,
    /// 405: a well-known path was asked with another method than GET or HEAD.
    MethodNotAllowed,
    /// 405, certified: the app responded to a GET with an event stream.
    EventStream,
    /// 408: the request did not arrive in time.
    SlowRequest,
    /// 408, certified: the end that the key names has passed.
    KeyEnded,
    /// 410: the key is too old for its answer to be had.
    KeyGone,
    /// 413: the body is too big.
    BodyTooLarge,
    /// 421: the request is for a host that this gateway does not speak for.
    ForeignHost,
    /// 422, certified: the key belongs to another request.
    KeyReused,
    /// 431: the header section is too big.
    HeadersTooLarge,
    /// 501: this cannot be put into one order with other requests.
    NotOrderable,
    /// 502, certified: the app's response cannot be certified.
    UnusableAnswer,
    /// 502, certified: the replicas' apps answered differently.
    ReplicasDiffer,
    /// 502, certified: the app gave no response.
    NoResponse,
    /// 502, certified: all apps responded with one error status, and with different error pages.
    ApplicationError,
    /// 502, from `byz proxy`: no gateway gave an answer that verifies.
    Unverified,
    /// 503: this gateway did not accept the request.
    NotAccepted,
    /// 503: there is an answer, and no room to send it.
    Unsent,
    /// 504: accepted, and not decided in time.
    Undecided,
    /// 503: the service is paused for an app switch.
    Paused,
    /// 401: the client signature is not valid.
    InvalidSignature,
    /// 400: the request is signed, and the service does not verify client signatures.
    SignaturesDisabled,
    /// 410: the hashes for a checkpoint were pruned. Not a 404, which clients count towards a fork.
    CheckpointExpired,
    /// 502, certified: some replicas gave one response, and too many others gave none.
    TooFewResponses,
}

impl ProblemKind {
    /// The response's status.
    pub fn status(self) -> StatusCode {
        match self {
            Self::MalformedRequest
            | Self::InvalidTarget
            | Self::InvalidHeader
            | Self::ContentDigestMismatch
            | Self::InvalidIdempotencyKey
            | Self::KeyEndsTooLate
            | Self::SignaturesDisabled => StatusCode::BAD_REQUEST,
            Self::InvalidSignature => StatusCode::UNAUTHORIZED,
            Self::CrossOrigin => StatusCode::FORBIDDEN,
            Self::NotFound => StatusCode::NOT_FOUND,
            Self::MethodNotAllowed | Self::EventStream => StatusCode::METHOD_NOT_ALLOWED,
            Self::SlowRequest | Self::KeyEnded => StatusCode::REQUEST_TIMEOUT,
            Self::BodyTooLarge => StatusCode::PAYLOAD_TOO_LARGE,
            Self::ForeignHost => StatusCode::MISDIRECTED_REQUEST,
            Self::KeyReused => StatusCode::UNPROCESSABLE_ENTITY,
            Self::KeyGone | Self::CheckpointExpired => StatusCode::GONE,
            Self::HeadersTooLarge => StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE,
            Self::NotOrderable => StatusCode::NOT_IMPLEMENTED,
            Self::UnusableAnswer
            | Self::ReplicasDiffer
            | Self::NoResponse
            | Self::ApplicationError
            | Self::TooFewResponses
            | Self::Unverified => StatusCode::BAD_GATEWAY,
            Self::NotAccepted | Self::Unsent | Self::Paused => StatusCode::SERVICE_UNAVAILABLE,
            Self::Undecided => StatusCode::GATEWAY_TIMEOUT,
        }
    }

    fn title(self) -> &'static str {
        match self {
            Self::MalformedRequest => "The request is malformed",
            Self::InvalidTarget => "The request target is not canonical",
            Self::InvalidHeader => "A header field cannot be forwarded",
            Self::ContentDigestMismatch => "The body does not match its Content-Digest",
            Self::InvalidIdempotencyKey => "The Idempotency-Key is malformed",
            Self::KeyEndsTooLate => "This Idempotency-Key expires too far ahead",
            Self::CrossOrigin => "A page of another origin sent this request",
            Self::NotFound => "There is no such page",
            Self::MethodNotAllowed => "This page can only be read",
            Self::SlowRequest => "The request did not arrive in time",
            Self::BodyTooLarge => "The body is too large",
            Self::ForeignHost => "This gateway does not serve that host",
            Self::KeyReused => "This Idempotency-Key was used with another request",
            Self::KeyEnded => "This Idempotency-Key has ended",
            Self::KeyGone => "This Idempotency-Key is too old",
            Self::HeadersTooLarge => "The header section is too large",
            Self::NotOrderable => "This request cannot be ordered",
            Self::UnusableAnswer => "The application's response cannot be certified",
            Self::ReplicasDiffer => "The replicas' answers differ",
            Self::EventStream => "An event stream cannot be certified",
            Self::NoResponse => "The application did not respond",
            Self::ApplicationError => "The application responded with an error",
            Self::Unverified => "No gateway gave a verified response",
            Self::NotAccepted => "This gateway did not accept the request",
            Self::Paused => "The service is paused for an upgrade",
            Self::InvalidSignature => "The client signature is not valid",
            Self::SignaturesDisabled => "Client signatures are off",
            Self::Unsent => "The gateway has no memory to send the response",
            Self::Undecided => "The response is not certified yet",
            Self::CheckpointExpired => "The hashes for this checkpoint were pruned",
            Self::TooFewResponses => "Too few replicas gave a response",
        }
    }

    /// What to do next.
    #[allow(clippy::too_many_lines, reason = "a table with one row for each kind")]
    fn next_step(self) -> &'static str {
        match self {
            Self::MalformedRequest => {
                "Send the request with an HTTP library; check hand-made or proxied requests."
            }
            Self::InvalidTarget => {
                "Resolve . and .. segments before sending, and percent-encode other characters."
            }
            Self::InvalidHeader => {
                "Send visible ASCII only; encode other text, for instance by RFC 8187."
            }
            Self::ContentDigestMismatch => {
                "Compute Content-Digest over the bytes that are sent, or leave it out."
            }
            Self::InvalidIdempotencyKey => {
                "Send one key of 1 to 128 printable ASCII characters in double quotes, or none."
            }
            Self::KeyEndsTooLate => "Check your clock, and set an earlier expiry after `until-`.",
            Self::CrossOrigin => {
                "If the page may do this, ask the operator to name its origin in \
                 spec.http.cors.allowOrigins."
            }
            Self::NotFound => "See /.well-known/byzantine/ for what is here.",
            Self::MethodNotAllowed => "Use GET or HEAD.",
            Self::SlowRequest => "Send the whole request at once, over a faster connection.",
            Self::BodyTooLarge => {
                "Send less at a time, or ask the operator to raise spec.http.maxBodyBytes."
            }
            Self::ForeignHost => {
                "Use localhost or the address that `byz` printed, or allow the host with `--host`."
            }
            Self::KeyReused => "Use a new Idempotency-Key for every new request.",
            Self::KeyEnded => "If it is still wanted, send it with a new Idempotency-Key.",
            Self::KeyGone => "Ask the application whether it took effect before you use a new key.",
            Self::HeadersTooLarge => "Send fewer or shorter header fields; check the cookies.",
            Self::NotOrderable => {
                "Use plain requests and responses: no CONNECT, TRACE or protocol upgrade."
            }
            Self::UnusableAnswer => {
                "Nothing a client does helps: tell the operator, who finds the cause here."
            }
            Self::ReplicasDiffer => {
                "Tell the operator: the application is not deterministic here. `byz status` shows \
                 what differed, and `byz doctor` finds the cause."
            }
            Self::EventStream => {
                "Poll instead, or ask the operator to serve the stream on a path in \
                 spec.http.unorderedPaths."
            }
            Self::NoResponse => {
                "Check whether the request took effect before you repeat it with a new \
                 Idempotency-Key. The cause is in the application's log."
            }
            Self::ApplicationError => {
                "Look for the error in the application's log. `byz doctor` shows the response."
            }
            Self::NotAccepted => "Send it again with the same Idempotency-Key, never a new one.",
            Self::Paused => "Send the request again with the same key after Retry-After.",
            Self::InvalidSignature => {
                "Correct what the detail names, and check that no proxy alters a signed header."
            }
            Self::SignaturesDisabled => {
                "Send the request unsigned, or ask the operator to set spec.http.clientSignatures."
            }
            Self::Unsent => {
                "Read your pending responses, then send this request again with the \
                 same Idempotency-Key: it runs once, and you receive its response."
            }
            Self::CheckpointExpired => {
                "Try another gateway. If none has them, discard the saved checkpoint."
            }
            Self::TooFewResponses => {
                "Check whether the request took effect before you repeat it with a new \
                 Idempotency-Key. `byz status` shows which replicas need attention."
            }
            Self::Undecided | Self::Unverified => {
                "It may still be executed. Send it again with the same Idempotency-Key, never a \
                 new one: it runs once, and you receive its response."
            }
        }
    }
}

/// A problem document.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    /// Which kind.
    pub kind: ProblemKind,
    /// What happened this time and why.
    pub detail: String,
    /// When to try again, in seconds.
    pub retry_after: Option<u32>,
}

impl ProblemKind {
    /// Whether `content` is a problem document of this kind.
    pub fn is_kind_of(self, content: &[u8]) -> bool {
        let document = serde_json::from_slice::<serde_json::Value>(content);
        document.is_ok_and(|document| document["type"] == self.type_url())
    }

    fn type_url(self) -> String {
        format!("https://byzantine.dev/problems/{}", <&str>::from(self))
    }
}

impl Problem {
    /// A problem of `kind`; an over-long detail is cut.
    pub fn new(kind: ProblemKind, detail: impl AsRef<str>) -> Self {
        let detail = detail.as_ref().chars().take(MAX_DETAIL).collect();
        Self {
            kind,
            detail,
            retry_after: None,
        }
    }

    /// Asks the client to wait `seconds` before it retries.
    #[must_use]
    pub fn retry_after(self, seconds: u32) -> Self {
        Self {
            retry_after: Some(seconds),
            ..self
        }
    }

    /// The document in JSON.
    pub fn to_json(&self) -> Bytes {
        let document = Document {
            type_url: self.kind.type_url(),
            title: self.kind.title(),
            status: self.kind.status().as_u16(),
            detail: &self.detail,
            next_step: self.kind.next_step(),
        };
        let json = serde_json::to_vec(&document);
        Bytes::from(json.expect("strings and numbers always serialise"))
    }
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Document<'a> {
    #[serde(rename = "type")]
    type_url: String,
    title: &'static str,
    status: u16,
    detail: &'a str,
    next_step: &'static str,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_document_has_the_members_of_rfc_9457() {
        let problem = Problem::new(ProblemKind::KeyReused, "The key \"k\" is taken.");
        let json: serde_json::Value = serde_json::from_slice(&problem.to_json()).unwrap();
        assert_eq!(json["type"], "https://byzantine.dev/problems/key-reused");
        assert_eq!(json["status"], 422);
        assert_eq!(json["detail"], "The key \"k\" is taken.");
        assert!(
            json["nextStep"]
                .as_str()
                .unwrap()
                .contains("new Idempotency-Key")
        );
    }

    #[test]
    fn long_details_are_cut() {
        let problem = Problem::new(ProblemKind::InvalidTarget, "ä".repeat(9999));
        assert_eq!(problem.detail.chars().count(), MAX_DETAIL);
    }
}
