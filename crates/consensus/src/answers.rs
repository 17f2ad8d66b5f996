//! Agreement on answers: from the app's outcomes by RESULTs and ATTESTs to a certificate.

mod resolve;
mod slot;
mod tally;
mod wait;

use std::collections::BTreeMap;

use byzantine_proof::tree::Frontier;

use self::slot::Slot;
pub(crate) use self::wait::Outside;
use self::wait::Unreliable;
use crate::{
    Answer, Attestation, Blob, Certificate, Certified, Context, Digest, Frame, LedgerState, Notice,
    Promise, Ran, Record, ReplicaId, Result, ResultVote, Results, Run, Sequence, Settled, Signed,
};

#[derive(Debug, Default)]
pub(crate) struct Answers {
    /// The end of the certified log.
    log: LedgerState,
    /// Sequences of the window.
    slots: BTreeMap<Sequence, Slot>,
    /// Exactly the slots up to here have a tree. Never below the log's end.
    settled: Sequence,
    /// The last sequence that this replica cosigned. It never falls, though `settled` may.
    attested: Sequence,
    /// The sequence of the last RESOLVE that this process ran.
    last_resolve: Sequence,
    unreliable: Unreliable,
}

impl Answers {
    fn slot(&mut self, sequence: Sequence) -> &mut Slot {
        self.slots.entry(sequence).or_default()
    }

    /// Takes a batch that has started. One without answers has run with that.
    pub(crate) fn start(&mut self, cx: &Context, run: Run) {
        self.resolve(cx, &run.whole.batch);
        let slot = self.slot(run.whole.id.sequence);
        if run.items.is_empty() {
            slot.ran = Some(Ran::default());
        }
        slot.run = Some(run);
    }

    /// Takes the app's outcomes, unless the sequence has some or is certified.
    pub(crate) fn on_ran(&mut self, sequence: Sequence, ran: Ran) {
        let slot = self.slots.get_mut(&sequence);
        if let Some(slot) = slot.filter(|it| it.answers() == Some(ran.outcomes.len())) {
            slot.ran.get_or_insert(ran);
        }
    }

    pub(crate) fn ran(&self, sequence: Sequence) -> Option<&Ran> {
        self.slots.get(&sequence)?.ran.as_ref()
    }

    pub(crate) fn on_result(&mut self, cx: &Context, signed: Signed<ResultVote>) {
        self.slot(signed.body.sequence).tally.on_result(cx, signed);
    }

    /// Takes RESULTs that agree, unless those that are here do.
    pub(crate) fn on_results(&mut self, cx: &Context, at: Sequence, results: Results) -> Result {
        if let Some(slot) = self.slots.get_mut(&at)
            && let Some(answers @ 1..) = slot.answers()
            && slot.tally.agreed().is_none()
        {
            results.check(at, answers, &cx.members)?;
            slot.tally.replace(results);
            slot.tally.count(cx, at, answers);
        }
        Ok(())
    }

    pub(crate) fn on_promise(&mut self, cx: &Context, signed: Signed<Promise>) -> Result {
        self.slot(signed.body.sequence).tally.on_promise(cx, signed)
    }

    pub(crate) fn on_attest(&mut self, cx: &Context, from: ReplicaId, says: Attestation) {
        self.slot(says.sequence).on_attest(cx, from, says);
    }

    /// Takes a checked certificate from a NEW-VIEW: a faulty replica may be the only member that
    /// has it.
    pub(crate) fn learn(&mut self, cx: &Context, certificate: &Certificate) {
        if cx.in_window(certificate.sequence) == Ok(true) {
            self.slot(certificate.sequence).certificate = Some(certificate.clone());
        }
    }

    /// Whether an answer is settled, and not here.
    pub(crate) fn lacks(&self, sequence: Sequence, answer: &Answer) -> bool {
        let hash = answer.leaf_hash();
        self.missing(sequence).any(|(_, leaf)| leaf == hash)
    }

    /// Takes a consistent answer that it [lacks](Self::lacks).
    pub(crate) fn on_answer(&mut self, sequence: Sequence, answer: Answer) {
        let others = &mut self.slot(sequence).others;
        others.insert(answer.leaf_hash(), answer);
    }

    /// Sends the RESULTs, PROMISEs and ATTESTs that are due.
    pub(crate) fn vote(&mut self, cx: &Context, outside: &Outside<'_>) {
        let mut progress = false;
        for (sequence, slot) in &mut self.slots {
            slot.vote(cx, *sequence);
            progress = slot.tally.note_progress(cx, progress) && cx.members.has_marks();
            if *sequence > self.attested {
                slot.promise(cx, outside, &mut self.unreliable);
            }
        }
        self.settle(cx);
        self.attest(cx);
    }

    fn settle(&mut self, cx: &Context) {
        while let Some(slot) = self.slots.get(&self.settled.next())
            && let before = self.frontier(self.settled).unwrap_or(&self.log.frontier)
            && let Some(tree) = slot.grow(cx, before)
        {
            self.settled = self.settled.next();
            self.slot(self.settled).tree = Some(tree);
            cx.tell(Notice::Phase("result", self.settled));
        }
    }

