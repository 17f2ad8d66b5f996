//! The signed messages of which a correct replica sends at most one for each slot.

use borsh::{BorshDeserialize, BorshSerialize};
use byzantine_consensus::{
    Frame, Give, Members, Prepared, ResultVote, Sequence, Signed, Statement as Tagged, View, Vote,
};
use byzantine_proof::{Digest, PublicKey, ReplicaId, Signature};

/// A signed message, as it was sent. Its signature may be invalid.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub enum Statement {
    /// A PRE-PREPARE or a PREPARE. A COMMIT has no signature.
    Vote(Signed<Vote>),
    /// A RESULT.
    Result(Signed<ResultVote>),
}

/// Within one configuration, a correct replica signs one statement for each slot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Slot {
    /// The sequence.
    pub sequence: Sequence,
    /// The replica that is named as the signer.
    pub signer: ReplicaId,
    /// The view of a vote. A RESULT holds in all views.
    pub view: Option<View>,
}

impl Statement {
    /// The statements in a frame, including those that it forwards outside a batch.
    pub fn all_in(frame: &Frame) -> Vec<Self> {
        match frame {
            Frame::PrePrepare(vote, _) | Frame::Prepare(vote) => vec![Self::Vote(*vote)],
            Frame::Result(result) => vec![Self::Result(result.clone())],
            Frame::Give(Give::Prepared(proof)) => votes(proof).collect(),
            Frame::Give(Give::Results(_, all)) => all.0.iter().cloned().map(Self::Result).collect(),
            Frame::ViewChange(change) => change.body.prepared.iter().flat_map(votes).collect(),
            Frame::NewView(view) => {
                let changes = view.body.view_changes.iter();
                let proofs = changes.flat_map(|it| &it.body.prepared);
                proofs.flat_map(votes).collect()
            }
            _ => Vec::new(),
        }
    }

    /// The slot that it fills.
    pub const fn slot(&self) -> Slot {
        let (sequence, signer, view) = match self {
            Self::Vote(it) => (it.body.sequence, it.sender, Some(it.body.view)),
            Self::Result(it) => (it.body.sequence, it.sender, None),
        };
        Slot {
            sequence,
            signer,
            view,
        }
    }

    /// Whether the two say different things for one slot. Signatures are not compared, because a
    /// key can make many valid ones for the same message.
    pub fn conflicts_with(&self, other: &Self) -> bool {
        self.slot() == other.slot()
            && match (self, other) {
                (Self::Vote(one), Self::Vote(other)) => one.body != other.body,
                (Self::Result(one), Self::Result(other)) => one.body != other.body,
                _ => false,
            }
    }

    /// Checks the signature as a member of the configuration does.
    pub(crate) fn is_valid_among(&self, members: &Members) -> bool {
        match self {
            Self::Vote(it) => members.check(it).is_ok(),
            Self::Result(it) => members.check(it).is_ok(),
        }
    }

    /// Checks the signature with nothing but the key and the digest of the configuration.
    pub(crate) fn is_signed_by(&self, key: &PublicKey, configuration: Digest) -> bool {
        let (subject, signature) = match self {
            Self::Vote(it) => subject(it, configuration),
            Self::Result(it) => subject(it, configuration),
        };
        key.verify_strict(subject.as_bytes(), signature).is_ok()
    }
}

/// What `Members::sign` signs. Creating `Members` takes all earlier configurations.
fn subject<T: Tagged>(signed: &Signed<T>, configuration: Digest) -> (Digest, &Signature) {
    let bytes = crate::encoding::encode(&(configuration, signed.sender, &signed.body));
    (Digest::tagged(T::TAG, &[&bytes]), &signed.signature)
}

fn votes(proof: &Prepared) -> impl Iterator<Item = Statement> {
    proof.signatures.iter().map(|(sender, signature)| {
        Statement::Vote(Signed {
            sender: *sender,
            body: proof.vote,
            signature: *signature,
        })
    })
}
