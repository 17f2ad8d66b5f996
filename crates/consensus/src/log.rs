//! The certified log, as the ledger is given it. All that replicas must have alike follows from it.

use std::collections::BTreeMap;
use std::ops::Range;

use borsh::{BorshDeserialize, BorshSerialize};
use bytes::Bytes;
use byzantine_proof::tree::{Frontier, leaf_hash};
use byzantine_proof::{BatchLeaf, LeafKind};

use crate::{
    Answer, BatchId, CallTimes, CheckpointCertificate, Digest, Entry, Execution, ExecutionItem,
    Judgement, Members, Place, Request, RequestId, Sequence, UnixMillis, parse_leaf,
};

/// The end of a certified log.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LedgerState {
    /// The last sequence; 0 in an empty log.
    pub sequence: Sequence,
    /// Its agreed time.
    pub time: UnixMillis,
    /// App calls so far.
    pub ordinal: u64,
    /// The tree.
    pub frontier: Frontier,
    /// The certificate of exactly this tree; `None` in an empty log.
    pub checkpoint: Option<CheckpointCertificate>,
}

impl LedgerState {
    /// Rule 64: the end of the log that a peer's certificate shows; `None` unless that is valid.
    pub fn proved(checkpoint: CheckpointCertificate, members: &Members) -> Option<Self> {
        checkpoint.check(members).ok()?;
        Self::stored(checkpoint)
    }

    /// The end of the log according to a certificate whose cosignatures were checked before it was
    /// stored.
    pub fn stored(checkpoint: CheckpointCertificate) -> Option<Self> {
        let (leaf, frontier) = checkpoint.tree()?;
        Some(Self {
            sequence: Sequence(leaf.sequence),
            time: UnixMillis(leaf.time_ms),
            ordinal: leaf.calls,
            frontier,
            checkpoint: Some(checkpoint),
        })
    }
}

/// Sequences that continue a log, and the certificate at their end.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Certified {
    /// The sequences, in order: one at least, a window at most.
    pub sequences: Vec<Settled>,
    /// The tree after them.
    pub frontier: Frontier,
    /// Its certificate.
    pub checkpoint: CheckpointCertificate,
}

impl Certified {
    /// Where the log ends with these sequences.
    pub fn end(&self) -> LedgerState {
        let last = self.sequences.last().expect("one sequence at least");
        LedgerState {
            sequence: last.sequence,
            time: last.time,
            ordinal: last.ordinal,
            frontier: self.frontier.clone(),
            checkpoint: Some(self.checkpoint.clone()),
        }
    }
}

/// One sequence of the log, the same on all correct replicas.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Settled {
    /// Its place in the order.
    pub sequence: Sequence,
    /// The agreed time at which it ran.
    pub time: UnixMillis,
    /// The encoded batch.
    pub batch: Bytes,
    /// Its encoded requests, in order, also those that made no leaf.
    pub requests: Vec<Bytes>,
    /// The answers, in the order of their leaves.
    pub answers: Vec<SettledAnswer>,
    /// The text of the batch leaf, which ends the sequence.
    pub batch_leaf: Bytes,
    /// Leaves in the tree before this sequence.
    pub size_before: u64,
    /// Leaves in the tree after it.
    pub size: u64,
    /// The root over them.
    pub root: Digest,
    /// App calls so far, this sequence included.
    pub ordinal: u64,
}

/// An answer, and what its leaf says of the request.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct SettledAnswer {
    /// The request's identity.
    pub request_id: RequestId,
    /// The hash of its key.
    pub key_hash: Digest,
    /// The number of the app call; `None` for a 408 or 422.
    pub call: Option<u64>,
    /// The last agreed time at which it is remembered.
    pub until: UnixMillis,
    /// The answer.
    pub answer: Answer,
}

