//! The HTTP responses of the gateway: certified answers with their proofs, and problems.

use bytes::Bytes;
use byzantine_base::config::ProofTransport;
use byzantine_base::message::idempotency::KEY_HEADER;
use byzantine_base::message::problem::{PROBLEM_MEDIA_TYPE, Problem, ProblemKind};
use byzantine_proof::{
    Digest, Field, FieldBlock, IdempotencyKey, LeafKind, MAX_INLINE_BYTES, PROOF_HEADER,
    ResponseLeaf, encode_header, proof_link,
};
use byzantine_submission::Proved;
use http::{HeaderMap, HeaderName, HeaderValue, Method, Response, StatusCode, header};

use super::digests::{WantedDigests, unencoded_digest};

/// A response with its whole body.
pub(crate) type Reply = Response<Bytes>;

/// What a certified reply depends on besides the answer.
#[derive(Debug, Clone)]
pub(super) struct Asked {
    /// The request's method.
    pub(super) method: Method,
    /// The request's key.
    pub(super) key: IdempotencyKey,
    /// Digests that the client wants.
    pub(super) digests: WantedDigests,
}

/// A reply without a body.
pub(super) fn empty(status: StatusCode) -> Reply {
    let mut reply = Response::new(Bytes::new());
    *reply.status_mut() = status;
    reply
}

/// A reply of our own making, of a given media type.
pub(super) fn document(content: impl Into<Bytes>, media_type: &'static str) -> Reply {
    let mut reply = Response::new(content.into());
    let headers = reply.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(media_type));
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    headers.insert(
        header::X_CONTENT_TYPE_OPTIONS,
        HeaderValue::from_static("nosniff"),
    );
    reply
}

/// A problem document; it is not certified.
pub(crate) fn problem(problem: &Problem) -> Reply {
    let mut reply = document(problem.to_json(), PROBLEM_MEDIA_TYPE);
    *reply.status_mut() = problem.kind.status();
    if problem.kind == ProblemKind::InvalidSignature {
        // A 401 must have a challenge (RFC 9110 §15.5.2).
        let scheme = HeaderValue::from_static("Signature");
        reply.headers_mut().insert(header::WWW_AUTHENTICATE, scheme);
    }
    if let Some(seconds) = problem.retry_after {
        reply
            .headers_mut()
            .insert(header::RETRY_AFTER, HeaderValue::from(seconds));
    }
    reply
}

/// Tells the client the key under which its request is known, so that it can send it again.
pub(crate) fn name_key(headers: &mut HeaderMap, key: &IdempotencyKey) {
    if let Ok(value) = HeaderValue::from_str(&key.to_string()) {
        headers.entry(KEY_HEADER).or_insert(value);
    }
}

/// The certified answer with its content, or the first chunk of that, and its proof.
pub(super) fn certified(
    certified: &Proved,
    content: Bytes,
    repr_digest: impl FnOnce(Digest) -> Option<HeaderValue>,
    asked: &Asked,
    transport: ProofTransport,
) -> Reply {
    let answer = &certified.answer;
    let parsed = parse(&answer.leaf, &answer.fields);
    let Some((leaf, block)) = parsed else {
        return problem(&unreadable());
    };
    let mut reply = head(&leaf, block.fields());
    let (status, headers) = (reply.status(), reply.headers_mut());
    add_missing(headers, asked, status, leaf.content, repr_digest);
    add_proof(headers, certified, &leaf, transport);
    if asked.method != Method::HEAD {
        *reply.body_mut() = content;
    }
    reply
}

/// The certified status and fields, and nothing else.
pub(crate) fn head(leaf: &ResponseLeaf, fields: &[Field]) -> Reply {
    let mut reply = empty(StatusCode::from_u16(leaf.status).unwrap_or(StatusCode::BAD_GATEWAY));
    for field in fields {
        let name = HeaderName::from_bytes(field.name.as_bytes());
        if let (Ok(name), Ok(value)) = (name, HeaderValue::from_bytes(&field.value)) {
            reply.headers_mut().append(name, value);
        }
    }
    reply
}

pub(super) fn parse(leaf: &[u8], fields: &[u8]) -> Option<(ResponseLeaf, FieldBlock)> {
    let leaf = ResponseLeaf::parse(std::str::from_utf8(leaf).ok()?).ok()?;
    let block = FieldBlock::parse(std::str::from_utf8(fields).ok()?).ok()?;
    Some((leaf, block))
}

/// Fields of the gateway's, where the answer has none of the name: certified ones stay as they are.
pub(super) fn add_missing(
    headers: &mut HeaderMap,
    asked: &Asked,
    status: StatusCode,
    known: Digest,
    repr_digest: impl FnOnce(Digest) -> Option<HeaderValue>,
) {
    name_key(headers, &asked.key);
    let readable = matches!(asked.method, Method::GET | Method::POST);
    if status == StatusCode::OK && readable {
        add_digest(headers, "unencoded-digest", unencoded_digest(known));
    }
    let whole = !matches!(status.as_u16(), 204 | 206 | 304) && asked.method != Method::HEAD;
    if whole {
        add_digest(headers, "repr-digest", repr_digest(known));
    }
}

fn add_digest(headers: &mut HeaderMap, name: &'static str, digest: Option<HeaderValue>) {
    if let (Some(digest), false) = (digest, headers.contains_key(name)) {
        headers.insert(name, digest);
    }
}

/// In the header while it is short; a proof is never indexed in HPACK, as no two are alike.
fn add_proof(
    headers: &mut HeaderMap,
    certified: &Proved,
    leaf: &ResponseLeaf,
    transport: ProofTransport,
) {
    let value = encode_header(&certified.proof.to_text());
    let inline = match transport {
        ProofTransport::Auto => value.len() <= MAX_INLINE_BYTES,
        ProofTransport::Inline => true,
        ProofTransport::Link => false,
    };
    // A link leads to what is remembered under a key, which a refusal is not.
    if inline || matches!(leaf.kind, LeafKind::Reused | LeafKind::Late) {
        if let Ok(mut value) = HeaderValue::from_str(&value) {
            value.set_sensitive(true);
            headers.insert(HeaderName::from_static(PROOF_HEADER), value);
        }
    } else if let Ok(link) = HeaderValue::from_str(&proof_link(leaf)) {
        headers.append(header::LINK, link);
    }
}

/// What cannot be while a quorum of correct replicas writes the leaves.
fn unreadable() -> Problem {
    let detail = "The certified response in this replica's ledger cannot be read.";
    Problem::new(ProblemKind::UnusableAnswer, detail)
}
