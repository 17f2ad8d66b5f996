//! The bounds of a ledger whose history is `Bounded`: its shares of the volume, and its archive.

use byzantine_base::config::limits::{BODIES_SHARE, HASHES_SHARE};
use byzantine_base::runtime::tasks::lock;
use byzantine_consensus::Sequence;
use redb::{ReadableTable as _, TableError, WriteTransaction};

use super::table::USAGE;
use super::tree::{PACKED_BYTES, TILE};
use super::{Ledger, Result};

/// What a ledger is told after it was opened. None of it is stored.
#[derive(Default)]
pub(super) struct Bound {
    /// The size of its volume, if it is bounded.
    volume: Option<u64>,
    archive: Option<Archive>,
    is_stranded: bool,
}

#[derive(Default)]
struct Archive {
    /// Nothing above this is pruned.
    last: Sequence,
    is_awaited: bool,
    error: Option<String>,
}

impl Ledger {
    /// From now on [`Self::prune_entries`] prunes, and shares are those of a volume of this size.
    pub fn bound(&self, volume_bytes: u64) {
        lock(&self.bound).volume = Some(volume_bytes);
    }

    /// Whether it prunes entries.
    pub fn is_bounded(&self) -> bool {
        lock(&self.bound).volume.is_some()
    }

    /// Whether the sequences that have bodies take more than their share of the volume. Those that
    /// were appended before the ledger was first bounded do not count.
    pub fn exceeds_share(&self) -> Result<bool> {
        let Some(volume) = lock(&self.bound).volume else {
            return Ok(false);
        };
        let read = self.database.begin_read()?;
        let usage = match read.open_table(USAGE) {
            Err(TableError::TableDoesNotExist(_)) => return Ok(false),
            table => table?,
        };
        let mut totals = usage.range(self.first_bodies().0..)?;
        let (Some(first), Some(last)) = (totals.next(), totals.next_back()) else {
            return Ok(false);
        };
        Ok(last?.1.value().saturating_sub(first?.1.value()) > volume / BODIES_SHARE)
    }

    /// Records that the sequences up to `last` have added so many bytes.
    pub(super) fn count_usage(
        &self,
        write: &WriteTransaction,
        last: u64,
        bytes: u64,
    ) -> Result<()> {
        if self.is_bounded() {
            let mut usage = write.open_table(USAGE)?;
            let total = usage.last()?.map_or(0, |(_, total)| total.value());
            usage.insert(last, total.saturating_add(bytes))?;
        }
        Ok(())
    }

    /// The first leaf whose hash fits into the volume. It starts a tile.
    pub(super) fn first_fitting_hash(&self) -> u64 {
        let volume = lock(&self.bound).volume.unwrap_or(u64::MAX);
        let fitting = volume / HASHES_SHARE / PACKED_BYTES;
        let first = self.head().0.saturating_sub(fitting);
        first.next_multiple_of(TILE)
    }

    /// From now on nothing above `last` is pruned, because the archive lacks it.
    pub fn set_archived(&self, last: Sequence) {
        lock(&self.bound).archive = Some(Archive {
            last,
            ..Archive::default()
        });
    }

    /// Why the archive cannot be written, while that is so.
    pub fn archive_error(&self) -> Option<String> {
        lock(&self.bound).archive.as_ref()?.error.clone()
    }

    pub(crate) fn set_archive_error(&self, error: Option<String>) {
        lock(&self.bound).archive.get_or_insert_default().error = error;
    }

    /// Whether something would be pruned if the archive had it.
    pub(crate) fn awaits_archive(&self) -> bool {
        let bound = lock(&self.bound);
        bound.archive.as_ref().is_some_and(|it| it.is_awaited)
    }

    /// As much of `wanted` as the archive has, if there is one.
    pub(super) fn archived_of(&self, wanted: Sequence) -> Sequence {
        let mut bound = lock(&self.bound);
        let Some(archive) = &mut bound.archive else {
            return wanted;
        };
        archive.is_awaited |= wanted > archive.last;
        wanted.min(archive.last)
    }

    /// Whether its peers have pruned its next entry, and it may not do without that.
    pub fn is_stranded(&self) -> bool {
        lock(&self.bound).is_stranded
    }

    /// Records whether the peers have pruned an entry that this replica needs next.
    pub fn set_stranded(&self, is_stranded: bool) {
        lock(&self.bound).is_stranded = is_stranded;
    }
}
