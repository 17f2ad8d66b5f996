//! One sequence on its way from the app to the log.

use std::collections::BTreeMap;

use byzantine_proof::tree::Frontier;

use super::tally::Tally;
use super::wait::{Outside, Unreliable};
use crate::{
    Answer, Attestation, Blob, Certificate, CheckpointCertificate, Context, Digest, Entry, Frame,
    Notice, Ran, Record, ReplicaId, Resolution, Run, Sequence, TreeHead, Votes,
};

#[derive(Debug, Default)]
pub(super) struct Slot {
    pub(super) run: Option<Run>,
    /// From the journal it may be here before `run` is.
    pub(super) ran: Option<Ran>,
    pub(super) tally: Tally,
    attests: Votes<Attestation>,
    /// Checked, though perhaps of another tree than the one that is settled here.
    pub(super) certificate: Option<Certificate>,
    /// The leaves that the first RESOLVE decided.
    resolved: Option<Vec<Digest>>,
    /// Settled answers that the own app did not give, by leaf.
    pub(super) others: BTreeMap<Digest, Answer>,
    /// There while this sequence and all before it are settled.
    pub(super) tree: Option<Tree>,
}

#[derive(Debug)]
pub(super) struct Tree {
    leaves: Vec<Digest>,
    pub(super) frontier: Frontier,
    head: TreeHead,
    /// The inclusion path of the batch leaf.
    path: Vec<Digest>,
}

impl Slot {
    /// How many answers it has, once it has started.
    pub(super) fn answers(&self) -> Option<usize> {
        self.run.as_ref().map(|run| run.items.len())
    }

    /// Sends RESULT, and counts those of others.
    pub(super) fn vote(&mut self, cx: &Context, sequence: Sequence) {
        if let (Some(ran), Some(answers @ 1..)) = (&self.ran, self.answers()) {
            self.tally.send_result(cx, sequence, ran);
            self.tally.count(cx, sequence, answers);
        }
    }

    /// Sends PROMISE if it is due, unless a RESOLVE has settled the sequence.
    pub(super) fn promise(&mut self, cx: &Context, outside: &Outside<'_>, known: &mut Unreliable) {
        if let Some(ran) = self.ran.as_ref().filter(|_| self.resolved.is_none()) {
            self.tally.promise_if_stuck(cx, ran, outside, known);
        }
    }

    /// Rule 14: the leaves that a RESOLVE decided; else those on which RESULTs agree, unless this
    /// replica promised. `None` until the own app has run the sequence.
    fn decided(&self, cx: &Context) -> Option<&[Digest]> {
        self.ran.as_ref()?;
        if self.answers()? == 0 {
            return Some(&[]);
        }
        let promised = self.tally.promise_of(cx.own()).is_some();
        let agreed = self.tally.agreed().filter(|_| !promised);
        self.resolved.as_deref().or(agreed)
    }

    /// The tree with its leaves appended, once they are decided.
    pub(super) fn grow(&self, cx: &Context, before: &Frontier) -> Option<Tree> {
        let (leaves, mut frontier) = (self.decided(cx)?.to_vec(), before.clone());
        for leaf in &leaves {
            frontier.append(*leaf);
        }
        // The last leaf has left siblings only: the frontier before it.
        let path = frontier.hashes().iter().rev().copied().collect();
        frontier.append(self.run.as_ref()?.leaf.hash());
        Some(Tree {
            head: (frontier.size(), frontier.root()),
            leaves,
            frontier,
            path,
        })
    }

    /// Cosigns the tree at its end, with the agreed time.
    pub(super) fn attest(&mut self, cx: &Context) {
        if let (Some(run), Some(tree)) = (&self.run, &self.tree) {
            let own = Attestation {
                sequence: run.whole.id.sequence,
                tree: tree.head,
                cosignature: cx.members.cosign(tree.head, run.leaf.time_ms / 1000),
            };
            cx.out.bind(Record::Attested(own), Frame::Attest(own));
            self.on_attest(cx, cx.own(), own);
        }
    }

    pub(super) fn on_attest(&mut self, cx: &Context, from: ReplicaId, says: Attestation) {
        match self.attests.of(from) {
            None => self.attests.insert(cx, from, says),
            Some(first) if first.tree == says.tree => {}
            Some(_) => cx.equivocated(from, says.sequence, "ATTEST"),
        }
    }

