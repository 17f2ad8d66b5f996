//! Where the leaves of remembered requests are, by a hash: the newest in memory, the rest in a table.

use std::collections::BTreeMap;

use byzantine_consensus::{Remembered, RequestId, Sequence, UnixMillis};
use byzantine_proof::Digest;
use redb::{
    Database, ReadOnlyTable, ReadableDatabase as _, ReadableTable as _, Table, WriteTransaction,
};

use super::Result;
use super::table::{Hash, IndexTable, Row};

/// Rows that are checked for their end with each new one. About one in so many is then past it.
const SWEPT_PER_ROW: usize = 4;

/// One index.
pub(super) struct Index {
    table: IndexTable,
    recent: BTreeMap<Digest, Remembered>,
    /// Open from one write to the next, since each request is looked up.
    open: Option<ReadOnlyTable<Hash, Row>>,
}

impl Index {
    pub(super) const fn new(table: IndexTable) -> Self {
        Self {
            table,
            recent: BTreeMap::new(),
            open: None,
        }
    }

    pub(super) fn insert(&mut self, name: Digest, leaf: Remembered) {
        self.recent.insert(name, leaf);
    }

    /// The newest leaf under a name; its time may have passed.
    pub(super) fn find(
        &mut self,
        database: &Database,
        name: &Digest,
    ) -> Result<Option<Remembered>> {
        if let Some(leaf) = self.recent.get(name) {
            return Ok(Some(*leaf));
        }
        let table = match &mut self.open {
            Some(table) => table,
            closed => closed.insert(database.begin_read()?.open_table(self.table)?),
        };
        Ok(table
            .get(name.as_bytes())?
            .map(|row| remembered(row.value())))
    }

    /// Writes the recent rows, and drops some that the agreed time `now` has passed, beginning at
    /// the arbitrary name `from`.
    pub(super) fn write(
        &mut self,
        write: &WriteTransaction,
        now: UnixMillis,
        from: Digest,
    ) -> Result<()> {
        self.open = None;
        let mut table = write.open_table(self.table)?;
        sweep(
            &mut table,
            now,
            from,
            SWEPT_PER_ROW * (self.recent.len() + 1),
        )?;
        for (name, leaf) in &self.recent {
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
}

/// Checks `count` neighbouring rows. They share pages; in the order of their ends each would cost one.
fn sweep(
    table: &mut Table<'_, Hash, Row>,
    now: UnixMillis,
    from: Digest,
    count: usize,
) -> Result<()> {
    let (from, mut passed) = (from.as_bytes(), Vec::new());
    let rows = table
        .range::<&[u8; 32]>(from..)?
        .chain(table.range::<&[u8; 32]>(..from)?);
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