    fn frontier(&self, sequence: Sequence) -> Option<&Frontier> {
        Some(&self.slots.get(&sequence)?.tree.as_ref()?.frontier)
    }

    /// Cuts the tree before a sequence.
    fn unsettle(&mut self, first: Sequence) {
        self.settled = first.previous();
        for (_, slot) in self.slots.range_mut(first..) {
            slot.tree = None;
        }
    }

    /// Rule 15: cosigns each settled sequence above the last one cosigned. The order alone decides
    /// a tree's size, so no size is cosigned twice, whatever a RESOLVE changes.
    /// Rule 102: it leaves out those that end within a calling request.
    fn attest(&mut self, cx: &Context) {
        let first = self.attested.max(cx.certified).next();
        for sequence in (first.0..=self.settled.0).map(Sequence) {
            let run = self.slot(sequence).run.as_ref();
            if cx.votes && !run.is_some_and(|it| it.is_unfinished) {
                self.attested = sequence;
                self.slot(sequence).attest(cx);
            }
        }
    }

    /// Rule 16: all up to the highest certificate below which no answer is missing.
    pub(crate) fn certified(&mut self, cx: &Context) -> Option<Certified> {
        let whole = self.first_missing().map(|(at, _)| at.previous());
        let slots = self.slots.range_mut(..=whole.unwrap_or(self.settled));
        let checkpoint = slots.rev().find_map(|(_, it)| it.checkpoint(cx))?;
        let covered = self.slots.range(..=checkpoint.sequence());
        let (mut calls, mut frontier) = (self.log.ordinal, self.log.frontier.clone());
        let read = |(_, it): (_, &Slot)| Settled::read(it.entry()?, &mut calls, &mut frontier);
        let sequences: Option<_> = covered.map(read).collect();
        Some(Certified {
            sequences: sequences.expect("a leaf is the own, or was read when it came"),
            frontier,
            checkpoint,
        })
    }

    /// Rule 14: moves the log's end. A certificate replaces what RESULTs had settled otherwise.
    pub(crate) fn move_log(&mut self, log: LedgerState) {
        if self.frontier(log.sequence) != Some(&log.frontier) {
            self.unsettle(log.sequence.next());
        }
        self.slots.retain(|sequence, _| *sequence > log.sequence);
        self.log = log;
    }

    /// The first sequence that lacks a settled answer, and a member that gave it.
    pub(crate) fn first_missing(&self) -> Option<(Sequence, Option<ReplicaId>)> {
        self.slots.iter().find_map(|(sequence, slot)| {
            let (index, leaf) = slot.missing().next()?;
            Some((*sequence, slot.tally.holder(index.into(), leaf)))
        })
    }

    /// The settled leaves of a sequence whose answers are not here, with their places.
    pub(crate) fn missing(&self, at: Sequence) -> impl Iterator<Item = (u8, Digest)> {
        self.slots.get(&at).into_iter().flat_map(Slot::missing)
    }

    /// Rules 27 and 31: the votes on answers, from `first` on, that a member may lack.
    pub(crate) fn show(&self, cx: &Context, to: ReplicaId, first: Sequence) -> Vec<Frame> {
        let slots = self.slots.range(first..);
        slots.flat_map(|(at, it)| it.show(cx, *at, to)).collect()
    }

    /// Takes one of the records that [`Answers::records`] makes.
    pub(crate) fn restore(&mut self, cx: &Context, record: Record) {
        match record {
            Record::Ran(sequence, outcomes) => self.slot(sequence).ran = Some(Ran::new(outcomes)),
            Record::Results(sequence, results) => self.slot(sequence).tally.replace(results),
            Record::Promised(own) => self.slot(own.body.sequence).tally.restore_promise(own),
            Record::Attested(own) => {
                self.attested = self.attested.max(own.sequence);
                self.on_attest(cx, cx.own(), own);
            }
            _ => {}
        }
    }

    pub(crate) fn records(&self, cx: &Context) -> impl Iterator<Item = Record> {
        self.slots.iter().flat_map(|(at, it)| it.records(cx, *at))
    }

    pub(crate) fn blobs(&self) -> impl Iterator<Item = Blob> {
        self.slots.values().flat_map(Slot::blobs)
    }

    pub(crate) const fn log(&self) -> &LedgerState {
        &self.log
    }

    pub(crate) const fn settled(&self) -> Sequence {
        self.settled
    }

    pub(crate) const fn attested(&self) -> Sequence {
        self.attested
    }

    /// The last sequence of an own RESULT or ATTEST. The journal has both.
    pub(crate) fn last_vote(&self) -> Sequence {
        let has_result = |it: &Slot| it.ran.as_ref().is_some_and(|ran| !ran.leaves.is_empty());
        let last = self.slots.iter().rfind(|(_, slot)| has_result(slot));
        last.map_or(self.attested, |(at, _)| self.attested.max(*at))
    }

    pub(crate) fn sequences(&self) -> impl Iterator<Item = Sequence> {
        self.slots.keys().copied()
    }
}
