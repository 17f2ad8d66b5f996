//! Whose app answered otherwise, and how. Agreement does not rest on this: it tells people, and
//! tells a sidecar how its own app's responses compare.
//!
//! It watches what goes into the core and what comes out. A certificate does not wait for the last
//! member, so sequences are kept here for a while after.

mod slot;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use byzantine_base::config::limits::{COMPARED_BYTES, COMPARED_SEQUENCES};
use byzantine_base::telemetry::Split;
use byzantine_base::telemetry::status::Divergence;
use byzantine_config::ReaderPaths;
use byzantine_consensus::limits::WINDOW;
use byzantine_consensus::{Answer, Event, Execution, Frame, Give, Outcome, ResultVote, Sequence};
use byzantine_proof::ReplicaId;
use byzantine_recovery::differences;
use byzantine_submission::readers::{ReaderPort, is_for_reader};
use slot::Slot;

/// The answers of recent sequences: the own, those that members claim, and the certified ones.
pub(super) struct Comparison {
    own: ReplicaId,
    certified: Sequence,
    slots: BTreeMap<Sequence, Slot>,
    /// The sequences that have news for the list of pages that differ.
    split: Vec<Sequence>,
    /// What the app has run in this turn.
    ran: Vec<Sequence>,
    effects: Vec<Effect>,
    /// Rule 89: what is known about the own app's responses.
    findings: Vec<differences::Event>,
    reader_paths: Option<ReaderPaths>,
    /// f+1.
    weak_quorum: usize,
}

/// What the driver has to send or tell.
#[derive(Debug, PartialEq)]
pub(super) enum Effect {
    Send(ReplicaId, Frame),
    /// A member's app answered otherwise than the own.
    Differs(Divergence),
    /// That difference, on this method and target, is only one of order.
    Reordered(String),
    /// A member's answer at this place is not the certified one.
    Outvoted(ReplicaId, Sequence, u32),
    /// This replica's answer at this place is not the certified one, and all such answers of the
    /// sequence came from its readers.
    ReaderOutvoted(Sequence, u32),
}

impl Comparison {
    pub(super) const fn new(own: ReplicaId, certified: Sequence) -> Self {
        Self {
            own,
            certified,
            slots: BTreeMap::new(),
            split: Vec::new(),
            ran: Vec::new(),
            effects: Vec::new(),
            findings: Vec::new(),
            reader_paths: None,
            weak_quorum: usize::MAX,
        }
    }

    pub(super) fn with_readers(mut self, readers: Option<&ReaderPort>) -> Self {
        self.reader_paths = readers.map(|it| it.paths.clone());
        self
    }

    pub(super) const fn opposed_by(mut self, weak_quorum: usize) -> Self {
        self.weak_quorum = weak_quorum;
        self
    }

    pub(super) fn begin_turn(&mut self, events: &[Event]) {
        for event in events {
            match event {
                Event::Ran { sequence, outcomes } => self.on_ran(*sequence, outcomes),
                Event::Received { from, frame } => self.on_frame(*from, frame),
                _ => {}
            }
        }
    }

    /// Outcomes from before a restart count too: the app may still have the state that gave them.
    pub(super) fn started(&mut self, execution: &Execution) {
        let (items, paths) = (&execution.items, self.reader_paths.as_ref());
        let reads = (items.iter()).filter(|item| paths.is_some_and(|it| is_for_reader(it, item)));
        let reads = reads.map(|it| it.place.index).collect();
        self.update(execution.sequence, |slot| slot.started(items, reads));
        if let Some(outcomes) = &execution.recorded {
            self.on_ran(execution.sequence, outcomes);
        }
    }

    /// Takes the hashes of the own leaves from the own RESULT, which saves hashing them again.
    pub(super) fn sent(&mut self, frame: &Frame) {
        if let Frame::Result(signed) = frame
            && self.ran.contains(&signed.body.sequence)
        {
            self.on_result(self.own, &signed.body);
        }
    }

