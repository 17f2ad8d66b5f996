//! What travels between two members: one message a frame.

use borsh::{BorshDeserialize, BorshSerialize};
use bytes::Bytes;

use crate::limits::{
    BATCH_REQUESTS, GIVE_BYTES, LIST_FRAME, NAMES, NEW_VIEW_FRAME, PROMISE_FRAME, READ_BYTES,
    SEQUENCES, VIEW_CHANGE_FRAME, VOTE_FRAME,
};
use crate::{
    Answer, Attestation, Batch, BatchId, Blob, CheckpointCertificate, Digest, KnownRequest,
    NewView, Prepared, Promise, Read, ReadResult, ReplicaId, RequestId, ResultVote, Results,
    Sequence, Signed, Status, Suspicion, Suspicions, UnixMillis, ViewChange, Vote, at_most,
    request_id,
};

/// The leaves of a whole window.
const LEAVES: usize = SEQUENCES * (BATCH_REQUESTS + 1);

/// One message. It counts on its sender's own link only; but any member may pass on a PRE-PREPARE
/// or a NEW-VIEW.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize, strum::IntoStaticStr)]
#[strum(serialize_all = "SCREAMING-KEBAB-CASE")]
pub enum Frame {
    /// A backup agrees to a proposal, and has its batch and bodies. (OSDI'99 §4.2)
    Prepare(Signed<Vote>),
    /// The sender has a prepared proof on disk. (OSDI'99 §4.2)
    Commit(Vote),
    /// The sender cosigns the log up to a sequence.
    Attest(Attestation),
    /// A view should end.
    Suspect(Signed<Suspicion>),
    /// Where the sender stands.
    Status(Status),
    /// What the sender's app answered.
    Result(Signed<ResultVote>),
    /// These requests have waited at the sender for long.
    Waiting(#[borsh(deserialize_with = "at_most::<_, _, NAMES>")] Vec<RequestId>),
    /// A question.
    Ask(Ask),
    /// The sender will not settle a sequence by RESULTs.
    Promise(Signed<Promise>),
    /// The sender left for a view. (OSDI'99 §4.4)
    ViewChange(Box<Signed<ViewChange>>),
    /// A primary opens its view. (OSDI'99 §4.4)
    NewView(Signed<NewView>),
    /// The sender's clients want these.
    Requests(#[borsh(deserialize_with = "at_most::<_, _, NAMES>")] Vec<Submitted>),
    /// The primary's vote, and the encoded batch or no bytes. (OSDI'99 §4.2)
    PrePrepare(Signed<Vote>, Bytes),
    /// The answer to a question.
    Give(Give),
    /// Snapshots and ledgers without bodies: between sidecars, and ignored by the core.
    State(Bytes),
    /// A long body, likewise. It comes before what names it.
    Blob(Bytes),
    /// The sender approves the successor whose text has this digest.
    Approve(Digest),
    /// The sender's client wants a response without ordering.
    Read(Read),
    /// The sender's signature on that response, or its refusal.
    ReadResult(ReadResult),
}

impl Frame {
    /// The canonical bytes.
    pub fn encode(&self) -> Bytes {
        super::encode(self)
    }

    /// Reads canonical bytes, unless they are longer than their kind may be.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        // The first byte is the variant's place above. The link bounds kinds 12 to 15.
        let longest = match bytes.first()? {
            0..=4 | 16 | 18 => VOTE_FRAME,
            17 => READ_BYTES + VOTE_FRAME,
            5..=7 => LIST_FRAME,
            8 => PROMISE_FRAME,
            9 => VIEW_CHANGE_FRAME,
            10 | 11 => NEW_VIEW_FRAME,
            _ => usize::MAX,
        };
        (bytes.len() <= longest).then(|| borsh::from_slice(bytes).ok())?
    }

    /// The protocol's name of this kind, for logs and metrics.
    pub fn kind(&self) -> &'static str {
        self.into()
    }

    /// The sequence of a vote that counts in any view.
    pub(crate) const fn counted_at(&self) -> Option<Sequence> {
        match self {
            Self::Commit(vote) => Some(vote.sequence),
            Self::Result(signed) => Some(signed.body.sequence),
            Self::Promise(signed) => Some(signed.body.sequence),
            Self::Attest(says) => Some(says.sequence),
            _ => None,
        }
    }

    /// The member on whose link alone a signed message counts.
    pub(crate) fn speaker(&self) -> Option<ReplicaId> {
        match self {
            Self::Prepare(signed) => Some(signed.sender),
            Self::Suspect(signed) => Some(signed.sender),
            Self::Result(signed) => Some(signed.sender),
            Self::Promise(signed) => Some(signed.sender),
            Self::ViewChange(signed) => Some(signed.sender),
            _ => None,
        }
    }
}

/// A request on its way to being ordered.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct Submitted {
    /// When its gateway took it in.
    pub since: UnixMillis,
    /// The encoded request.
    pub request: Bytes,
}

