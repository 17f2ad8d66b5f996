//! Agreement on answers: from the app's outcomes by RESULTs and ATTESTs to a certificate.

mod cosigners;
mod resolve;
mod slot;
mod tally;

use std::collections::BTreeMap;
use std::sync::Arc;

use byzantine_proof::tree::Frontier;

use self::slot::Slot;
use crate::context::Context;
use crate::outbox::Outbox;
use crate::run::{Ran, Run};
use crate::{
    Answer, Attestation, Blob, Certificate, Certified, Frame, LedgerState, Promise, Record,
    Rejection, ReplicaId, ResultVote, Results, Sequence, Signed,
};

#[derive(Debug)]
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
}

impl Answers {
    pub(crate) const fn new(log: LedgerState) -> Self {
        Self {
            slots: BTreeMap::new(),
            settled: log.sequence,
            attested: Sequence(0),
            last_resolve: Sequence(0),
            log,
        }
    }

    fn slot(&mut self, sequence: Sequence) -> &mut Slot {
        self.slots.entry(sequence).or_default()
    }

    /// Takes a batch that has started. One without answers has run with that.
    pub(crate) fn start(&mut self, cx: &Context, run: Run, out: &mut Outbox) {
        self.resolve(cx, run.whole.batch(), out);
        let slot = self.slot(run.sequence());
        if run.items.is_empty() {
            slot.ran = Some(Arc::default());
        }
        slot.run = Some(run);
    }

    /// Takes the app's outcomes, unless the sequence has some or is certified.
    pub(crate) fn on_ran(&mut self, sequence: Sequence, ran: Arc<Ran>) {
        let slot = self.slots.get_mut(&sequence);
        if let Some(slot) = slot.filter(|it| it.answers() == Some(ran.outcomes.len())) {
            slot.ran.get_or_insert(ran);
        }
    }

    pub(crate) fn ran(&self, sequence: Sequence) -> Option<&Arc<Ran>> {
        self.slots.get(&sequence)?.ran.as_ref()
    }

    pub(crate) fn on_result(
        &mut self,
        cx: &Context,
        signed: Signed<ResultVote>,
        out: &mut Outbox,
    ) -> Result<(), Rejection> {
        if cx.in_window(signed.body.sequence)? {
            self.slot(signed.body.sequence).tally.on_result(signed, out);
        }
        Ok(())
    }

    /// Takes RESULTs that agree, unless those that are here do.
    pub(crate) fn on_results(
        &mut self,
        cx: &Context,
        sequence: Sequence,
        results: Results,
        out: &mut Outbox,
    ) -> Result<(), Rejection> {
        if let Some(slot) = self.slots.get_mut(&sequence)
            && let Some(answers @ 1..) = slot.answers()
            && slot.tally.agreed().is_none()
        {
            results.check(sequence, answers, &cx.members)?;
            slot.tally.replace(results);
            slot.tally.count(cx, sequence, answers, out);
        }
        Ok(())
    }

    pub(crate) fn on_promise(
        &mut self,
        cx: &Context,
        signed: Signed<Promise>,
        out: &mut Outbox,
    ) -> Result<(), Rejection> {
        if cx.in_window(signed.body.sequence)? {
            self.slot(signed.body.sequence)
                .tally
                .on_promise(cx, signed, out)?;
        }
        Ok(())
    }

    pub(crate) fn on_attest(
        &mut self,
        cx: &Context,
        from: ReplicaId,
        says: Attestation,
        out: &mut Outbox,
    ) -> Result<(), Rejection> {
        if cx.in_window(says.sequence)? {
            self.slot(says.sequence).cosigners.add(cx, from, says, out);
        }
        Ok(())
    }

    /// Takes a checked certificate from a NEW-VIEW: a liar may be the only member that has it.
    pub(crate) fn learn(&mut self, cx: &Context, certificate: &Certificate) {
        if cx.in_window(certificate.sequence) == Ok(true) {
            self.slot(certificate.sequence)
                .cosigners
                .learn(certificate.clone());
        }
    }

    /// Takes a consistent answer if it is settled and missing, and `has` its long body.
    pub(crate) fn on_answer(
        &mut self,
        sequence: Sequence,
        answer: &Answer,
        has: impl FnMut(&Blob) -> bool,
    ) {
        if let Some(slot) = self.slots.get_mut(&sequence) {
            slot.take_answer(answer, has);
        }
    }

