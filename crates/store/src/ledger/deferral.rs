//! Starts to defer the index of keys, and restores its deferred rows when the ledger is opened.

use byzantine_base::runtime::tasks::lock;
use redb::ReadableTable as _;

use super::index::Schedule;
use super::table::{DEFERRED_FORMAT, ENTRIES, FACTS, FORMAT_FACT, INDEXED};
use super::{Ledger, Result};

impl Ledger {
    /// From now on, writes new idempotency keys to the file in groups, which keeps appending fast
    /// as their number grows. This changes the file's format for good: release `c1146d4` rejects it.
    pub fn defer_index(&self) -> Result<()> {
        let mut tail = lock(&self.tail);
        if tail.index.is_deferred() {
            return Ok(());
        }
        self.flush(&mut tail)?;
        let mut write = self.database.begin_write()?;
        write.set_quick_repair(true);
        let format = DEFERRED_FORMAT.as_bytes();
        write.open_table(FACTS)?.insert(FORMAT_FACT, format)?;
        tail.index.defer(Schedule::complete(self.sequence()));
        self.commit(write, &mut tail)
    }

    /// Reads the rows that the index's tables lack from the last entries.
    pub(super) fn restore_deferred(&self) -> Result<()> {
        let read = self.database.begin_read()?;
        let facts = read.open_table(FACTS)?;
        let bytes = facts.get(INDEXED)?;
        let schedule = bytes.and_then(|it| Schedule::decode(it.value(), self.sequence()));
        let schedule = schedule.ok_or_else(|| self.damaged("its metadata cannot be read"))?;
        let entries = read.open_table(ENTRIES)?;
        let deferred = entries.range(schedule.first_deferred().0..)?;
        let mut tail = lock(&self.tail);
        tail.index.defer(schedule);
        for item in deferred {
            let entry = self.stored(item?.1.value())?;
            tail.index.add(entry.sequence, &entry.answers);
        }
        Ok(())
    }
}