/// What a replica lacks. It asks for a view by its STATUS.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub enum Ask {
    /// Requests that a WAITING named.
    Requests(#[borsh(deserialize_with = "at_most::<_, _, NAMES>")] Vec<RequestId>),
    /// A batch.
    Batch(BatchId),
    /// The requests at these places of a batch.
    Bodies(
        BatchId,
        #[borsh(deserialize_with = "at_most::<_, _, NAMES>")] Vec<u8>,
    ),
    /// PRE-PREPAREs, PREPAREs, prepared proofs and COMMITs from this sequence on.
    Order(Sequence),
    /// RESULTs, PROMISEs and ATTESTs from this sequence on.
    Results(Sequence),
    /// What the member's own app answered at these places of a sequence.
    Answers(
        Sequence,
        #[borsh(deserialize_with = "at_most::<_, _, NAMES>")] Vec<u8>,
    ),
    /// The ledger from this sequence on.
    Entries(Sequence),
    /// Long bodies: between sidecars, and ignored by the core.
    Blobs(#[borsh(deserialize_with = "at_most::<_, _, NAMES>")] Vec<Blob>),
}

impl Ask {
    /// The sequence of a question that the window answers.
    pub(crate) const fn sequence(&self) -> Option<Sequence> {
        match self {
            Self::Batch(id) | Self::Bodies(id, _) => Some(id.sequence),
            Self::Order(at) | Self::Results(at) | Self::Answers(at, _) => Some(*at),
            Self::Requests(_) | Self::Entries(_) | Self::Blobs(_) => None,
        }
    }
}

/// What a member has. Digests and signatures prove it, whichever member gives it.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub enum Give {
    /// Requests that the sender passes on.
    Requests(#[borsh(deserialize_with = "at_most::<_, _, NAMES>")] Vec<Submitted>),
    /// An encoded batch.
    Batch(Bytes),
    /// Encoded requests that a batch names.
    Bodies(#[borsh(deserialize_with = "at_most::<_, _, NAMES>")] Vec<Bytes>),
    /// A prepared proof.
    Prepared(Prepared),
    /// RESULTs that settle a sequence.
    Results(Sequence, Results),
    /// Answers of the sender's own app.
    Answers(
        Sequence,
        #[borsh(deserialize_with = "at_most::<_, _, NAMES>")] Vec<Answer>,
    ),
    /// The SUSPECTs that ended a view.
    Suspicions(Suspicions),
    /// A piece of the ledger.
    Entries(Box<Entries>),
}

impl Give {
    /// As many of the first items as fit into one GIVE; one at least.
    pub(crate) fn fitting<T: BorshSerialize>(items: impl Iterator<Item = T>) -> Vec<T> {
        let mut bytes = 0;
        let fits = |item: &T| {
            let first = bytes == 0;
            bytes += super::length(item);
            first || bytes <= GIVE_BYTES
        };
        items.take(NAMES).take_while(fits).collect()
    }
}

/// A piece of a ledger that proves itself.
///
/// A ledger gives what fits into [`GIVE_BYTES`] and a window, one entry at least, and ends with its
/// last certificate among these. Where there is none, `rest` leads on to the next.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct Entries {
    /// The sequence of the first entry.
    pub first: Sequence,
    /// Entries without a gap.
    #[borsh(deserialize_with = "at_most::<_, _, SEQUENCES>")]
    pub entries: Vec<Entry>,
    /// The hashes of all leaves after them that the certificate covers.
    #[borsh(deserialize_with = "at_most::<_, _, LEAVES>")]
    pub rest: Vec<Digest>,
    /// A certificate, less than a window above `first`.
    pub checkpoint: CheckpointCertificate,
}

/// A certified sequence. Without bodies it has no requests, and its answers are leaves alone.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct Entry {
    /// The encoded batch.
    pub batch: Bytes,
    /// Its encoded requests, in order.
    #[borsh(deserialize_with = "at_most::<_, _, BATCH_REQUESTS>")]
    pub requests: Vec<Bytes>,
    /// The settled answers.
    #[borsh(deserialize_with = "at_most::<_, _, BATCH_REQUESTS>")]
    pub answers: Vec<Answer>,
    /// The text of the batch leaf.
    pub batch_leaf: Bytes,
}

impl Entry {
    /// Whether it has exactly the bodies that its batch and its leaves name.
    pub(crate) fn is_whole(&self) -> bool {
        let ids = self.requests.iter().map(|bytes| request_id(bytes));
        Batch::decode(&self.batch).is_some_and(|batch| ids.eq(batch.requests().iter().copied()))
            && self.answers.iter().all(Answer::is_consistent)
    }

    /// The long bodies that it names.
    pub fn blobs(&self) -> Vec<Blob> {
        let requests = self.requests.iter().filter_map(KnownRequest::parse);
        let answers = self.answers.iter().filter_map(Answer::blob);
        requests.filter_map(|it| it.blob).chain(answers).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// How many of the items with these encoded lengths go into one GIVE.
    fn fitting(lengths: &[usize]) -> usize {
        let item = |length: &usize| vec![0_u8; length - size_of::<u32>()];
        Give::fitting(lengths.iter().map(item)).len()
    }

    #[test]
    fn a_give_ends_before_the_first_item_that_exceeds_its_limits() {
        let half = GIVE_BYTES / 2;
        assert_eq!(fitting(&[half, half, 4]), 2);
        assert_eq!(fitting(&[half, half + 1, 4]), 1);
        assert_eq!(fitting(&[4; NAMES + 1]), NAMES);
    }

    #[test]
    fn an_item_that_is_longer_than_a_give_goes_alone() {
        assert_eq!(fitting(&[GIVE_BYTES + 1, 4]), 1);
    }
}
