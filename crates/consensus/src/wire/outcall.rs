//! Outcalls as they are voted on, and the records in which their responses are ordered.

use borsh::{BorshDeserialize, BorshSerialize};
use byzantine_proof::{PublicKey, SecretKey, Signature};

use crate::{BatchId, Blob, Body, Digest, Request, Sequence};

/// Every release refuses this method without calling the app.
const METHOD: &str = "TRACE";
const TARGET: &str = "/.well-known/byzantine/record/1";
const FIELD: &str = "byzantine-record";

/// The position of one outcall in the order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, BorshSerialize, BorshDeserialize)]
pub struct Outcall {
    /// The batch of the calling request.
    pub batch: BatchId,
    /// Which of that request's outcalls it is, from 1.
    pub number: u8,
}

/// What a member asks the relay to send.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, BorshSerialize, BorshDeserialize)]
pub struct OutcallVote {
    /// Where the app asked.
    pub outcall: Outcall,
    /// The digest of the bytes that it asked for.
    pub request: Digest,
}

impl Outcall {
    /// The first outcall of the calling request in this batch.
    pub const fn first(batch: BatchId) -> Self {
        Self { batch, number: 1 }
    }

    /// The next outcall of the same request.
    #[must_use]
    pub const fn next(self) -> Self {
        let number = self.number.saturating_add(1);
        Self { number, ..self }
    }

    /// Rule 100: the sequence that decides its outcome.
    pub fn sequence(self) -> Sequence {
        self.batch.sequence + u64::from(self.number)
    }

    /// The vote for sending bytes with this digest.
    pub const fn vote(self, request: Digest) -> OutcallVote {
        OutcallVote {
            outcall: self,
            request,
        }
    }
}

/// The right to vote on one outcall, which a member gets at most once in all its processes.
#[derive(Debug, PartialEq, Eq)]
pub struct Permit(pub(crate) Outcall);

impl Permit {
    /// The outcall that it is for.
    pub const fn outcall(&self) -> Outcall {
        self.0
    }

    /// Uses it for the bytes with this digest. The vote may be sent once, to one relay.
    pub const fn vote(self, request: Digest) -> OutcallVote {
        self.0.vote(request)
    }
}

impl OutcallVote {
    /// Rule 99: the record with which a relay says that the outcall got this response.
    pub fn record(self, response: Body, relay: &SecretKey) -> Request {
        let signature = relay.sign(self.statement(&response).as_bytes());
        self.signed_record(response, &signature)
    }

    /// What a request claims to be the record of. The claim is true if the request was judged to be a
    /// call in a configuration with outcalls.
    pub fn claimed_by(request: &Request) -> Option<Self> {
        Self::read(request).map(|(vote, _)| vote)
    }

    /// Whether a request is, in every byte, a record that this relay has signed.
    pub fn is_signed(request: &Request, relay: &PublicKey) -> bool {
        Self::read(request).is_some_and(|(vote, signature)| {
            let statement = vote.statement(&request.body);
            vote.signed_record(request.body.clone(), &signature) == *request
                && (relay.verify_strict(statement.as_bytes(), &signature)).is_ok()
        })
    }

    fn read(request: &Request) -> Option<(Self, Signature)> {
        let (METHOD, TARGET, [(_, value)]) =
            (&*request.method, &*request.target, &request.headers[..])
        else {
            return None;
        };
        borsh::from_slice(&hex::decode(value).ok()?).ok()
    }

    fn statement(self, response: &Body) -> Digest {
        let named = match response {
            Body::Inline(bytes) => Blob::of(bytes),
            Body::Blob(blob) => *blob,
        };
        Digest::tagged("byzantine-record/v1", &[&super::encode(&(self, named))])
    }

    /// No client can take the key in advance, because it has the digest of the batch.
    fn signed_record(self, body: Body, signature: &Signature) -> Request {
        let value = hex::encode(super::encode(&(self, signature)));
        let Outcall { batch, number } = self.outcall;
        Request {
            method: METHOD.to_owned(),
            target: TARGET.to_owned(),
            headers: vec![(FIELD.to_owned(), value.into_bytes())],
            body,
            key: format!("record-{}-{number}", batch.digest),
        }
    }
}
