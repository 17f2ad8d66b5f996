//! One try at one gateway.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use bytes::Bytes;
use byzantine_cli_base::files::spool::{self, Body, MEMORY_BYTES, Spool, SpoolError};
use byzantine_cli_base::output::instant::max_age;
use byzantine_proof::{
    Client as Sender, Conditions, Digest, Headers, IdempotencyKey, LeafKind, OwnRequest,
    PROOF_HEADER, Pending, Policy, READ_PROOF_HEADER, ReceivedResponse, VerifyError, encode_header,
    verify_head, verify_read_head,
};
use futures_util::future::OptionFuture;
use http::response::Parts;
use http::{Method, Request, Response, StatusCode};

use super::offer::offered_path;
use super::refusal::{Refusal, is_refusal};
use super::traffic::Traffic;
use super::{Certified, Client, Failure, Gateway, Hashed, Key, Proven};
use crate::client::http_client::{Download, TransferError, document, header};
use crate::client::request::borrowed;

/// How much of a body is read before its proof: enough for a gateway's own error.
const READ_AHEAD_BYTES: usize = 64 << 10;

/// What a gateway's own error says at most in a report.
const LONGEST_DETAIL: usize = 300;

const TAKEN: &str = "E_KEY_TAKEN: a different request already ran with this key, possibly an \
    altered copy of yours; check what it changed before you send yours with a new key";

/// The request that a proof must match.
struct Sent<'a> {
    outgoing: &'a Request<Body>,
    /// The digest of the body.
    content: Digest,
    key: &'a IdempotencyKey,
}

impl Client {
    /// Where the key was taken, what asks for no change goes again under a new one.
    pub(super) async fn attempt_under(
        &self,
        gateway: &Gateway,
        request: &Hashed<'_>,
        key: &mut Key,
        traffic: &Traffic<'_>,
    ) -> Result<Certified, Failure> {
        // Nobody else can take the key of a signed request.
        let fresh = key.is_fresh() && self.signer.is_none();
        let taken = |answer: &Certified| fresh && answer.verified.leaf().kind == LeafKind::Reused;
        let mut answer = self.attempt(gateway, request, key, traffic).await?;
        if taken(&answer) && matches!(*request.request.method(), Method::GET | Method::HEAD) {
            *key = Key::fresh();
            answer = self.attempt(gateway, request, key, traffic).await?;
        }
        if taken(&answer) {
            return Err(Failure::unverified(TAKEN));
        }
        Ok(answer)
    }

    /// The proof is checked before a long body is read, so a gateway cannot make the client store
    /// more than the replicas certified.
    async fn attempt(
        &self,
        gateway: &Gateway,
        request: &Hashed<'_>,
        key: &Key,
        traffic: &Traffic<'_>,
    ) -> Result<Certified, Failure> {
        let mut outgoing = addressed(request.request.clone(), gateway, key);
        let asked = self.ask_for_read(&mut outgoing, key);
        self.ask_for_path(outgoing.headers_mut());
        let transfer =
            self.http
                .transfer(outgoing.clone(), *self.options.timeout, self.shows_progress);
        let (head, mut download) = transfer.await?;
        traffic.receiving.store(true, Relaxed);
        let start = start_of_body(&head, &mut download).await?;
        traffic.receiving.store(false, Relaxed);
        let incoming = Response::from_parts(head, start);
        let read = incoming.headers().get(READ_PROOF_HEADER).filter(|_| asked);
        let verify = |policy: &Policy, proof: Option<&str>| {
            let sent = Sent {
                outgoing: &outgoing,
                content: request.content,
                key: &key.value,
            };
            self.verify(policy, &sent, &incoming, proof, read.is_some())
        };
        let inline = read.or_else(|| incoming.headers().get(PROOF_HEADER));
        let mut proof = inline.map_or_default(|it| it.as_bytes().to_vec());
        let mut policy = self.epochs.current();
        let (mut result, mut text) = (verify(&policy, None), None);
        if let Err(VerifyError::NoProof { link: Some(link) }) = &result {
            text = self.fetch(gateway, link).await?;
            let text = text
                .as_deref()
                .ok_or_else(|| Failure::unanswered("the linked proof was not found"))?;
            proof = encode_header(text).into_bytes();
            result = verify(&policy, Some(text));
        }
        if let Err(VerifyError::Origin { proof: claimed, .. }) = &result {
            policy = self.policy_for(gateway, claimed).await?;
            result = verify(&policy, text.as_deref());
        }
        let pending = result.map_err(|error| self.failure(error, &incoming))?;
        let codings = received(&incoming, &borrowed(incoming.headers())).codings();
        let offered = offered_path(incoming.headers());
        drop(incoming);
        traffic.receiving.store(true, Relaxed);
        let length = pending.certified().length;
        let is_long = length > READ_AHEAD_BYTES as u64;
        let _storing = OptionFuture::from(is_long.then(|| traffic.storing.lock())).await;
        let body = self.download(download, length, &codings).await?;
        traffic.receiving.store(false, Relaxed);
        let (verified, body) = spool::complete(pending, body, &codings, &self.quota)??;
        if let Proven::Logged(logged) = &verified {
            self.follow(gateway, logged, offered.as_deref()).await?;
        }
        Ok(Certified {
            verified,
            body,
            proof,
            policy,
        })
    }

    /// Why a response that does not verify has failed.
    fn failure(&self, error: VerifyError, incoming: &Response<Bytes>) -> Failure {
        match error {
            VerifyError::NoProof { link: None } if self.is_refusal(incoming.status()) => {
                refused(incoming)
            }
            VerifyError::NoProof { link: None } if is_own_error(incoming) => own_error(incoming),
            VerifyError::NoProof { link: None } => Failure::without_proof(incoming.status()),
            error => error.into(),
        }
    }