    /// Rule 19: takes what a RESOLVE decides, unless one before did. Tells whether that takes back
    /// leaves that are in the tree.
    pub(super) fn resolve(&mut self, cx: &Context, resolution: &Resolution) -> bool {
        let Some(run) = self.run.as_ref().filter(|_| self.resolved.is_none()) else {
            return false;
        };
        let Ok(mut decisions) = resolution.decide(run.items.len(), &cx.members) else {
            return false;
        };
        // Rule 87: a 408 or 422 depends on no app, and the log would count its 502 as a call.
        for ((place, _), decision) in run.items.iter().zip(&mut decisions) {
            let genuine = decision.as_ref().err().and_then(|it| it.genuine);
            if let Some(leaf) = genuine.filter(|_| run.refused.contains(&place.index)) {
                *decision = Ok(leaf);
            }
        }
        let verdicts = decisions.iter().filter(|it| it.is_err()).count();
        let leaves = self.resolved.insert(Vec::new());
        for ((place, id), decision) in run.items.iter().zip(decisions) {
            leaves.push(decision.unwrap_or_else(|how| {
                let request = run.whole.requests.iter().find(|it| it.identity == *id);
                let request = request.expect("a batch has what runs").decoded();
                let (writer, why) = (&cx.config.verdicts, &how.disagreement);
                let answer = if cx.members.has_marks() {
                    writer.verdict_without_quorum(*place, &request, why, how.differs)
                } else {
                    writer.verdict(*place, &request, why)
                };
                let hash = answer.leaf_hash();
                self.others.insert(hash, answer);
                hash
            }));
        }
        cx.tell(Notice::Resolved(run.whole.id.sequence, verdicts));
        self.tree.as_ref().is_some_and(|it| it.leaves != *leaves)
    }

    fn answer(&self, index: usize, leaf: &Digest) -> Option<&Answer> {
        match &self.ran {
            Some(own) if own.leaves.get(index) == Some(&Some(*leaf)) => {
                own.outcomes[index].as_ref()
            }
            _ => self.others.get(leaf),
        }
    }

    pub(super) fn missing(&self) -> impl Iterator<Item = (u8, Digest)> {
        let leaves = (0..=u8::MAX).zip(self.tree.iter().flat_map(|it| &it.leaves).copied());
        leaves.filter(|(index, leaf)| self.answer(usize::from(*index), leaf).is_none())
    }

    /// The certificate of the tree at its end.
    pub(super) fn checkpoint(&mut self, cx: &Context) -> Option<CheckpointCertificate> {
        let (run, tree) = (self.run.as_ref()?, self.tree.as_ref()?);
        let (size, root) = tree.head;
        if self.certificate.is_none() {
            let agrees = |it: &Attestation| it.tree == tree.head;
            let mut all = self.attests.quorum(cx, cx.members.cosigners, agrees)?;
            all.sort_by_key(|(by, _)| *by);
            self.certificate = Some(Certificate {
                sequence: run.whole.id.sequence,
                size,
                root,
                cosignatures: all.iter().map(|(by, it)| (*by, it.cosignature)).collect(),
            });
        }
        let certificate = self.certificate.clone();
        Some(CheckpointCertificate {
            certificate: certificate.filter(|it| (it.size, it.root) == (size, root))?,
            batch_leaf: run.leaf.to_text(),
            path: tree.path.clone(),
        })
    }

    /// Its entry in the log, once all settled answers are here.
    pub(super) fn entry(&self) -> Option<Entry> {
        let (run, leaves) = (self.run.as_ref()?, &self.tree.as_ref()?.leaves);
        let answer = |(index, leaf)| self.answer(index, leaf).cloned();
        Some(Entry {
            answers: (0..).zip(leaves).map(answer).collect::<Option<_>>()?,
            batch: run.whole.bytes.clone(),
            requests: run.whole.bodies(),
            batch_leaf: run.leaf.to_text().into(),
        })
    }

    /// A member that cosigned the sequence needs no RESULTs any more.
    pub(super) fn show(&self, cx: &Context, sequence: Sequence, to: ReplicaId) -> Vec<Frame> {
        let results = self.attests.of(to).is_none();
        let mut frames = Vec::from_iter(results.then(|| self.tally.show(sequence)).flatten());
        frames.extend(self.tally.promise_of(cx.own()).cloned().map(Frame::Promise));
        frames.extend(self.attests.of(cx.own()).map(Frame::Attest));
        frames
    }

    pub(super) fn records(&self, cx: &Context, at: Sequence) -> Vec<Record> {
        let (ran, tally) = (self.ran.as_ref(), &self.tally);
        let mut records = Vec::from_iter(ran.map(|it| it.record(at)));
        records.extend(tally.agreeing().map(|it| Record::Results(at, it)));
        records.extend(tally.promise_of(cx.own()).cloned().map(Record::Promised));
        records.extend(self.attests.of(cx.own()).map(Record::Attested));
        records
    }

    pub(super) fn blobs(&self) -> impl Iterator<Item = Blob> {
        let own = self.ran.iter().flat_map(|it| &it.outcomes).flatten();
        own.chain(self.others.values()).filter_map(Answer::blob)
    }
}
