//! What goes to the executor beside the core, and what comes back.

use borsh::{BorshDeserialize, BorshSerialize};
use bytes::Bytes;
use byzantine_proof::{ResponseLeaf, tree};

use crate::{Blob, CallTimes, Digest, Request, RequestId, Sequence, UnixMillis};

/// One committed batch, to be run on the app strictly in the order of sequences.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Execution {
    /// Its place in the order.
    pub sequence: Sequence,
    /// The batch's digest, from which seeds are derived.
    pub batch: Digest,
    /// The time that each call sees.
    pub times: CallTimes,
    /// What makes a leaf, in order. Of a sequence that is certified already, the calls alone.
    pub items: Vec<ExecutionItem>,
    /// The outcomes, where the log has them from before a restart: only an app whose state
    /// lacks these requests needs them again, and nothing is to be reported.
    pub recorded: Option<Vec<Outcome>>,
    /// Whether the replica abstained when it started the batch (rule 30). It may then have voted on
    /// the batch before, with responses that it has forgotten.
    pub abstains: bool,
}

/// One request that makes a leaf.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExecutionItem {
    /// Where its answer stands.
    pub place: Place,
    /// The request's identity.
    pub request_id: RequestId,
    /// The request.
    pub request: Request,
    /// What exactly-once says about it.
    pub judgement: Judgement,
}

/// Where an answer stands in the order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Place {
    /// The batch.
    pub sequence: Sequence,
    /// The leaf's place in the batch.
    pub index: u32,
    /// The agreed time of the batch.
    pub time: UnixMillis,
    /// When the request's key may be forgotten.
    pub until: UnixMillis,
}

/// Whether a request runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub enum Judgement {
    /// The app is called. Calls are numbered from 1: `Byzantine-Ordinal`.
    Call(u64),
    /// The key was used at this sequence and index: a certified 422, which is never lost.
    Reused(Sequence, u32),
    /// The key's end has passed: a certified 408, which is never lost.
    Late,
}

/// What became of one item. `None` is *lost*: this replica cannot know the answer, so it supports
/// none, yet counts as having answered.
pub type Outcome = Option<Answer>;

/// A response in canonical form: the leaf, and what the leaf names by digest.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct Answer {
    /// The text of the response leaf.
    pub leaf: Bytes,
    /// The text of the field block.
    pub fields: Bytes,
    /// The content; none where the leaf says that it is long, as it lies apart then.
    pub content: Bytes,
}

impl Answer {
    /// The hash of the leaf in the tree.
    pub fn leaf_hash(&self) -> Digest {
        tree::leaf_hash(&self.leaf)
    }

    /// The name of its content, where that is long.
    pub fn blob(&self) -> Option<Blob> {
        Some(named_content(&parse_leaf(&self.leaf)?)).filter(Blob::is_apart)
    }

    /// Whether fields and content are what the leaf names.
    pub fn is_consistent(&self) -> bool {
        parse_leaf(&self.leaf).is_some_and(|leaf| {
            let content = match named_content(&leaf) {
                named if named.is_apart() => self.content.is_empty(),
                named => named == Blob::of(&self.content),
            };
            content && leaf.fields == Digest::of(&self.fields)
        })
    }
}

pub(crate) fn parse_leaf(bytes: &[u8]) -> Option<ResponseLeaf> {
    ResponseLeaf::parse(std::str::from_utf8(bytes).ok()?).ok()
}

const fn named_content(leaf: &ResponseLeaf) -> Blob {
    let (digest, length) = (leaf.content, leaf.content_length);
    Blob { digest, length }
}
