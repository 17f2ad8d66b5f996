//! After a mismatch, tries rebuilds without a write that other replicas have done without.
//!
//! A write with a certified 502 may have run on some apps only. If the responses of the other apps
//! are certified afterwards, a replay that sends it differs. Their votes name that write, even if they
//! are too few to void it. A trial without it must repeat every later response, also those to reads.

use std::collections::BTreeMap;

use byzantine_consensus::{Execution, ExecutionItem};
use byzantine_recovery::Position;

use super::Replayer;
use crate::config::StateKind;
use crate::config::limits::REMEMBERED_502_WRITES;
use crate::executor::app::health::Health;
use crate::executor::replay::check::{Expected, has_failed, is_write};
use crate::storage::void_log::position;

/// What the replays have met since the app was last up to date.
#[derive(Default)]
pub(super) struct Omissions {
    /// The newest writes with a certified 502 that were sent. Others are not tried, so that a
    /// `Durable` app gives up only data that a replay has written.
    sent: BTreeMap<u64, Position>,
    /// Whether the app's state has gone past the write of the trial without it.
    has_omitted: bool,
    /// The call whose differing response has ended the last replay.
    differed: Option<u64>,
    /// Whether nothing else is left to try.
    awaits_votes: bool,
}

impl Omissions {
    pub(super) const fn begin_replay(&mut self) {
        (self.differed, self.awaits_votes) = (None, false);
    }

    pub(super) const fn start_over(&mut self) {
        self.begin_replay();
        self.has_omitted = false;
    }

    pub(super) const fn note_difference(&mut self, call: u64) {
        self.differed = Some(call);
    }

    fn note_sent(&mut self, call: u64, item: &ExecutionItem) {
        self.sent.insert(call, position(item));
        if self.sent.len() > REMEMBERED_502_WRITES {
            self.sent.pop_first();
        }
    }
}

impl Replayer {
    /// Whether the trial omits this call, which would otherwise be sent.
    pub(super) fn omits_on_trial(&mut self, batch: &Execution, index: usize, call: u64) -> bool {
        let item = &batch.items[index];
        if !(is_write(item) && has_failed(batch, index) && Expected::of(batch, index).is_none()) {
            return false;
        }
        let omits = self.skipped.trial() == Some(call);
        if omits {
            self.omissions.has_omitted = true;
        } else {
            self.omissions.note_sent(call, item);
        }
        omits
    }

    /// The write before this call that the trial omits, if any.
    pub(super) fn trial_before(&self, call: u64) -> Option<u64> {
        self.skipped.trial().filter(|it| *it < call)
    }

    pub(super) fn has_omitted_on_trial(&self, call: u64) -> bool {
        self.omissions.has_omitted && self.skipped.trial() == Some(call)
    }

    /// Only the votes of other replicas can still explain the last difference.
    pub(in crate::executor) const fn await_votes(&mut self) {
        self.omissions.awaits_votes = true;
    }

    /// The last call before the differing response at which the replica has stopped.
    pub(in crate::executor) fn last_equal_call(&self) -> Option<u64> {
        let differed = self
            .omissions
            .differed
            .filter(|_| self.omissions.awaits_votes);
        differed?.checked_sub(1)
    }

    /// The write for the next trial, newest first. After the last, replays send them all again.
    pub(in crate::executor) fn next_trial(&mut self, kind: StateKind) -> Option<u64> {
        let omissions = &mut self.omissions;
        let (voids, failed) = (self.voids.as_ref()?, self.skipped.trial());
        // A trial also fails if the app does not survive a later write.
        let differed = omissions
            .differed
            .or(failed)
            .filter(|_| omissions.awaits_votes)?;
        // A guess among the failed writes may have ended the replay of other apps early.
        let stored = (!kind.is_replayed()).then_some(differed);
        let end = failed.into_iter().chain(stored).min().unwrap_or(u64::MAX);
        let next = omissions
            .sent
            .range(..end)
            .rfind(|it| voids.is_voted(*it.1));
        let next = next.map(|(call, _)| *call);
        if next.is_none() && failed.is_some() {
            omissions.start_over();
            self.skipped.set_trial(None);
        }
        next
    }

    /// The state that has this write is given up, and the next one is built without it.
    pub(in crate::executor) fn begin_trial(&mut self, call: u64, health: &mut Health) {
        self.skipped.set_trial(Some(call));
        self.start_over(health);
    }

    /// The app is up to date, so a write that it was rebuilt without counts as skipped.
    pub(super) fn end_trial(&mut self) {
        let has_omitted = std::mem::take(&mut self.omissions).has_omitted;
        if let Some(call) = self.skipped.trial().filter(|_| has_omitted) {
            self.skipped.add(call);
            self.skipped.witness(call);
        }
        self.skipped.set_trial(None);
    }
}
