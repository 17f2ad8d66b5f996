//! One sequence on its way from the app to the log.

use std::collections::BTreeMap;
use std::sync::Arc;

use byzantine_proof::tree::{Frontier, leaf_hash};

use super::cosigners::Cosigners;
use super::tally::Tally;
use crate::context::Context;
use crate::outbox::Outbox;
use crate::run::{Ran, Run};
use crate::wire::Decision;
use crate::{
    Answer, Attestation, Blob, CheckpointCertificate, Digest, Frame, Give, Notice, Outcome, Place,
    Record, ReplicaId, Resolution, Sequence, Settled,
};

#[derive(Debug, Default)]
pub(super) struct Slot {
    pub(super) run: Option<Run>,
    /// From the journal it may be here before `run` is.
    pub(super) ran: Option<Arc<Ran>>,
    pub(super) tally: Tally,
    pub(super) cosigners: Cosigners,
    /// The leaves that the first RESOLVE decided.
    resolved: Option<Vec<Digest>>,
    /// Settled answers that the own app did not give, by leaf.
    others: BTreeMap<Digest, Answer>,
    /// There while this sequence and all before it are settled.
    tree: Option<Tree>,
}

#[derive(Debug)]
struct Tree {
    leaves: Vec<Digest>,
    frontier: Frontier,
    root: Digest,
    /// The inclusion path of the batch leaf.
    path: Vec<Digest>,
}

impl Slot {
    /// How many answers it has, once it has started.
    pub(super) fn answers(&self) -> Option<usize> {
        self.run.as_ref().map(|run| run.items.len())
    }

    /// Sends RESULT, counts those of others, and sends PROMISE if they do not agree.
    pub(super) fn vote(&mut self, cx: &Context, attested: Sequence, out: &mut Outbox) {
        let (Some(run), Some(ran)) = (&self.run, &self.ran) else {
            return;
        };
        if run.items.is_empty() {
            return;
        }
        let sequence = run.sequence();
        self.tally.send_result(cx, sequence, ran, out);
        self.tally.count(cx, sequence, run.items.len(), out);
        if self.resolved.is_none() && sequence > attested {
            self.tally.promise_if_stuck(cx, sequence, ran, out);
        }
    }

    /// Rule 14: the leaves that a RESOLVE decided; else those on which RESULTs agree, unless this
    /// replica promised. `None` until the own app has run the sequence.
    pub(super) fn decided(&self, cx: &Context) -> Option<&[Digest]> {
        self.ran.as_ref()?;
        if self.answers()? == 0 {
            return Some(&[]);
        }
        let agreed = self
            .tally
            .agreed()
            .filter(|_| self.tally.promise_of(cx.own()).is_none());
        self.resolved.as_deref().or(agreed)
    }

    /// Appends its leaves to the tree before it.
    pub(super) fn settle(&mut self, leaves: Vec<Digest>, mut frontier: Frontier) {
        let Some(run) = &self.run else { return };
        for leaf in &leaves {
            frontier.append(*leaf);
        }
        // The last leaf has left siblings only: the frontier before it.
        let path = frontier.hashes().iter().rev().copied().collect();
        frontier.append(leaf_hash(&run.batch_leaf));
        let root = frontier.root();
        self.tree = Some(Tree {
            leaves,
            frontier,
            root,
            path,
        });
    }

    pub(super) fn unsettle(&mut self) {
        self.tree = None;
    }

    pub(super) fn frontier(&self) -> Option<&Frontier> {
        self.tree.as_ref().map(|tree| &tree.frontier)
    }

    /// Cosigns the tree at its end, with the agreed time.
    pub(super) fn attest(&mut self, cx: &Context, out: &mut Outbox) {
        let (Some(run), Some(tree)) = (&self.run, &self.tree) else {
            return;
        };
        let (sequence, size, root) = (run.sequence(), tree.frontier.size(), tree.root);
        let cosignature = cx.members.cosign(size, &root, run.time.0 / 1000);
        let own = Attestation {
            sequence,
            size,
            root,
            cosignature,
        };
        out.bind(Record::Attested(own), Frame::Attest(own));
        self.cosigners.add(cx, cx.own(), own, out);
    }