impl Settled {
    /// Rule 12: reads a sequence from its leaves, and appends them to `tree`. It counts on from
    /// `calls`. The result is true only if a certificate covers that tree.
    pub(crate) fn read(entry: Entry, calls: &mut u64, tree: &mut Frontier) -> Option<Self> {
        let leaf = BatchLeaf::parse(std::str::from_utf8(&entry.batch_leaf).ok()?).ok()?;
        let size_before = tree.size();
        let read = |answer| SettledAnswer::read(answer, calls, tree);
        let answers = entry.answers.into_iter().map(read).collect::<Option<_>>()?;
        tree.append(leaf_hash(&entry.batch_leaf));
        *calls = leaf.calls;
        (leaf.batch == BatchId::digest_of(&entry.batch)).then(|| Self {
            sequence: Sequence(leaf.sequence),
            time: UnixMillis(leaf.time_ms),
            batch: entry.batch,
            requests: entry.requests,
            answers,
            batch_leaf: entry.batch_leaf,
            size_before,
            size: tree.size(),
            root: tree.root(),
            ordinal: leaf.calls,
        })
    }

    /// The form in which it is journaled, and given to a replica that missed it.
    pub fn entry(&self) -> Entry {
        Entry {
            batch: self.batch.clone(),
            requests: self.requests.clone(),
            answers: self.answers.iter().map(|it| it.answer.clone()).collect(),
            batch_leaf: self.batch_leaf.clone(),
        }
    }

    /// The times of its calls; see [`CallTimes::new`].
    pub fn times(&self, behavior: u32, previous: UnixMillis) -> CallTimes {
        let calls = SettledAnswer::calls_in(&self.answers, self.ordinal);
        CallTimes::new(behavior, previous, self.time, &calls)
    }

    /// Its app calls at these times, with the settled answers as recorded; `None` where a body is missing.
    pub fn calls(&self, times: CallTimes) -> Option<Execution> {
        let called = self.answers.iter().filter(|it| it.call.is_some());
        Some(Execution {
            sequence: self.sequence,
            batch: BatchId::digest_of(&self.batch),
            times,
            items: self.call_items()?,
            recorded: Some(called.map(|it| Some(it.answer.clone())).collect()),
            abstains: false,
        })
    }

    /// The requests of its app calls; `None` where a body is missing.
    pub fn call_items(&self) -> Option<Vec<ExecutionItem>> {
        // Of the requests with one identity the first has run, so that one is inserted last.
        let requests = self
            .requests
            .iter()
            .rev()
            .filter_map(|it| Request::decode(it));
        let mut bodies: BTreeMap<_, _> = requests.map(|it| (it.identity(), it)).collect();
        let mut items = vec![];
        for (index, settled) in (0..).zip(&self.answers).filter(|(_, it)| it.call.is_some()) {
            items.push(ExecutionItem {
                place: Place {
                    sequence: self.sequence,
                    index,
                    time: self.time,
                    until: settled.until,
                },
                request_id: settled.request_id,
                request: bodies.remove(&settled.request_id)?,
                judgement: Judgement::Call(settled.call?),
            });
        }
        Some(items)
    }
}

impl SettledAnswer {
    /// The calls among the answers of a sequence, after which there have been `ordinal` in all.
    pub fn calls_in(answers: &[Self], ordinal: u64) -> Range<u64> {
        let count = answers.iter().filter(|it| it.call.is_some()).count();
        let end = ordinal.saturating_add(1);
        end.saturating_sub(count as u64)..end
    }

    /// A certified 502 always stands for a call: correct replicas write a 408 or 422 alike.
    fn read(answer: Answer, calls: &mut u64, tree: &mut Frontier) -> Option<Self> {
        tree.append(answer.leaf_hash());
        let leaf = parse_leaf(&answer.leaf)?;
        let called = matches!(leaf.kind, LeafKind::App | LeafKind::Verdict);
        *calls = calls.checked_add(u64::from(called))?;
        Some(Self {
            request_id: RequestId(leaf.id),
            key_hash: leaf.key,
            call: called.then_some(*calls),
            until: UnixMillis(leaf.until_ms),
            answer,
        })
    }
}
