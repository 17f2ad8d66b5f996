//! Finds the first write after a call on whose effect a client may rely.

use byzantine_consensus::Execution;

use super::app::stamp::ordinal;
use super::replay::check::{Expected, is_write};
use crate::error::LedgerError;
use crate::storage::ledger::History;

/// Batches in memory at a time, as in a replay.
const READ_BATCHES: usize = 8;

/// A search that continues as the ledger grows.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct AcknowledgedWrites {
    after: u64,
    /// No call after `after`, up to this one, is such a write.
    searched: u64,
    found: Option<u64>,
}

impl AcknowledgedWrites {
    /// The first one after a call, among the certified calls. Where those cannot be read, any
    /// call may be one. It blocks. Only a search in a ledger can be continued.
    pub(crate) fn first_after(&mut self, after: u64, ledger: &dyn History) -> Option<u64> {
        if self.after != after {
            (self.after, self.searched, self.found) = (after, after, None);
        }
        match self.search(ledger) {
            Ok(()) => self.found,
            Err(_) => Some(self.searched.saturating_add(1)),
        }
    }

    fn search(&mut self, ledger: &dyn History) -> Result<(), LedgerError> {
        let mut next = ledger.batch_of_call(self.searched.saturating_add(1))?;
        while self.found.is_none() {
            let batches = ledger.calls_from(next, READ_BATCHES)?;
            let Some(last) = batches.last() else { break };
            next = last.sequence.next();
            self.found = batches.iter().find_map(|it| first_in(it, self.after));
            let last_call = last.items.iter().rev().find_map(ordinal);
            self.searched = self.searched.max(last_call.unwrap_or_default());
        }
        Ok(())
    }
}

fn first_in(batch: &Execution, after: u64) -> Option<u64> {
    batch.items.iter().enumerate().find_map(|(position, item)| {
        let has_succeeded = || Expected::of(batch, position).is_some_and(|it| !it.is_failure());
        ordinal(item).filter(|it| *it > after && is_write(item) && has_succeeded())
    })
}