    /// Sends the RESULTs, PROMISEs and ATTESTs that are due.
    pub(crate) fn vote(&mut self, cx: &Context, out: &mut Outbox) {
        for slot in self.slots.values_mut() {
            slot.vote(cx, self.attested, out);
        }
        self.settle(cx, out);
        self.attest(cx, out);
    }

    fn settle(&mut self, cx: &Context, out: &mut Outbox) {
        while let Some(leaves) = self
            .slots
            .get(&self.settled.next())
            .and_then(|it| it.decided(cx))
        {
            let (leaves, before) = (
                leaves.to_vec(),
                self.frontier(self.settled)
                    .unwrap_or(&self.log.frontier)
                    .clone(),
            );
            self.settled = self.settled.next();
            self.slot(self.settled).settle(leaves, before);
            out.phase("result", self.settled);
        }
    }

    fn frontier(&self, sequence: Sequence) -> Option<&Frontier> {
        self.slots.get(&sequence)?.frontier()
    }

    /// Cuts the tree before a sequence.
    fn unsettle(&mut self, first: Sequence) {
        self.settled = first.previous();
        self.slots
            .range_mut(first..)
            .for_each(|(_, slot)| slot.unsettle());
    }

    /// Rule 15: cosigns each settled sequence above the last one cosigned. The order alone decides
    /// a tree's size, so no size is cosigned twice, whatever a RESOLVE changes.
    fn attest(&mut self, cx: &Context, out: &mut Outbox) {
        while cx.votes && self.attested.max(cx.certified) < self.settled {
            self.attested = self.attested.max(cx.certified).next();
            self.slot(self.attested).attest(cx, out);
        }
    }

    /// Rule 16: all up to the highest certificate below which no answer is missing.
    pub(crate) fn certified(&mut self, cx: &Context, out: &mut Outbox) -> Option<Certified> {
        let whole = self
            .first_missing()
            .map_or(self.settled, |(at, _)| at.previous());
        let checkpoint = self
            .slots
            .range_mut(..=whole)
            .rev()
            .find_map(|(_, it)| it.checkpoint(cx, out))?;
        let covered = self.slots.range(..=checkpoint.sequence());
        Some(Certified {
            sequences: covered
                .map(|(_, slot)| slot.settled())
                .collect::<Option<_>>()?,
            frontier: self.frontier(checkpoint.sequence())?.clone(),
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

    /// The places of the settled answers that a sequence lacks.
    pub(crate) fn missing(&self, sequence: Sequence) -> Vec<u8> {
        self.slots
            .get(&sequence)
            .into_iter()
            .flat_map(Slot::missing)
            .map(|(index, _)| index)
            .collect()
    }

    /// Rules 27 and 31: the votes on answers, from `first` on, that a member may lack.
    pub(crate) fn show(&self, cx: &Context, to: ReplicaId, first: Sequence) -> Vec<Frame> {
        self.slots
            .range(first..)
            .flat_map(|(at, slot)| slot.show(cx, *at, to))
            .flatten()
            .collect()
    }

    /// Takes one of the records that [`Answers::records`] makes.
    pub(crate) fn restore(&mut self, cx: &Context, record: Record, out: &mut Outbox) {
        match record {
            Record::Ran(sequence, outcomes) => self.slot(sequence).ran = Some(Ran::new(outcomes)),
            Record::Results(sequence, results) => self.slot(sequence).tally.replace(results),
            Record::Promised(own) => self.slot(own.body.sequence).tally.restore_promise(own),
            Record::Attested(own) => {
                self.attested = self.attested.max(own.sequence);
                self.slot(own.sequence)
                    .cosigners
                    .add(cx, cx.own(), own, out);
            }
            _ => {}
        }
    }

    pub(crate) fn records(&self, cx: &Context) -> impl Iterator<Item = Record> {
        self.slots
            .iter()
            .flat_map(|(at, slot)| slot.records(cx, *at))
            .flatten()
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

    pub(crate) fn sequences(&self) -> impl Iterator<Item = Sequence> {
        self.slots.keys().copied()
    }
}
