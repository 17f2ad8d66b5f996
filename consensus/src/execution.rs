//! What goes to the executor beside the core, and what comes back.

use borsh::{BorshDeserialize, BorshSerialize};
use bytes::Bytes;
use byzantine_proof::{ResponseLeaf, tree};

use crate::{Blob, Digest, Place, Request, RequestId, Sequence, UnixMillis};

/// One committed batch, to be run on the app strictly in the order of sequences.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Execution {
    /// Its place in the order.
    pub sequence: Sequence,
    /// The agreed time at which all its requests run.
    pub time: UnixMillis,
    /// The batch's digest, from which seeds are derived.
    pub batch: Digest,
    /// What makes a leaf, in order. Of a sequence that is certified already, the calls alone.
    pub items: Vec<ExecutionItem>,
    /// The outcomes, where the log has them from before a restart: only an app whose state
    /// lacks these requests needs them again, and nothing is to be reported.
    pub recorded: Option<Vec<Outcome>>,
}

impl Execution {
    /// Where the answer to one of its items stands.
    pub const fn place(&self, item: &ExecutionItem) -> Place {
        Place {
            sequence: self.sequence,
            index: item.index,
            time: self.time,
            until: item.until,
        }
    }
}

/// One request that makes a leaf.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExecutionItem {
    /// The leaf's place in the batch, from 0.
    pub index: u32,
    /// The request's name.
    pub request_id: RequestId,
    /// The request.
    pub request: Request,
    /// What exactly-once says about it.
    pub judgement: Judgement,
    /// The last agreed time at which it is remembered.
    pub until: UnixMillis,
}

/// Whether a request runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub enum Judgement {
    /// Call the app.
    Call {
        /// The global number of the request: `Byzantine-Ordinal`, from 1.
        ordinal: u64,
    },
    /// The key was used with another request: a certified 422, which is never lost.
    Reused {
        /// The sequence of the key's first use.
        sequence: Sequence,
        /// Its place there.
        index: u32,
    },
    /// The key's end has passed: a certified 408, which is never lost.
    Late,
}

/// What became of one item.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub enum Outcome {
    /// A canonical answer.
    Answer(Answer),
    /// This replica cannot know the answer: it supports nothing, yet counts as having answered.
    Lost,
}

impl Outcome {
    /// The canonical bytes.
    pub fn encode(&self) -> Bytes {
        crate::wire::encode(self)
    }

    /// Reads canonical bytes.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        borsh::from_slice(bytes).ok()
    }

    /// The answer, unless it is lost.
    pub const fn answer(&self) -> Option<&Answer> {
        match self {
            Self::Answer(answer) => Some(answer),
            Self::Lost => None,
        }
    }

    /// The hash of the leaf, if there is one.
    pub fn leaf_hash(&self) -> Option<Digest> {
        match self {
            Self::Answer(answer) => Some(answer.leaf_hash()),
            Self::Lost => None,
        }
    }
}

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
        blob_of(&self.parsed_leaf()?)
    }

    /// How long its content is, wherever that lies.
    pub fn content_length(&self) -> u64 {
        let apart = self.blob().map(|blob| blob.length);
        apart.unwrap_or(self.content.len() as u64)
    }

    /// Whether fields and content are what the leaf names.
    pub fn is_consistent(&self) -> bool {
        self.parsed_leaf().is_some_and(|leaf| {
            let content = match blob_of(&leaf) {
                Some(_) => self.content.is_empty(),
                None => named_content(&leaf) == Blob::of(&self.content),
            };
            content && leaf.fields == Digest::of(&self.fields)
        })
    }

    /// What it takes of memory.
    pub(crate) fn size(&self) -> usize {
        self.leaf.len() + self.fields.len() + self.content.len()
    }

    pub(crate) fn parsed_leaf(&self) -> Option<ResponseLeaf> {
        ResponseLeaf::parse(std::str::from_utf8(&self.leaf).ok()?).ok()
    }
}

fn blob_of(leaf: &ResponseLeaf) -> Option<Blob> {
    Some(named_content(leaf)).filter(Blob::is_apart)
}

const fn named_content(leaf: &ResponseLeaf) -> Blob {
    Blob {
        digest: leaf.content,
        length: leaf.content_length,
    }
}
