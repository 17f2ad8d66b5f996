//! Answers a request without ordering it, if its client asks for that and the replicas agree.

use byzantine_base::config::ProofTransport;
use byzantine_base::message::idempotency::KEY_HEADER;
use byzantine_consensus::limits::INLINE_BYTES;
use byzantine_consensus::{Fallback, ProvedRead, Request};
use byzantine_proof::{
    IdempotencyKey, MAX_INLINE_BYTES, READ_HEADER, READ_PROOF_HEADER, ReadProof, encode_header,
};
use http::request::Parts;
use http::{HeaderValue, Method};

use super::budget::Charge;
use super::digests::WantedDigests;
use super::front::Front;
use super::reply::{self, Asked, Reply};
use super::{FIELD_COPIES, Gateway};

impl Gateway {
    /// Rule 53: the reply with a read proof, or `None` if the request must be ordered.
    pub(super) async fn read(
        &self,
        front: &Front,
        head: &Parts,
        request: &Request,
        charge: &Charge,
    ) -> Option<Reply> {
        if !head.headers.get_all(READ_HEADER).iter().eq(["1"]) {
            return None;
        }
        let read = Box::pin(self.try_read(front, head, request, charge)).await;
        self.telemetry
            .metrics()
            .unordered_read(read.as_ref().err().copied());
        read.ok()
    }

    /// Rule 49: only a key of the client's shows it that the response is not an old one.
    async fn try_read(
        &self,
        front: &Front,
        head: &Parts,
        request: &Request,
        charge: &Charge,
    ) -> Result<Reply, Fallback> {
        let possible =
            head.headers.contains_key(KEY_HEADER) && self.transport != ProofTransport::Link;
        let reader = front.reader.as_ref().filter(|_| possible);
        let read = reader.ok_or(Fallback::Ineligible)?.read(request).await?;
        let bytes = read.answer.content.len() + FIELD_COPIES * read.answer.fields.len();
        // Admission covers a small response. That of an ordered request waits for memory on the disk.
        if bytes > INLINE_BYTES {
            charge.try_grow(bytes).map_err(|_| Fallback::Busy)?;
        }
        let asked = Asked {
            method: head.method.clone(),
            key: IdempotencyKey::new(&request.key).map_err(|_| Fallback::Ineligible)?,
            digests: WantedDigests::of(&head.headers),
        };
        self.with_read_proof(front, read, &asked)
            .ok_or(Fallback::Ineligible)
    }

    /// `None` if the proof is too long for a header. No link can lead to it, since it is not stored.
    fn with_read_proof(&self, front: &Front, read: ProvedRead, asked: &Asked) -> Option<Reply> {
        let ProvedRead { answer, signatures } = read;
        let (leaf, block) = reply::parse(&answer.leaf, &answer.fields)?;
        let proof = ReadProof {
            origin: front.driver.membership().origin().clone(),
            leaf: String::from_utf8_lossy(&answer.leaf).into_owned(),
            fields: String::from_utf8_lossy(&answer.fields).into_owned(),
            signatures,
        };
        let proof = encode_header(&proof.to_text());
        if self.transport == ProofTransport::Auto && proof.len() > MAX_INLINE_BYTES {
            return None;
        }
        let mut proof = HeaderValue::try_from(proof).ok()?;
        proof.set_sensitive(true);
        let mut reply = reply::head(&leaf, block.fields());
        let (status, headers) = (reply.status(), reply.headers_mut());
        let digest = |known| asked.digests.repr_digest(known, &answer.content);
        reply::add_missing(headers, asked, status, leaf.content, digest);
        headers.insert(READ_PROOF_HEADER, proof);
        if asked.method != Method::HEAD {
            *reply.body_mut() = answer.content;
        }
        Some(reply)
    }
}
