//! What the messages of the protocol say.

use borsh::{BorshDeserialize, BorshSerialize};
use bytes::Bytes;
use byzantine_proof::{Cosignature, MAX_MEMBERS, tree};

use crate::limits::{BATCH_REQUESTS, PROMISE_BYTES, PROMISED_FIELDS, SEQUENCES};
use crate::{
    Answer, BatchId, CheckpointCertificate, Digest, Members, Prepared, ReplicaId, Sequence, Signed,
    Statement, Suspicions, TreeHead, View, at_most, parse_leaf,
};

/// What the three phases of ordering name. Signed by the view's primary it is a PRE-PREPARE, and
/// by a backup a PREPARE; so no member can count twice.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, BorshSerialize, BorshDeserialize)]
pub struct Vote {
    /// In which view.
    pub view: View,
    /// At which sequence.
    pub sequence: Sequence,
    /// Which batch.
    pub digest: Digest,
}

impl Vote {
    /// The batch that it is for.
    pub const fn batch(&self) -> BatchId {
        let (sequence, digest) = (self.sequence, self.digest);
        BatchId { sequence, digest }
    }
}

/// RESULT: one of a replica for a sequence, ever.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct ResultVote {
    /// The sequence that ran.
    pub sequence: Sequence,
    /// The leaf hash of each answer; `None` where it is lost.
    #[borsh(deserialize_with = "at_most::<_, _, BATCH_REQUESTS>")]
    pub leaves: Vec<Option<Digest>>,
}

/// PROMISE: the sender cosigned nothing that holds the sequence, and will settle it by a
/// certificate or a RESOLVE only.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct Promise {
    /// The sequence that ran.
    pub sequence: Sequence,
    /// As in the sender's RESULT, except where it [marks](crate::Finding::Marked) a leaf.
    #[borsh(deserialize_with = "at_most::<_, _, BATCH_REQUESTS>")]
    pub leaves: Vec<Option<Digest>>,
    /// The answers that RESULTs left open, in order, as far as [`PROMISE_BYTES`] go; and then its
    /// [findings](Self::with_findings).
    #[borsh(deserialize_with = "at_most::<_, _, BATCH_REQUESTS>")]
    pub answers: Vec<PromisedAnswer>,
}

/// An answer in a PROMISE, so that a certified 502 can say what differed.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct PromisedAnswer {
    /// The leaf's place in the batch.
    pub index: u8,
    /// The leaf's text.
    pub leaf: Bytes,
    /// The field block's text; empty if it is long.
    pub fields: Bytes,
}

impl Promise {
    /// Whether its answers are short, in order, and those that its leaves name. Findings are not.
    pub fn is_sound(&self) -> bool {
        self.may_show(&self.answers)
    }

    /// Whether it is sound in the behavior version of these members.
    pub(crate) fn is_sound_among(&self, members: &Members) -> bool {
        if members.has_marks() {
            self.is_sound_with_findings()
        } else {
            self.is_sound()
        }
    }

    pub(super) fn may_show(&self, answers: &[PromisedAnswer]) -> bool {
        let named = |it: &PromisedAnswer| it.is_behind(self.leaf(it.index.into()));
        answers.iter().map(super::length).sum::<usize>() <= PROMISE_BYTES
            && answers.is_sorted_by(|a, b| a.index < b.index)
            && answers.iter().all(named)
    }

    /// A list that is too short says *lost*.
    pub(crate) fn leaf(&self, index: usize) -> Option<Digest> {
        *self.leaves.get(index)?
    }
}

impl PromisedAnswer {
    pub(crate) fn new(index: u8, answer: &Answer) -> Self {
        Self {
            index,
            leaf: answer.leaf.clone(),
            fields: super::if_short(&answer.fields, PROMISED_FIELDS),
        }
    }

    fn is_behind(&self, hash: Option<Digest>) -> bool {
        let fields = parse_leaf(&self.leaf).map(|leaf| leaf.fields);
        hash == Some(tree::leaf_hash(&self.leaf))
            && (self.fields.is_empty() || fields == Some(Digest::of(&self.fields)))
    }
}

/// ATTEST: one of a replica for a size, ever.
#[derive(Debug, Clone, Copy, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct Attestation {
    /// The last sequence covered.
    pub sequence: Sequence,
    /// The log up to its end.
    pub tree: TreeHead,
    /// The C2SP cosignature over that.
    pub cosignature: Cosignature,
}

/// SUSPECT: a view should end. The sender goes on voting in it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct Suspicion {
    /// The view.
    pub view: View,
}

/// VIEW-CHANGE: it carries its own justification, so a valid one moves its receiver too.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct ViewChange {
    /// What ended the view before.
    pub suspicions: Suspicions,
    /// The sender's newest certificate.
    pub checkpoint: Option<CheckpointCertificate>,
    /// For each sequence of the window above it the proof of the highest view, ascending.
    #[borsh(deserialize_with = "at_most::<_, _, SEQUENCES>")]
    pub prepared: Vec<Prepared>,
}

impl ViewChange {
    /// The view that the sender left for.
    pub const fn view(&self) -> View {
        self.suspicions.view.next()
    }

    /// The sequence of its certificate.
    pub fn certified(&self) -> Sequence {
        let checkpoint = self.checkpoint.as_ref();
        checkpoint.map_or(Sequence(0), CheckpointCertificate::sequence)
    }
}

/// NEW-VIEW: the VIEW-CHANGEs from which every replica computes what the view demands.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct NewView {
    /// The view that opens.
    pub view: View,
    /// Of exactly q members.
    #[borsh(deserialize_with = "at_most::<_, _, MAX_MEMBERS>")]
    pub view_changes: Vec<Signed<ViewChange>>,
}

/// STATUS: where the sender stands, so that others can give it what it lacks.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct Status {
    /// The view that it is in, or left for.
    pub view: View,
    /// Whether it waits for that view's NEW-VIEW.
    pub changing: bool,
    /// Whether it sits out that view.
    pub sits_out: bool,
    /// Whether it suspects that view's primary.
    pub suspects: bool,
    /// All up to here is certified, or committed in that view.
    pub closed: Sequence,
    /// All up to here is committed.
    pub committed: Sequence,
    /// All up to here has run on its app.
    pub executed: Sequence,
    /// All up to here is in its ledger.
    pub certified: Sequence,
    /// It abstains, and waits for a certificate of this sequence; 0 while it does not know which.
    pub awaits: Option<Sequence>,
}

/// The newest STATUS of each other member.
pub type Statuses = std::collections::BTreeMap<ReplicaId, Status>;

macro_rules! statements {
    ($($kind:ty: $tag:literal,)*) => {$(
        impl Statement for $kind {
            const TAG: &'static str = $tag;
        }
    )*};
}

statements! {
    Vote: "byzantine-vote/v1",
    ResultVote: "byzantine-result/v1",
    Promise: "byzantine-promise/v1",
    Suspicion: "byzantine-suspect/v1",
    ViewChange: "byzantine-view-change/v1",
    NewView: "byzantine-new-view/v1",
}
