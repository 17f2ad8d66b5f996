//! Which calls each sequence has, and at which times. That is known without its bodies.

use byzantine_base::runtime::tasks::lock;
use byzantine_consensus::{CallTimes, Sequence, SettledAnswer, UnixMillis};
use redb::{ReadTransaction, ReadableTable as _};

use super::entry::StoredEntry;
use super::history::CallRange;
use super::table::ENTRIES;
use super::{Ledger, Result};

impl Ledger {
    /// At most `limit` sequences from `first` on, also those without calls.
    pub fn call_ranges_from(&self, first: Sequence, limit: usize) -> Result<Vec<CallRange>> {
        let last = self.sequence();
        let read = self.read_through(last)?;
        let range = |sequence| {
            let entry = self.entry(&read, Sequence(sequence))?;
            let calls = SettledAnswer::calls_in(&entry.answers, entry.ordinal);
            let behavior = self.behavior_at(entry.sequence);
            let previous = self.time_before(&read, entry.sequence)?;
            let times = CallTimes::new(behavior, previous, entry.time, &calls);
            Ok((entry.sequence, times, calls))
        };
        (first.0..=last.0).take(limit).map(range).collect()
    }

    /// The behavior version that ordered a sequence. It is 1 until [`Ledger::sign_by`] is called.
    pub(super) fn behavior_at(&self, sequence: Sequence) -> u32 {
        let chain = lock(&self.chain);
        (chain.as_ref()).map_or(1, |it| it.at(sequence.0).http().behavior)
    }

    /// The agreed time of the previous sequence. If its entry is pruned, the anchor has that time.
    pub(super) fn time_before(
        &self,
        read: &ReadTransaction,
        sequence: Sequence,
    ) -> Result<UnixMillis> {
        let previous = sequence.previous();
        if let Some(bytes) = read.open_table(ENTRIES)?.get(previous.0)? {
            let time = StoredEntry::time_in(bytes.value());
            return time.ok_or_else(|| self.damaged("an entry cannot be read"));
        }
        let anchor = self.anchor();
        let time = (anchor.sequence == previous).then_some(anchor.time);
        time.ok_or_else(|| self.missing_entry(previous))
    }
}
