//! One settled sequence as the ledger keeps it: the same bytes on every correct replica.
//!
//! What proofs stand on is kept down to the horizon; bodies, apart, as long as somebody may need them. Batch
//! and leaves name the bodies by digest, so that equal entries mean equal bodies.

use borsh::{BorshDeserialize, BorshSerialize};
use bytes::Bytes;
use byzantine_consensus::{Answer, Entry, Sequence, Settled, SettledAnswer, UnixMillis};
use byzantine_proof::Digest;

/// A certified sequence without its bodies.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct StoredEntry {
    /// Its place in the order.
    pub sequence: Sequence,
    /// The agreed time at which it ran.
    pub time: UnixMillis,
    /// The batch's canonical bytes.
    pub batch: Bytes,
    /// The settled answers, in leaf order, without field block and content.
    pub answers: Vec<SettledAnswer>,
    /// The text of the batch leaf.
    pub batch_leaf: Bytes,
    /// Leaves before this sequence.
    pub size_before: u64,
    /// Leaves after it.
    pub size: u64,
    /// The root over them.
    pub root: Digest,
    /// App calls so far, this sequence included.
    pub ordinal: u64,
}

/// What a leaf names by digest: field block and content.
pub(super) type Body = (Bytes, Bytes);

impl StoredEntry {
    pub(super) fn of(settled: &Settled) -> Self {
        let bare = |answer| with_body(answer, Body::default());
        Self {
            sequence: settled.sequence,
            time: settled.time,
            batch: settled.batch.clone(),
            answers: settled.answers.iter().map(bare).collect(),
            batch_leaf: settled.batch_leaf.clone(),
            size_before: settled.size_before,
            size: settled.size,
            root: settled.root,
            ordinal: settled.ordinal,
        }
    }

    /// The time of an encoded entry, which is not decoded any further.
    pub(super) fn time_in(mut bytes: &[u8]) -> Option<UnixMillis> {
        let (_, time) = <(Sequence, UnixMillis)>::deserialize(&mut bytes).ok()?;
        Some(time)
    }

    /// As a replica is given it that follows without bodies.
    pub(super) fn bare(self) -> Entry {
        Entry {
            batch: self.batch,
            requests: Vec::new(),
            answers: self.answers.into_iter().map(|it| it.answer).collect(),
            batch_leaf: self.batch_leaf,
        }
    }

    /// With its bodies; `None` unless there is one for each answer.
    pub(super) fn whole(self, requests: Vec<Bytes>, bodies: Vec<Body>) -> Option<Settled> {
        let complete = bodies.len() == self.answers.len();
        let answers = self.answers.iter().zip(bodies);
        complete.then(|| Settled {
            sequence: self.sequence,
            time: self.time,
            batch: self.batch,
            requests,
            answers: answers
                .map(|(answer, body)| with_body(answer, body))
                .collect(),
            batch_leaf: self.batch_leaf,
            size_before: self.size_before,
            size: self.size,
            root: self.root,
            ordinal: self.ordinal,
        })
    }
}

pub(super) fn with_body(settled: &SettledAnswer, (fields, content): Body) -> SettledAnswer {
    let leaf = settled.answer.leaf.clone();
    let answer = Answer {
        leaf,
        fields,
        content,
    };
    SettledAnswer { answer, ..*settled }
}
