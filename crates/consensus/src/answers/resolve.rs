//! RESOLVE: when it is wanted, when a backup agrees to it, and what it does.
//!
//! After a RESOLVE nothing before it is open, and no correct replica has cosigned a log of its size.
//! So all of them do, and the window moves past it.

use super::{Answers, Slot};
use crate::{Batch, Context, ReplicaId, Resolution, Result, Sequence};

impl Answers {
    /// The sequences that have started and have answers, and that no RESOLVE has passed.
    fn open(&self) -> impl Iterator<Item = (Sequence, &Slot)> {
        let above = self.slots.range(self.last_resolve.next()..);
        above.filter_map(|(at, it)| (it.answers()? > 0).then_some((*at, it)))
    }

    /// Rule 21: whether a sequence that has run here needs a RESOLVE. None does behind one that still
    /// waits (88): it can have no certificate yet, and a PROMISE that only the primary was sent would
    /// stop its proposals until the backups suspect it.
    pub(crate) fn wants_resolve(&self, cx: &Context) -> bool {
        let is_past_waiting = |slot: &&Slot| slot.tally.has_evidence(cx) || !cx.members.has_marks();
        let mut slots = self
            .open()
            .map(|(_, slot)| slot)
            .take_while(is_past_waiting);
        slots.any(|slot| slot.ran.is_some() && slot.tally.wants_resolve(cx))
    }

    /// Rule 21: if a RESOLVE is wanted, whether it is due: all has run, and has evidence.
    pub(crate) fn resolve_is_due(&self, cx: &Context) -> Option<bool> {
        let is_ready = |(_, it): (_, &Slot)| it.ran.is_some() && it.tally.has_evidence(cx);
        let has_panel = || cx.members.has_marks() || self.panel(cx).is_some();
        let is_due = || self.open().all(is_ready) && has_panel();
        self.wants_resolve(cx).then(is_due)
    }

    /// Before behavior version 8: n−f members that have promised in every dispute. With other
    /// members for each, two groups of apps could each win one.
    fn panel(&self, cx: &Context) -> Option<Vec<ReplicaId>> {
        let tallies = || self.open().map(|(_, slot)| &slot.tally);
        let disputes = || tallies().filter(|it| it.agreed().is_none());
        let Some(first) = disputes().next() else {
            return Some(Vec::new());
        };
        let is_in_all = |member: &_| disputes().all(|it| it.promise_of(*member).is_some());
        let members: Vec<_> = first.promisers().filter(is_in_all).collect();
        members.get(..cx.members.correct).map(<[_]>::to_vec)
    }

    /// Rule 18: whether a RESOLVE is still uncertified. An app that it outvotes is rebuilt only then.
    pub(crate) fn is_resolving(&self, cx: &Context) -> bool {
        self.last_resolve > cx.certified
    }

    /// Rule 19: the evidence for all that is open, once a RESOLVE is due. With marks, a further
    /// PROMISE can only turn a 502 into a response, so it has all that are here.
    pub(crate) fn resolutions(&self, cx: &Context) -> Option<Vec<Resolution>> {
        let resolution = |(sequence, slot): (_, &Slot)| {
            let panel = if cx.members.has_marks() {
                slot.tally.promisers().collect()
            } else {
                self.panel(cx)?
            };
            let evidence = slot.tally.evidence(&panel)?;
            Some(Resolution { sequence, evidence })
        };
        self.open().map(resolution).collect()
    }

    /// Rule 20: whether a backup agrees to a fresh RESOLVE: now, not yet, or never. What it leaves
    /// out must be certified, and the backup waits for that certificate.
    pub(crate) fn may_resolve(&self, cx: &Context, batch: &Batch) -> Result<bool> {
        let all = batch.resolutions();
        let of = |sequence| all.iter().find(|it| it.sequence == sequence);
        let slot = |at| self.slots.get(&Sequence(at));
        let mut before = (cx.certified.next().0..batch.sequence.0).map(slot);
        let open = || self.open().take_while(|(at, _)| *at < batch.sequence);
        let ready = before.all(|slot| slot.is_some_and(|it| it.run.is_some() && it.ran.is_some()))
            && all.iter().any(|it| it.sequence > self.last_resolve)
            && open().all(|(at, _)| of(at).is_some());
        // Evidence for what is certified is checked too, or it could be any bytes, of any length.
        for resolution in all.iter().filter(|_| ready) {
            let answers = self.slots.get(&resolution.sequence).and_then(Slot::answers);
            resolution.decide(answers.unwrap_or(0), &cx.members)?;
        }
        Ok(ready)
    }

    /// Rule 18: runs a RESOLVE. The log is built anew from the first sequence that it changes.
    pub(super) fn resolve(&mut self, cx: &Context, batch: &Batch) {
        for resolution in batch.resolutions() {
            self.last_resolve = batch.sequence;
            let slot = self.slots.get_mut(&resolution.sequence);
            if slot.is_some_and(|slot| slot.resolve(cx, resolution)) {
                self.unsettle(resolution.sequence);
            }
        }
    }
}