    /// Gateways send a 401 only for a signed request.
    fn is_refusal(&self, status: StatusCode) -> bool {
        is_refusal(status) || (status == StatusCode::UNAUTHORIZED && self.signer.is_some())
    }

    async fn download(
        &self,
        download: Download,
        certified: u64,
        codings: &str,
    ) -> Result<Body, Failure> {
        // A short body is read in any case, so that the error can describe it.
        let limit = spool::longest_on_the_wire(certified, codings).max(MEMORY_BYTES as u64);
        let mut spool = Spool::new(limit, &self.quota);
        spool.reserve(certified)?;
        download.finish(spool).await.map_err(|error| match error {
            TransferError::Spool(SpoolError::TooLong { .. }) => Failure::unverified(format_args!(
                "E_BODY: the body is longer than the {certified} bytes that the replicas certified"
            )),
            error => error.into(),
        })
    }

    fn verify(
        &self,
        policy: &Policy,
        sent: &Sent<'_>,
        incoming: &Response<Bytes>,
        proof: Option<&str>,
        is_read: bool,
    ) -> Result<Pending<Proven>, VerifyError> {
        let Sent {
            outgoing,
            content,
            key,
        } = *sent;
        let (sent, fields) = (borrowed(outgoing.headers()), borrowed(incoming.headers()));
        let url = outgoing.uri().to_string();
        let request = OwnRequest {
            method: outgoing.method().as_str(),
            url: &url,
            headers: &sent,
            partial: false,
            body: &[],
            key: Some(key),
            client: self.identity().map_or(Sender::Anonymous, Sender::Signer),
        };
        let conditions = Conditions {
            request: Some(request),
            proof,
            redirected: false,
            max_age: self.options.max_age.map(max_age),
            seen: None,
        };
        let received = received(incoming, &fields);
        Ok(if is_read {
            verify_read_head(policy, &received, &conditions)?.map(Proven::Read)
        } else {
            verify_head(policy, &received, &conditions, Some(content))?.map(Proven::Logged)
        })
    }

    /// A text that a gateway serves; `None` where it says that it has none.
    pub(super) async fn fetch(
        &self,
        gateway: &Gateway,
        target: &str,
    ) -> Result<Option<String>, Failure> {
        let url = gateway.url(target);
        let incoming = self.http.get(&url, *self.options.timeout).await;
        let incoming = incoming.map_err(Failure::unanswered)?;
        match incoming.status().as_u16() {
            200 => Ok(Some(String::from_utf8_lossy(incoming.body()).into_owned())),
            404 => Ok(None),
            status => Err(Failure {
                gone: status == 410,
                ..own_error(&incoming)
            }),
        }
    }
}

/// Nothing is read of a success without a proof, which may be an event stream that never ends.
async fn start_of_body(head: &Parts, download: &mut Download) -> Result<Bytes, TransferError> {
    let mut fields = [PROOF_HEADER, READ_PROOF_HEADER, "link"].into_iter();
    if head.status.is_success() && !fields.any(|it| head.headers.contains_key(it)) {
        return Ok(Bytes::new());
    }
    let start = download.read_ahead(READ_AHEAD_BYTES).await?;
    Ok(Bytes::copy_from_slice(start))
}

fn received<'a>(incoming: &Response<Bytes>, headers: Headers<'a>) -> ReceivedResponse<'a> {
    ReceivedResponse {
        status: incoming.status().as_u16(),
        headers,
        body: &[],
    }
}

fn addressed(mut request: Request<Body>, gateway: &Gateway, key: &Key) -> Request<Body> {
    let target = request.uri().path_and_query();
    *request.uri_mut() = gateway.url(&target.map_or("/".into(), ToString::to_string));
    request
        .headers_mut()
        .insert("idempotency-key", key.spelling.clone());
    request
}

/// An error of the gateway itself: it says what happened and has no proof.
fn is_own_error(incoming: &Response<Bytes>) -> bool {
    incoming.status().as_u16() >= 400
        && header(incoming, "content-type") == Some("application/problem+json")
}

/// The texts of a problem document, shortened; empty ones where it has none.
fn problem_texts(incoming: &Response<Bytes>) -> [String; 4] {
    let document: serde_json::Value = document(incoming).unwrap_or_default();
    ["type", "title", "detail", "nextStep"].map(|name| {
        let text = document[name].as_str().unwrap_or_default();
        text.chars().take(LONGEST_DETAIL).collect()
    })
}

fn own_error(incoming: &Response<Bytes>) -> Failure {
    let [kind, title, detail, next] = problem_texts(incoming);
    let seconds = header(incoming, "retry-after").and_then(|value| value.parse().ok());
    Failure {
        why: format!("{} {title}: {detail} {next}", incoming.status().as_u16()),
        pause: Duration::from_secs(seconds.unwrap_or(0)),
        paused: incoming.status() == 503 && kind.ends_with("/paused"),
        ..Failure::default()
    }
}

fn refused(incoming: &Response<Bytes>) -> Failure {
    let status = incoming.status();
    let [type_url, title, detail, next_step] = problem_texts(incoming);
    let failure = if is_own_error(incoming) {
        own_error(incoming)
    } else {
        Failure::unverified(format_args!("E_NO_PROOF: {status}"))
    };
    let refusal = Some(Box::new(Refusal {
        status,
        type_url,
        title,
        detail,
        next_step,
    }));
    Failure { refusal, ..failure }
}
