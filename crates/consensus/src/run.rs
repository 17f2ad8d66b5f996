//! A committed batch once its requests are judged, and what this replica's app made of it.

use std::sync::Arc;

use byzantine_proof::BatchLeaf;

use crate::{Answer, Digest, Outcome, Place, Record, RequestId, Sequence, WholeBatch};

/// A committed batch and its judged requests, which are equal on all correct replicas.
#[derive(Debug)]
pub(crate) struct Run {
    pub(crate) whole: Arc<WholeBatch>,
    /// The requests that make a leaf.
    pub(crate) items: Vec<(Place, RequestId)>,
    /// The indices of those that get a 408 or a 422.
    pub(crate) refused: Vec<u32>,
    pub(crate) leaf: BatchLeaf,
    /// Whether the log awaits an outcall after it.
    pub(crate) is_unfinished: bool,
}

/// The outcomes of a run, with the hashes of their leaves.
#[derive(Debug, Default)]
pub(crate) struct Ran {
    pub(crate) outcomes: Vec<Outcome>,
    pub(crate) leaves: Vec<Option<Digest>>,
    /// What the outcomes take of memory.
    pub(crate) bytes: usize,
}

impl Ran {
    pub(crate) fn new(outcomes: Vec<Outcome>) -> Self {
        let size = |it: &Answer| it.leaf.len() + it.fields.len() + it.content.len();
        let hash = |it: &Outcome| it.as_ref().map(Answer::leaf_hash);
        Self {
            leaves: outcomes.iter().map(hash).collect(),
            bytes: outcomes.iter().flatten().map(size).sum(),
            outcomes,
        }
    }

    pub(crate) fn record(&self, sequence: Sequence) -> Record {
        Record::Ran(sequence, self.outcomes.clone())
    }
}
