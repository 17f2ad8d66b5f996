//! Which calls each sequence has. That is known without its bodies.

use byzantine_consensus::Sequence;

use super::history::CallRange;
use super::{Ledger, Result};

impl Ledger {
    /// At most `limit` sequences from `first` on, also those without calls.
    pub(crate) fn call_ranges_from(&self, first: Sequence, limit: usize) -> Result<Vec<CallRange>> {
        let last = self.sequence();
        let read = self.read_through(last)?;
        let range = |sequence| {
            let entry = self.entry(&read, Sequence(sequence))?;
            let calls = entry.answers.iter().filter(|it| it.call.is_some()).count();
            let end = entry.ordinal + 1;
            Ok((entry.sequence, entry.time, end - calls as u64..end))
        };
        (first.0..=last.0).take(limit).map(range).collect()
    }
}
