//! The tree's nodes in the file. Hashes outlive their entries, in less space and not for ever.
//!
//! | Leaves | What is stored |
//! |---|---|
//! | From the tile of the horizon on | Every complete node |
//! | Below, down to the first hash | The leaves, packed; and the nodes from level 8 up |
//! | Below the first hash | What the path of a later leaf, or its tile, needs |

use std::ops::Range;

use byzantine_proof::Digest;
use byzantine_proof::tree::node_hash;
use redb::{ReadOnlyTable, ReadTransaction, ReadableTable as _, TableError, WriteTransaction};

use super::table::{Hash, LEAVES, NODES};
use super::{Ledger, Result};

/// Tree levels in a tile (C2SP tlog-tiles).
pub(super) const TILE_HEIGHT: u8 = 8;

/// Hashes in a tile.
pub(super) const TILE: u64 = 1 << TILE_HEIGHT;

/// Leaves for each row of [`LEAVES`]. The last of them stays in [`NODES`], because 127 hashes fill
/// a page of the store, and 128 would take two.
pub(super) const ROW: usize = 128;

/// About what the file takes for a leaf below the horizon.
pub(super) const PACKED_BYTES: u64 = 34;

/// Reads nodes. Neighboring leaves cost one lookup together.
struct Nodes {
    table: ReadOnlyTable<(u8, u64), Hash>,
    /// Absent until entries were pruned.
    leaves: Option<ReadOnlyTable<u64, &'static [u8]>>,
    row: Option<(u64, Vec<u8>)>,
}

impl Nodes {
    fn open(read: &ReadTransaction) -> Result<Self> {
        let leaves = match read.open_table(LEAVES) {
            Err(TableError::TableDoesNotExist(_)) => None,
            table => Some(table?),
        };
        Ok(Self {
            table: read.open_table(NODES)?,
            leaves,
            row: None,
        })
    }

    fn stored(&mut self, level: u8, index: u64) -> Result<Option<Digest>> {
        if level == 0
            && let Some(leaf) = self.packed(index)?
        {
            return Ok(Some(leaf));
        }
        let node = self.table.get((level, index))?;
        Ok(node.map(|hash| Digest::from_bytes(*hash.value())))
    }

    fn packed(&mut self, index: u64) -> Result<Option<Digest>> {
        let (Some(leaves), number) = (&self.leaves, index / ROW as u64) else {
            return Ok(None);
        };
        if self
            .row
            .as_ref()
            .is_none_or(|(cached, _)| *cached != number)
        {
            let row = leaves.get(number)?.map(|it| it.value().to_vec());
            self.row = Some((number, row.unwrap_or_default()));
        }
        let place = usize::try_from(index % ROW as u64).unwrap_or(ROW);
        let hashes = self.row.as_ref().map(|(_, row)| row.as_chunks().0);
        Ok(hashes.and_then(|it| it.get(place).copied().map(Digest::from_bytes)))
    }
}

impl Ledger {
    /// The hashes that `walk` gathers from the tree in the file.
    pub(super) fn hashes(
        &self,
        read: &ReadTransaction,
        walk: impl FnOnce(&mut dyn FnMut(u8, u64) -> Option<Digest>) -> Option<Vec<Digest>>,
    ) -> Result<Vec<Digest>> {
        gather(read, walk)?.ok_or_else(|| self.missing_node())
    }

    pub(super) fn missing_node(&self) -> super::LedgerError {
        self.damaged("a node of its tree is missing")
    }
}

/// What `walk` makes of the tree in the file. It is given `None` for a node that is not kept.
pub(super) fn gather<T>(
    read: &ReadTransaction,
    walk: impl FnOnce(&mut dyn FnMut(u8, u64) -> Option<Digest>) -> Option<T>,
) -> Result<Option<T>> {
    let (mut nodes, mut failed) = (Nodes::open(read)?, None);
    let mut stored = |level, index| {
        let node = nodes.stored(level, index);
        node.map_err(|error| failed = Some(error)).ok()?
    };
    let gathered = walk(&mut |level, index| derive(level, index, &mut stored));
    failed.map_or(Ok(gathered), Err)
}

/// A node as it is stored, or as it follows from the bottom of its tile.
pub(super) fn derive(
    level: u8,
    index: u64,
    stored: &mut impl FnMut(u8, u64) -> Option<Digest>,
) -> Option<Digest> {
    let node = stored(level, index);
    if node.is_some() || level.is_multiple_of(TILE_HEIGHT) {
        return node;
    }
    let left = derive(level - 1, 2 * index, stored)?;
    Some(node_hash(left, derive(level - 1, 2 * index + 1, stored)?))
}

/// The first hash of the tile that has this one.
pub(super) const fn tile_start(index: u64) -> u64 {
    index - index % TILE
}

/// Packs the leaves of whole tiles from `first_hash` on, and drops the tiles' other low nodes.
/// Returns whether all those leaves were there.
pub(super) fn pack(write: &WriteTransaction, tiles: Range<u64>, first_hash: u64) -> Result<bool> {
    let mut nodes = write.open_table(NODES)?;
    let first = first_hash.clamp(tiles.start, tiles.end);
    let rows = nodes.range((0, first)..(0, tiles.end))?;
    let hashes = rows.map(|row| Ok(Digest::from_bytes(*row?.1.value())));
    let hashes = hashes.collect::<Result<Vec<_>>>()?;
    for level in 0..TILE_HEIGHT {
        let low = (level, tiles.start >> level)..(level, tiles.end >> level);
        nodes.retain_in(low, |_, _| false)?;
    }
    drop(nodes);
    store_packed(write, first, &hashes)?;
    Ok(first + hashes.len() as u64 == tiles.end)
}

/// Stores the leaves of whole tiles that begin at `first`.
pub(super) fn store_packed(write: &WriteTransaction, first: u64, hashes: &[Digest]) -> Result<()> {
    let (mut nodes, mut leaves) = (write.open_table(NODES)?, write.open_table(LEAVES)?);
    let rows = hashes.as_chunks::<ROW>().0;
    for (start, [packed @ .., last]) in (first..).step_by(ROW).zip(rows) {
        let packed = packed.map(|it| *it.as_bytes());
        leaves.insert(start / ROW as u64, packed.as_flattened())?;
        nodes.insert((0, start + ROW as u64 - 1), last.as_bytes())?;
    }
    Ok(())
}

/// Drops what only the leaves below `first_hash`, the start of a tile, need.
pub(super) fn trim(write: &WriteTransaction, first_hash: u64) -> Result<()> {
    let mut leaves = write.open_table(LEAVES)?;
    leaves.retain_in(..first_hash / ROW as u64, |_, _| false)?;
    let mut nodes = write.open_table(NODES)?;
    for level in (0..64).take_while(|level| first_hash >> level > 0) {
        let index = first_hash >> level;
        let kept = match level % TILE_HEIGHT {
            0 => tile_start(index),
            _ => index & !1,
        };
        nodes.retain_in((level, 0)..(level, kept), |_, _| false)?;
    }
    Ok(())
}