    /// Rule 19: takes what a RESOLVE decides, unless one before did. Tells whether that takes back
    /// leaves that are in the tree.
    pub(super) fn resolve(
        &mut self,
        cx: &Context,
        resolution: &Resolution,
        out: &mut Outbox,
    ) -> bool {
        let Some(run) = self.run.as_ref().filter(|_| self.resolved.is_none()) else {
            return false;
        };
        let Ok(decisions) = resolution.decide(run.items.len(), &cx.members) else {
            return false;
        };
        let (sequence, time, mut verdicts) = (run.sequence(), run.time, 0);
        let leaves = (0..)
            .zip(&run.items)
            .zip(decisions)
            .map(|((index, item), decision)| match decision {
                Decision::Leaf(leaf) => leaf,
                Decision::Differed(how) => {
                    let place = Place {
                        sequence,
                        index,
                        time,
                        until: item.until,
                    };
                    let answer = cx.config.verdicts.verdict(place, &item.decoded(), &how);
                    verdicts += 1;
                    *self
                        .others
                        .entry(answer.leaf_hash())
                        .insert_entry(answer)
                        .key()
                }
            });
        let leaves = self.resolved.insert(leaves.collect());
        out.tell(Notice::Resolved { sequence, verdicts });
        self.tree
            .as_ref()
            .is_some_and(|tree| tree.leaves != *leaves)
    }

    fn answer(&self, index: usize, leaf: &Digest) -> Option<&Answer> {
        let own = self
            .ran
            .as_ref()
            .filter(|it| it.leaves.get(index) == Some(&Some(*leaf)));
        own.map_or_else(|| self.others.get(leaf), |own| own.answer(index))
    }

    /// The settled leaves whose answers are not here, with their places.
    pub(super) fn missing(&self) -> impl Iterator<Item = (u8, Digest)> {
        let leaves = self
            .tree
            .iter()
            .flat_map(|tree| tree.leaves.iter().copied());
        (0..=u8::MAX)
            .zip(leaves)
            .filter(|(index, leaf)| self.answer(usize::from(*index), leaf).is_none())
    }

    pub(super) fn take_answer(&mut self, answer: &Answer, mut has: impl FnMut(&Blob) -> bool) {
        let hash = answer.leaf_hash();
        if self.missing().any(|(_, leaf)| leaf == hash) && answer.blob().is_none_or(|it| has(&it)) {
            self.others.insert(hash, answer.clone());
        }
    }

    /// The certificate of the tree at its end.
    pub(super) fn checkpoint(
        &mut self,
        cx: &Context,
        out: &mut Outbox,
    ) -> Option<CheckpointCertificate> {
        let (run, tree) = (self.run.as_ref()?, self.tree.as_ref()?);
        let certificate =
            self.cosigners
                .certify(cx, run.sequence(), (tree.frontier.size(), tree.root), out)?;
        Some(CheckpointCertificate {
            certificate: certificate.clone(),
            batch_leaf: String::from_utf8_lossy(&run.batch_leaf).into_owned(),
            path: tree.path.clone(),
        })
    }

    /// What the ledger is given, once all settled answers are here.
    pub(super) fn settled(&self) -> Option<Settled> {
        let (run, tree) = (self.run.as_ref()?, self.tree.as_ref()?);
        let leaves = run.items.iter().zip(&tree.leaves).enumerate();
        let answers =
            leaves.map(|(at, (item, leaf))| Some(item.settled(self.answer(at, leaf)?.clone())));
        Some(Settled {
            answers: answers.collect::<Option<_>>()?,
            sequence: run.sequence(),
            time: run.time,
            batch: run.whole.known.bytes.clone(),
            requests: run.whole.bodies(),
            batch_leaf: run.batch_leaf.clone(),
            size_before: tree.frontier.size() - tree.leaves.len() as u64 - 1,
            size: tree.frontier.size(),
            root: tree.root,
            ordinal: run.calls,
        })
    }

    /// A member that cosigned the sequence needs no RESULTs any more.
    pub(super) fn show(
        &self,
        cx: &Context,
        sequence: Sequence,
        to: ReplicaId,
    ) -> [Option<Frame>; 3] {
        let results = || match self.tally.agreeing() {
            Some(results) => Some(Frame::Give(Give::Results(sequence, results))),
            None => self.tally.own_result().cloned().map(Frame::Result),
        };
        [
            self.cosigners.of(to).is_none().then(results).flatten(),
            self.tally.promise_of(cx.own()).cloned().map(Frame::Promise),
            self.cosigners.of(cx.own()).map(Frame::Attest),
        ]
    }

    pub(super) fn records(&self, cx: &Context, sequence: Sequence) -> [Option<Record>; 4] {
        [
            self.ran
                .as_ref()
                .map(|it| Record::Ran(sequence, it.outcomes.clone())),
            self.tally
                .agreeing()
                .map(|it| Record::Results(sequence, it)),
            self.tally
                .promise_of(cx.own())
                .cloned()
                .map(Record::Promised),
            self.cosigners.of(cx.own()).map(Record::Attested),
        ]
    }

    pub(super) fn blobs(&self) -> impl Iterator<Item = Blob> {
        let own = self
            .ran
            .iter()
            .flat_map(|it| &it.outcomes)
            .filter_map(Outcome::answer);
        own.chain(self.others.values()).filter_map(Answer::blob)
    }
}
