//! A committed batch once its requests are judged, and what this replica's app made of it.

use std::sync::Arc;

use bytes::Bytes;

use crate::wire::WholeBatch;
use crate::{
    Answer, Digest, Execution, ExecutionItem, Judgement, KnownRequest, Outcome, Request, Sequence,
    SettledAnswer, UnixMillis,
};

/// The same on all correct replicas.
#[derive(Debug)]
pub(crate) struct Run {
    pub(crate) whole: Arc<WholeBatch>,
    pub(crate) time: UnixMillis,
    /// The requests that make a leaf.
    pub(crate) items: Vec<Judged>,
    /// App calls so far, these included.
    pub(crate) calls: u64,
    pub(crate) batch_leaf: Bytes,
}

#[derive(Debug)]
pub(crate) struct Judged {
    pub(crate) request: KnownRequest,
    pub(crate) judgement: Judgement,
    pub(crate) until: UnixMillis,
}

/// The outcomes of a run, with the hashes of their leaves.
#[derive(Debug, Default)]
pub(crate) struct Ran {
    pub(crate) outcomes: Vec<Outcome>,
    pub(crate) leaves: Vec<Option<Digest>>,
    /// What the outcomes take of memory.
    pub(crate) bytes: usize,
}

impl Run {
    pub(crate) fn sequence(&self) -> Sequence {
        self.whole.known.id.sequence
    }

    pub(crate) fn execution(&self, recorded: Option<Vec<Outcome>>) -> Execution {
        let items = (0..).zip(&self.items).map(|(index, item)| ExecutionItem {
            index,
            request_id: item.request.id,
            request: item.decoded(),
            judgement: item.judgement,
            until: item.until,
        });
        Execution {
            sequence: self.sequence(),
            time: self.time,
            batch: self.whole.known.id.digest,
            items: items.collect(),
            recorded,
        }
    }
}

impl Judged {
    pub(crate) fn decoded(&self) -> Request {
        Request::decode(&self.request.bytes).expect("a known request was decoded before")
    }

    pub(crate) const fn call(&self) -> Option<u64> {
        match self.judgement {
            Judgement::Call { ordinal } => Some(ordinal),
            _ => None,
        }
    }

    pub(crate) const fn settled(&self, answer: Answer) -> SettledAnswer {
        SettledAnswer {
            request_id: self.request.id,
            key_hash: self.request.key_hash,
            call: self.call(),
            until: self.until,
            answer,
        }
    }
}

impl Ran {
    pub(crate) fn new(outcomes: Vec<Outcome>) -> Arc<Self> {
        Arc::new(Self {
            leaves: outcomes.iter().map(Outcome::leaf_hash).collect(),
            bytes: outcomes
                .iter()
                .filter_map(Outcome::answer)
                .map(Answer::size)
                .sum(),
            outcomes,
        })
    }

    pub(crate) fn answer(&self, index: usize) -> Option<&Answer> {
        self.outcomes.get(index)?.answer()
    }
}
