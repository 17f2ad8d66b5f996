//! The certified log, as the ledger is given it. All that replicas must have alike follows from it.

use std::collections::BTreeMap;

use borsh::{BorshDeserialize, BorshSerialize};
use bytes::Bytes;
use byzantine_proof::tree::{Frontier, leaf_hash};
use byzantine_proof::{BatchLeaf, LeafKind};

use crate::{
    Answer, BatchId, CheckpointCertificate, Digest, Entry, Execution, ExecutionItem, Judgement,
    Outcome, Record, Request, RequestId, Sequence, UnixMillis, request_id,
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
    /// Takes out of a journal's records what is certified above the ledger's end.
    pub(crate) fn from_journal(ledger: &LedgerState, records: &mut Vec<Record>) -> Vec<Self> {
        let (mut end, mut entries, mut all) = (ledger.clone(), BTreeMap::new(), Vec::new());
        for record in records.extract_if(.., |it| {
            matches!(it, Record::Entry(..) | Record::Certified(_))
        }) {
            match record {
                Record::Entry(at, entry) if at > end.sequence => drop(entries.insert(at, entry)),
                Record::Certified(checkpoint) if checkpoint.sequence() > end.sequence => {
                    let next = Self::read(&end, &mut entries, checkpoint);
                    let next = next.expect("a journal goes on where its ledger ends");
                    end = next.end();
                    all.push(next);
                }
                _ => {}
            }
        }
        all
    }

    fn read(
        end: &LedgerState,
        entries: &mut BTreeMap<Sequence, Entry>,
        checkpoint: CheckpointCertificate,
    ) -> Option<Self> {
        let (mut frontier, mut sequences) = (end.frontier.clone(), Vec::<Settled>::new());
        for at in end.sequence.next().0..=checkpoint.sequence().0 {
            let calls = sequences.last().map_or(end.ordinal, |it| it.ordinal);
            sequences.push(Settled::read(
                entries.remove(&Sequence(at))?,
                calls,
                &mut frontier,
            )?);
        }
        Some(Self {
            sequences,
            frontier,
            checkpoint,
        })
    }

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
    /// The request.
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
    /// Rule 12: reads a sequence from its leaves, and appends them to `tree`. `calls` were made
    /// before it. The result is true only if a certificate covers that tree.
    pub(crate) fn read(entry: Entry, mut calls: u64, tree: &mut Frontier) -> Option<Self> {
        let leaf = BatchLeaf::parse(std::str::from_utf8(&entry.batch_leaf).ok()?).ok()?;
        let size_before = tree.size();
        let mut answers = Vec::with_capacity(entry.answers.len());
        for answer in entry.answers {
            tree.append(answer.leaf_hash());
            answers.push(SettledAnswer::read(answer, &mut calls)?);
        }
        tree.append(leaf_hash(&entry.batch_leaf));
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

    /// Its app calls, with the settled answers as recorded; `None` where a body is missing.
    pub fn calls(&self) -> Option<Execution> {
        let bodies: BTreeMap<_, _> = self
            .requests
            .iter()
            .map(|it| (request_id(it), it))
            .collect();
        let (mut items, mut recorded) = (Vec::new(), Vec::new());
        for (index, settled) in (0..).zip(&self.answers) {
            let Some(ordinal) = settled.call else {
                continue;
            };
            recorded.push(Outcome::Answer(settled.answer.clone()));
            items.push(ExecutionItem {
                index,
                request_id: settled.request_id,
                request: Request::decode(bodies.get(&settled.request_id)?)?,
                judgement: Judgement::Call { ordinal },
                until: settled.until,
            });
        }
        Some(Execution {
            sequence: self.sequence,
            time: self.time,
            batch: BatchId::digest_of(&self.batch),
            items,
            recorded: Some(recorded),
        })
    }
}

impl SettledAnswer {
    /// A certified 502 always stands for a call: correct replicas write a 408 or 422 alike.
    fn read(answer: Answer, calls: &mut u64) -> Option<Self> {
        let leaf = answer.parsed_leaf()?;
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
