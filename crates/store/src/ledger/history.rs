//! What the gateway and the executor read from the ledger.

use std::ops::Range;

use byzantine_base::error::LedgerError;
use byzantine_consensus::{Answer, CallTimes, Execution, Judgement, Sequence};
use byzantine_proof::TlogProof;

/// An answer with everything a client needs to check it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Proved {
    /// The settled answer.
    pub answer: Answer,
    /// The proof, with exactly k cosignatures.
    pub proof: TlogProof,
}

impl Proved {
    /// How long its content is, wherever that lies.
    pub fn content_length(&self) -> u64 {
        let apart = self.answer.blob().map(|blob| blob.length);
        apart.unwrap_or(self.answer.content.len() as u64)
    }
}

/// A committed sequence, the times of its calls, and those calls. Without calls, the range is empty and starts at
/// the number of the next one.
pub type CallRange = (Sequence, CallTimes, Range<u64>);

/// `None` for a batch without calls.
pub fn call_range(execution: &Execution) -> Option<CallRange> {
    let mut calls = execution.items.iter().filter_map(|it| match it.judgement {
        Judgement::Call(ordinal) => Some(ordinal),
        _ => None,
    });
    let first = calls.next()?;
    let last = calls.next_back().unwrap_or(first);
    Some((execution.sequence, execution.times, first..last + 1))
}

/// Every app call ever executed here, in order, for apps that are rebuilt by replay.
pub trait History: Send + Sync {
    /// At most `limit` executions from `sequence` on, ascending; empty past the last one. Items
    /// that did not call the app are left out.
    ///
    /// # Errors
    /// The ledger's; [`LedgerError::Pruned`] where bodies from there on were dropped.
    fn calls_from(&self, sequence: Sequence, limit: usize) -> Result<Vec<Execution>, LedgerError>;

    /// The sequence in which to look for a call first: it is that one's, or it lies before.
    ///
    /// # Errors
    /// The ledger's; [`LedgerError::Pruned`] for a call below the horizon.
    fn batch_of_call(&self, ordinal: u64) -> Result<Sequence, LedgerError>;

    /// At most `limit` sequences from `sequence` on, ascending, and fewer only at the end. Those
    /// without calls may be left out.
    fn call_ranges(&self, sequence: Sequence, limit: usize) -> Result<Vec<CallRange>, LedgerError> {
        let batches = self.calls_from(sequence, limit)?;
        Ok(batches.iter().filter_map(call_range).collect())
    }

    /// The last batch whose outcomes need not be kept any more. By default that is every batch.
    fn last_certified(&self) -> Sequence {
        Sequence(u64::MAX)
    }

    /// Whether a recent batch was certified before this replica learned of it. By default none was.
    fn was_fetched(&self, _sequence: Sequence) -> bool {
        false
    }
}
