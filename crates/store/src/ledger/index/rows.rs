//! One table of the index, and its rows that are only in memory.

use std::collections::BTreeMap;

use byzantine_consensus::{Remembered, RequestId, Sequence, UnixMillis};
use byzantine_proof::Digest;
use redb::{
    Database, ReadOnlyTable, ReadableDatabase as _, ReadableTable as _, Table, WriteTransaction,
};

use super::schedule::{BUCKETS, bucket};
use crate::ledger::Result;
use crate::ledger::table::{Hash, IndexTable, Row};

/// Rows that are checked for expiry with each new one. About one in so many has then expired.
const SWEPT_PER_ROW: usize = 4;

/// Places for names that were not found. A new request is looked up when it arrives, and again when it runs.
const ABSENT_PLACES: usize = 4096;

pub(super) struct Rows {
    table: IndexTable,
    /// By bucket. A row here is newer than the table's row of the same name.
    recent: Vec<BTreeMap<Digest, Remembered>>,
    /// Names that have no row, each at its [`place`].
    absent: Vec<Option<Digest>>,
    /// Open from one write to the next, since each request is looked up.
    open: Option<ReadOnlyTable<Hash, Row>>,
}

impl Rows {
    pub(super) fn new(table: IndexTable) -> Self {
        Self {
            table,
            recent: vec![BTreeMap::new(); BUCKETS],
            absent: vec![None; ABSENT_PLACES],
            open: None,
        }
    }

    pub(super) fn insert(&mut self, name: Digest, leaf: Remembered) {
        self.absent[place(&name)].take_if(|absent| *absent == name);
        self.recent[usize::from(bucket(&name))].insert(name, leaf);
    }

    /// The newest leaf under a name; it may have expired.
    pub(super) fn find(&mut self, file: &Database, name: &Digest) -> Result<Option<Remembered>> {
        if self.absent[place(name)] == Some(*name) {
            return Ok(None);
        }
        if let Some(leaf) = self.recent[usize::from(bucket(name))].get(name) {
            return Ok(Some(*leaf));
        }
        let table = match &mut self.open {
            Some(table) => table,
            closed => closed.insert(file.begin_read()?.open_table(self.table)?),
        };
        let row = table.get(name.as_bytes())?;
        if row.is_none() {
            self.absent[place(name)] = Some(*name);
        }
        Ok(row.map(|row| remembered(row.value())))
    }

    /// Writes the recent rows of `buckets`, and drops some rows that have expired at `now`.
    pub(super) fn write(
        &mut self,
        write: &WriteTransaction,
        buckets: &[u8],
        now: UnixMillis,
        from: Digest,
    ) -> Result<()> {
        self.open = None;
        let mut table = write.open_table(self.table)?;
        let due = buckets.iter().map(|it| &self.recent[usize::from(*it)]);
        let count: usize = due.clone().map(BTreeMap::len).sum();
        sweep(&mut table, now, from, SWEPT_PER_ROW * (count + 1))?;
        for (name, leaf) in due.flatten() {
            let row = (
                leaf.id.0.as_bytes(),
                leaf.sequence.0,
                leaf.index,
                leaf.until.0,
            );
            table.insert(name.as_bytes(), row)?;
        }
        Ok(())
    }

    /// Frees the rows of buckets that the table has now.
    pub(super) fn release(&mut self, buckets: &[u8]) {
        for bucket in buckets {
            self.recent[usize::from(*bucket)].clear();
        }
    }

    #[cfg(test)]
    pub(super) fn in_memory(&self) -> usize {
        self.recent.iter().map(BTreeMap::len).sum()
    }
}

fn place(name: &Digest) -> usize {
    let [.., high, low] = *name.as_bytes();
    usize::from(u16::from_be_bytes([high, low])) % ABSENT_PLACES
}

/// Checks `count` neighboring rows. They share pages; in the order of expiry each would cost one.
fn sweep(
    table: &mut Table<'_, Hash, Row>,
    now: UnixMillis,
    from: Digest,
    count: usize,
) -> Result<()> {
    let (from, mut passed) = (from.as_bytes(), Vec::new());
    let rows = table.range(from..)?.chain(table.range(..from)?);
    for row in rows.take(count) {
        let (name, row) = row?;
        if remembered(row.value()).until < now {
            passed.push(*name.value());
        }
    }
    for name in &passed {
        table.remove(name)?;
    }
    Ok(())
}

fn remembered((id, sequence, index, until): (&[u8; 32], u64, u32, u64)) -> Remembered {
    Remembered {
        id: RequestId(Digest::from_bytes(*id)),
        sequence: Sequence(sequence),
        index,
        until: UnixMillis(until),
    }
}
