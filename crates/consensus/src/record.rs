//! Records of the journal: what a replica must still know after a crash.

use borsh::{BorshDeserialize, BorshSerialize};
use bytes::Bytes;

use crate::{
    Attestation, Batch, BatchId, CheckpointCertificate, Entry, Outcome, Prepared, Promise, Results,
    Sequence, Signed, Suspicions, View,
};

/// One thing to remember.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub enum Record {
    /// The ledger was durable up to here, at a start or when the journal began anew. With a shorter
    /// ledger the journal is of no use.
    Base(Sequence),
    /// The replica is in the view after the one that these ended; without any, in view 0.
    View(Option<Suspicions>),
    /// An encoded batch and its encoded requests.
    Batch(Bytes, Vec<Bytes>),
    /// What a COMMIT rests on.
    Prepared(Prepared),
    /// A batch that is committed.
    Committed(BatchId),
    /// What a RESULT rests on: the app's answers.
    Ran(Sequence, Vec<Outcome>),
    /// What an ATTEST rests on: the RESULTs that agree.
    Results(Sequence, Results),
    /// The own PROMISE.
    Promised(Signed<Promise>),
    /// The own ATTEST.
    Attested(Attestation),
    /// A certified sequence, which the ledger may still lose.
    Entry(Sequence, Entry),
    /// The certificate of the entries before it.
    Certified(CheckpointCertificate),
    /// Earlier votes are lost, so the replica abstains; `None` once that is over.
    Abstaining(Option<Abstention>),
}

/// Until when a replica abstains.
#[derive(Debug, Clone, Copy, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub enum Abstention {
    /// Unknown, until q others have said where they stand.
    Unbounded,
    /// Until both are reached.
    Until {
        /// This sequence is certified.
        sequence: Sequence,
        /// The replica has entered this view, or a later one.
        view: View,
    },
}

impl Record {
    /// The sequence whose certificate makes this record needless.
    pub(crate) fn sequence(&self) -> Option<Sequence> {
        Some(match self {
            Self::View(_) | Self::Abstaining(_) => return None,
            Self::Base(at) | Self::Ran(at, _) | Self::Results(at, _) | Self::Entry(at, _) => *at,
            Self::Batch(batch, _) => Batch::decode(batch)?.sequence,
            Self::Prepared(proof) => proof.vote.sequence,
            Self::Committed(id) => id.sequence,
            Self::Promised(own) => own.body.sequence,
            Self::Attested(own) => own.sequence,
            Self::Certified(checkpoint) => checkpoint.sequence(),
        })
    }

    /// The canonical bytes.
    pub fn encode(&self) -> Bytes {
        crate::wire::encode(self)
    }

    /// Reads canonical bytes; `None` when this version does not know them.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        borsh::from_slice(bytes).ok()
    }
}