    pub(super) fn certified<'a>(
        &mut self,
        sequence: Sequence,
        answers: impl Iterator<Item = &'a Answer>,
    ) {
        self.certified = sequence;
        self.update(sequence, |slot| slot.certified(answers));
        let is_old = |at: &Sequence| *at + COMPARED_SEQUENCES <= sequence;
        while let Some(oldest) = self.slots.first_entry().filter(|it| is_old(it.key())) {
            oldest.remove();
        }
    }

    /// Does what the core has not: it sends no RESULT for what is certified.
    pub(super) fn end_turn(&mut self) {
        let ran = std::mem::take(&mut self.ran);
        for sequence in &ran {
            self.update(*sequence, Slot::claim_ours);
        }
        if !ran.is_empty() {
            self.bound_answers();
        }
    }

    /// The own outcomes by place, which the core gives to members whose apps answered otherwise.
    pub(super) fn outcomes(&self, sequence: Sequence) -> Option<&[Outcome]> {
        self.slots.get(&sequence).map(Slot::outcomes)
    }

    pub(super) fn take_effects(&mut self) -> Vec<Effect> {
        std::mem::take(&mut self.effects)
    }

    pub(super) fn take_findings(&mut self) -> Vec<differences::Event> {
        std::mem::take(&mut self.findings)
    }

    /// The news about requests whose responses differ, given f.
    pub(super) fn take_splits(&mut self, faults: usize) -> Vec<Split> {
        let of = |at| Some(self.slots.get_mut(&at)?.take_splits(faults));
        self.split.drain(..).filter_map(of).flatten().collect()
    }

    fn on_ran(&mut self, sequence: Sequence, outcomes: &[Outcome]) {
        if let Some(slot) = self.slots.get_mut(&sequence) {
            slot.ran(outcomes);
            self.ran.push(sequence);
        }
    }

    fn on_frame(&mut self, from: ReplicaId, frame: &Frame) {
        match frame {
            Frame::Result(signed) if signed.sender == from => self.on_result(from, &signed.body),
            Frame::Give(Give::Answers(at, answers)) => self.on_answers(from, *at, answers),
            _ => {}
        }
    }

    fn on_result(&mut self, from: ReplicaId, result: &ResultVote) {
        let sequence = result.sequence;
        if sequence <= self.certified + WINDOW && sequence + COMPARED_SEQUENCES > self.certified {
            self.update(sequence, |slot| slot.claim(from, result.leaves.clone()));
        }
    }

    fn on_answers(&mut self, from: ReplicaId, sequence: Sequence, answers: &[Answer]) {
        if let Some(slot) = self.slots.get_mut(&sequence) {
            for answer in answers {
                if let Some(found) = slot.difference(from, answer) {
                    let failure = slot.failure(found.index, answer, self.weak_quorum);
                    self.findings.extend(failure);
                    let is_reordered = slot.is_reordered(found.index, answer);
                    let order = is_reordered.then(|| Effect::Reordered(found.request.clone()));
                    self.effects.push(Effect::Differs(found));
                    self.effects.extend(order);
                }
            }
        }
    }

    /// Changes a slot, and compares what that made comparable.
    fn update(&mut self, sequence: Sequence, change: impl FnOnce(&mut Slot)) {
        let new = || Slot::new(self.own, sequence);
        let slot = self.slots.entry(sequence).or_insert_with(new);
        change(slot);
        self.split.extend(slot.has_new_splits().then_some(sequence));
        slot.ask(&mut self.effects);
        slot.review(self.weak_quorum, &mut self.findings);
        slot.judge(&mut self.effects);
    }

    /// Keeps the newest of the own answers.
    fn bound_answers(&mut self) {
        let mut bytes = 0;
        for slot in self.slots.values_mut().rev() {
            bytes += slot.bytes();
            if bytes > COMPARED_BYTES {
                slot.drop_answers();
            }
        }
    }
}
