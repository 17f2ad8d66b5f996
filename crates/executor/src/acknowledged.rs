//! Finds the writes on whose effect a client may rely.

use std::ops::RangeInclusive;

use byzantine_base::error::LedgerError;
use byzantine_consensus::{Execution, Sequence};
use byzantine_store::ledger::History;

use super::app::stamp::ordinal;
use super::replay::check::{Expected, is_write};

/// Batches in memory at a time, as in a replay.
const READ_BATCHES: usize = 8;

/// A search that continues as the ledger grows.
#[derive(Debug, Clone, Copy, Default)]
pub struct AcknowledgedWrites {
    after: u64,
    /// No call after `after`, up to this one, is such a write.
    searched: u64,
    found: Option<u64>,
    /// How many there are up to `searched`.
    count: u64,
}

impl AcknowledgedWrites {
    /// The first one after a call, among the certified calls. Where those cannot be read, any
    /// call may be one. It blocks. Only a search in a ledger can be continued.
    pub fn first_after(&mut self, after: u64, ledger: &dyn History) -> Option<u64> {
        match self.search(after, ledger, 1) {
            Ok(()) => self.found,
            Err(_) => Some(self.searched.saturating_add(1)),
        }
    }

    /// How many there are after a call. It blocks.
    pub fn count_after(&mut self, after: u64, ledger: &dyn History) -> Option<u64> {
        self.search(after, ledger, u64::MAX).ok()?;
        Some(self.count)
    }

    fn search(&mut self, after: u64, ledger: &dyn History, enough: u64) -> Result<(), LedgerError> {
        if self.after != after {
            *self = Self::default();
            (self.after, self.searched) = (after, after);
        }
        let mut next = ledger.batch_of_call(self.searched.saturating_add(1))?;
        while self.count < enough {
            let batches = ledger.calls_from(next, READ_BATCHES)?;
            let Some(last) = batches.last() else { break };
            next = last.sequence.next();
            let searched = self.searched;
            for write in batches.iter().flat_map(|it| writes_in(it, searched)) {
                (self.found, self.count) = (self.found.or(Some(write)), self.count + 1);
            }
            let last_call = last.items.iter().rev().find_map(ordinal);
            self.searched = self.searched.max(last_call.unwrap_or_default());
        }
        Ok(())
    }
}

/// How many of these calls are acknowledged writes. `None` if they cannot be read. It blocks.
pub fn count_acknowledged(calls: &RangeInclusive<u64>, ledger: &dyn History) -> Option<u64> {
    let (mut count, mut next) = (0, ledger.batch_of_call(*calls.start()).ok()?);
    loop {
        let batches = ledger.calls_from(next, READ_BATCHES).ok()?;
        let writes = batches.iter().flat_map(|batch| writes_in(batch, 0));
        count += writes.filter(|write| calls.contains(write)).count() as u64;
        let is_before_end = |last: &&Execution| {
            let mut ordinals = last.items.iter().filter_map(ordinal);
            ordinals.all(|call| call < *calls.end())
        };
        match batches.last().filter(is_before_end) {
            Some(last) => next = last.sequence.next(),
            None => return Some(count),
        }
    }
}

/// Takes the certified calls out of `calls`, each with its batch, and returns the acknowledged writes
/// among them. Calls that cannot be read are dropped. It blocks.
pub(crate) fn take_acknowledged(
    calls: &mut Vec<(Sequence, u64)>,
    ledger: &dyn History,
) -> Vec<u64> {
    let last = ledger.last_certified();
    let certified = calls.extract_if(.., |(sequence, _)| *sequence <= last);
    let certified: Vec<_> = certified.collect();
    let mut found = Vec::new();
    for group in certified.chunk_by(|one, next| one.0 == next.0) {
        let batches = ledger.calls_from(group[0].0, 1).unwrap_or_default();
        let writes = batches.iter().flat_map(|batch| writes_in(batch, 0));
        found.extend(writes.filter(|write| group.iter().any(|(_, call)| call == write)));
    }
    found
}

fn writes_in(batch: &Execution, after: u64) -> impl Iterator<Item = u64> {
    let items = batch.items.iter().enumerate();
    items.filter_map(move |(position, item)| {
        let has_succeeded = || Expected::of(batch, position).is_some_and(|it| !it.is_failure());
        ordinal(item).filter(|it| *it > after && is_write(item) && has_succeeded())
    })
}
