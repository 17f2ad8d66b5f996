//! The calls that an app will not be sent again.
//!
//! A call that the app never answers, or does not survive, would else stop each replay anew.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;

use super::Call;

/// The most calls that are skipped; above that the oldest is tried again. Each has cost
/// `app.timeout` at least, so that nobody gets here within a day. 20 bytes each on disk: 80 kB.
const MAX_SKIPPED: usize = 4096;

/// What the next process must know about skipped calls.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Skipped {
    /// The calls that the app does not survive.
    pub calls: BTreeSet<u64>,
    /// The writes that the app's state lacks, and that the others may still acknowledge, each with
    /// the sequence of its batch.
    pub unconfirmed: BTreeMap<u64, u64>,
    /// The newest void calls that the app's state is known to lack.
    pub void: BTreeSet<u64>,
    /// A write that the next rebuild skips, and that joins `calls` only if no response differs.
    pub trial: Option<u64>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct SkippedCalls {
    stored: Skipped,
    has_changed: bool,
    /// The calls that this process has seen the app's state go past. What is stored proves less: a
    /// `Durable` app may have stored a listed call, and a replay without it may have differed.
    witnessed: BTreeSet<u64>,
}

impl SkippedCalls {
    pub(super) const fn new(stored: Skipped) -> Self {
        Self {
            stored,
            has_changed: false,
            witnessed: BTreeSet::new(),
        }
    }

    pub(super) const fn stored(&self) -> &Skipped {
        &self.stored
    }

    pub(super) fn take_unstored(&mut self) -> Option<&Skipped> {
        mem::take(&mut self.has_changed).then_some(&self.stored)
    }

    pub(super) fn set_trial(&mut self, trial: Option<u64>) {
        self.has_changed |= mem::replace(&mut self.stored.trial, trial) != trial;
    }

    /// The app's state goes past this call without it.
    pub(super) fn witness(&mut self, call: u64) {
        self.witnessed.retain(|it| self.stored.calls.contains(it));
        self.witnessed.insert(call);
    }

    pub(super) fn witnessed(&self) -> impl Iterator<Item = &u64> {
        self.witnessed.intersection(&self.stored.calls)
    }

    /// Another state is being built.
    pub(super) fn start_over(&mut self) {
        self.witnessed.clear();
    }

    /// Whether the app lacks this void call. That is assumed of those that no longer fit the list.
    pub(super) fn lacks_void(&self, call: u64) -> bool {
        let void = &self.stored.void;
        void.contains(&call) || (void.len() >= MAX_SKIPPED && Some(&call) < void.first())
    }

    pub(super) fn add_void(&mut self, calls: impl IntoIterator<Item = u64>) {
        let calls = calls.into_iter().filter(|it| !self.lacks_void(*it));
        for call in calls.collect::<Vec<_>>() {
            self.confirm(call);
            self.has_changed |= insert(&mut self.stored.void, call);
        }
    }

    pub(super) fn add(&mut self, call: u64) {
        self.has_changed |= insert(&mut self.stored.calls, call);
    }

    /// The others executed this one.
    pub(super) fn remove(&mut self, call: u64) {
        self.witnessed.remove(&call);
        self.has_changed |= self.stored.calls.remove(&call) | self.stored.void.remove(&call);
        self.confirm(call);
    }

    /// The app goes on without this write, whose batch is not certified yet.
    pub(super) fn await_confirmation(&mut self, call: &Call) {
        let batch = call.position.sequence();
        self.has_changed |= self
            .stored
            .unconfirmed
            .insert(call.ordinal, batch)
            .is_none();
    }

    pub(super) fn confirm(&mut self, call: u64) {
        self.has_changed |= self.stored.unconfirmed.remove(&call).is_some();
    }

    /// Forgets all but the void calls, and the unconfirmed writes that a state up to `kept` lacks.
    pub(super) fn clear(&mut self, kept: u64) {
        self.witnessed.clear();
        self.set_trial(None);
        self.has_changed |= !mem::take(&mut self.stored.calls).is_empty();
        let gone = self.stored.unconfirmed.split_off(&kept.saturating_add(1));
        self.has_changed |= !gone.is_empty();
    }
}

/// Adds a call, at the cost of the oldest if there are too many. Returns whether it is new.
fn insert(calls: &mut BTreeSet<u64>, call: u64) -> bool {
    let is_new = calls.insert(call);
    if calls.len() > MAX_SKIPPED {
        calls.pop_first();
    }
    is_new
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_void_call_stays_when_the_others_are_forgotten() {
        let mut calls = SkippedCalls::new(Skipped::default());
        calls.add(7);
        calls.add_void([9]);
        calls.clear(0);
        assert!(calls.stored.calls.is_empty() && calls.lacks_void(9) && !calls.lacks_void(7));
        calls.add_void(10..5000);
        assert!(calls.lacks_void(9) && !calls.lacks_void(5000));
    }

    #[test]
    fn the_oldest_is_tried_again_when_there_are_too_many() {
        let mut calls = SkippedCalls::new(Skipped::default());
        (1..=MAX_SKIPPED as u64 + 1).for_each(|it| calls.add(it));
        assert!(
            calls
                .stored
                .calls
                .into_iter()
                .eq(2..=MAX_SKIPPED as u64 + 1)
        );
    }
}
