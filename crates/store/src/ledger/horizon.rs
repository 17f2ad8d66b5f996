//! Moves the horizon: by pruning old entries, or by adopting an anchor in place of all of them.

use std::sync::atomic::Ordering;

use byzantine_base::runtime::tasks::lock;
use byzantine_consensus::limits::WINDOW;
use byzantine_consensus::{LedgerState, Sequence, UnixMillis};
use byzantine_proof::Digest;
use byzantine_recovery::key_expiry;
use redb::{
    Durability, ReadTransaction, ReadableTable as _, ReadableTableMetadata as _, WriteTransaction,
};

use super::start::Start;
use super::table::{
    ANSWERS, BLOBS, CALLS, CHECKPOINTS, ENTRIES, LEAVES, NODES, REFUSALS, REQUESTS, USAGE,
};
use super::tail::{edge, entry_bytes};
use super::tree::{self, PACKED_BYTES, TILE, tile_start};
use super::{Ledger, LedgerError, Result};

/// A step ends at the first certificate after so many leaves, so that no client waits for long.
const LEAVES_AT_ONCE: u64 = 2048;

/// The most hashes that one step drops.
const HASHES_AT_ONCE: u64 = 256 * TILE;

/// What a row of the index takes in a half-filled page.
const INDEX_ROW_BYTES: u64 = 170;

/// What one step of pruning has done.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PrunedEntries {
    /// Whether another step may prune more at once.
    pub has_more: bool,
    /// The large bodies that nothing names once the step is durable.
    pub released: Vec<Digest>,
}

/// The next horizon.
struct Step {
    horizon: Sequence,
    /// What the entries up to it take.
    bytes: u64,
    is_full: bool,
}

impl Ledger {
    /// Rule 63: prunes some of the entries that nothing needs any more, if the ledger is
    /// [bounded](Self::bound) and [knows its configurations](Self::sign_by). It is durable with what
    /// is made durable next, and changes the file's format for good.
    pub fn prune_entries(&self) -> Result<PrunedEntries> {
        let (_held, copied) = self.unheld();
        let Some((step, anchor)) = self.next_horizon(copied, self.time())? else {
            return Ok(PrunedEntries::default());
        };
        self.defer_index()?;
        let mut tail = lock(&self.tail);
        let mut write = self.database.begin_write()?;
        write.set_durability(Durability::None)?;
        let (before, size) = (self.start(), anchor.frontier.size());
        let first_hash = self.shrink_tree(&write, &before, size)?;
        let released = drop_entries(&write, step.horizon, self.first_bodies())?;
        let packed = (size - before.anchor.frontier.size()) * PACKED_BYTES;
        let trimmed = (first_hash - before.first_hash) * PACKED_BYTES;
        let start = Start {
            anchor,
            first_hash,
            ..before
        };
        self.move_start(&write, start)?;
        self.commit(write, &mut tail)?;
        let freed = (step.bytes + trimmed).saturating_sub(packed);
        self.spare.fetch_add(freed, Ordering::Relaxed);
        Ok(PrunedEntries {
            has_more: step.is_full,
            released,
        })
    }

    /// Rule 64: drops everything, and continues durably at a [proved](LedgerState::proved) anchor
    /// beyond its end. Returns the large bodies that it named.
    pub fn adopt(&self, anchor: LedgerState) -> Result<Vec<Digest>> {
        let (last, found) = (self.sequence().0, anchor.sequence.0);
        let expiry = self.key_expiry(anchor.sequence, anchor.time);
        let certificate = anchor.checkpoint.as_ref().map(|it| &it.certificate);
        let (Some(certificate), Some(expiry), true) = (certificate, expiry, found > last) else {
            return Err(LedgerError::Gap { last, found });
        };
        self.defer_index()?;
        let mut tail = lock(&self.tail);
        self.flush(&mut tail)?;
        let mut write = self.database.begin_write()?;
        write.set_quick_repair(true);
        let released = release_blobs(&write, anchor.sequence)?;
        let kept = drop_tables(&write)?;
        let (tree, certificate) = (&anchor.frontier, borsh::to_vec(certificate)?);
        let mut nodes = write.open_table(NODES)?;
        for (place, hash) in edge(tree.size()).zip(tree.hashes()) {
            nodes.insert(place, hash.as_bytes())?;
        }
        drop(nodes);
        write
            .open_table(CHECKPOINTS)?
            .insert(found, certificate.as_slice())?;
        let start = Start {
            first_hash: tree.size(),
            lacks_keys_until: Some(expiry),
            fetches_hashes: true,
            anchor: anchor.clone(),
        };
        self.bodies.store(found + 1, Ordering::Release);
        self.move_start(&write, start)?;
        self.advance(anchor);
        self.commit(write, &mut tail)?;
        let spare = self.allocated_bytes().saturating_sub(kept);
        self.spare.store(spare, Ordering::Relaxed);
        Ok(released)
    }

    /// Whether entries would be pruned if the agreed time were `time`, and are not now.
    pub fn awaits_time(&self, time: UnixMillis) -> Result<bool> {
        let (_held, copied) = self.unheld();
        let moves = |now| Ok::<_, LedgerError>(self.next_horizon(copied, now)?.is_some());
        Ok(!moves(self.time())? && moves(time)?)
    }

    fn key_expiry(&self, sequence: Sequence, time: UnixMillis) -> Option<UnixMillis> {
        Some(key_expiry(lock(&self.chain).as_ref()?, sequence, time))
    }

    fn next_horizon(
        &self,
        copied: Sequence,
        now: UnixMillis,
    ) -> Result<Option<(Step, LedgerState)>> {
        let bare = self.first_bodies().previous().min(copied);
        if !self.is_bounded() || bare <= self.horizon() {
            return Ok(None);
        }
        let read = self.read_through(bare + WINDOW)?;
        let Some(step) = self.next_step(&read, bare, now)? else {
            return Ok(None);
        };
        let checkpoint = self.checkpoint(&read, self.covering(&read, step.horizon)?)?;
        let anchor = LedgerState::stored(checkpoint);
        let anchor = anchor.ok_or_else(|| self.damaged("its tree does not match a certificate"))?;
        Ok(Some((step, anchor)))
    }

    /// `bare` is the last sequence without bodies. The last call up to it stays, because its leaf
    /// names the state of a snapshot from there.
    fn next_step(
        &self,
        read: &ReadTransaction,
        bare: Sequence,
        now: UnixMillis,
    ) -> Result<Option<Step>> {
        let calls = self.entry(read, bare)?.ordinal;
        let (entries, checkpoints) = (read.open_table(ENTRIES)?, read.open_table(CHECKPOINTS)?);
        let (mut step, mut leaves, mut bytes) = (None, 0, 0);
        for row in entries.range(self.horizon().next().0..=bare.0)? {
            let entry = self.stored(row?.1.value())?;
            if entry.ordinal >= calls || entry.answers.iter().any(|it| it.until >= now) {
                break;
            }
            leaves += entry.size - entry.size_before;
            bytes += entry_bytes(&entry.batch, &entry.batch_leaf, &entry.answers) as u64;
            let horizon = entry.sequence;
            if checkpoints.get(horizon.0)?.is_none() {
                continue;
            }
            let expiry = self.key_expiry(horizon, entry.time);
            if expiry.is_none_or(|it| it >= now) || self.archived_of(horizon) < horizon {
                break;
            }
            let is_full = leaves >= LEAVES_AT_ONCE;
            step = Some(Step {
                horizon,
                bytes,
                is_full,
            });
            if is_full {
                break;
            }
        }
        Ok(step)
    }

    /// Packs the tiles that end within `size` leaves, and drops the oldest ones that do not fit.
    /// Returns the first hash that is kept.
    fn shrink_tree(&self, write: &WriteTransaction, before: &Start, size: u64) -> Result<u64> {
        let tiles = tile_start(before.anchor.frontier.size())..tile_start(size);
        if tiles.is_empty() {
            return Ok(before.first_hash);
        }
        let (packed, whole) = (tiles.end, before.first_hash.next_multiple_of(TILE));
        if !tree::pack(write, tiles, whole)? {
            return Err(self.missing_node());
        }
        let most = packed.min(whole + HASHES_AT_ONCE);
        let first_hash = self.first_fitting_hash().clamp(whole, most);
        if first_hash > whole {
            tree::trim(write, first_hash)?;
        }
        Ok(first_hash)
    }
}

/// The horizon's certificate stays. Bodies are found here only if a state transfer has passed them.
fn drop_entries(
    write: &WriteTransaction,
    Sequence(horizon): Sequence,
    first_bodies: Sequence,
) -> Result<Vec<Digest>> {
    let mut entries = write.open_table(ENTRIES)?;
    entries.retain_in(..=horizon, |_, _| false)?;
    let mut checkpoints = write.open_table(CHECKPOINTS)?;
    checkpoints.retain_in(..horizon, |_, _| false)?;
    let mut usage = write.open_table(USAGE)?;
    usage.retain_in(..=horizon, |_, _| false)?;
    let mut requests = write.open_table(REQUESTS)?;
    if requests.range(..=horizon)?.next().is_none() {
        return Ok(Vec::new());
    }
    requests.retain_in(..=horizon, |_, _| false)?;
    let mut answers = write.open_table(ANSWERS)?;
    answers.retain_in(..=(horizon, u32::MAX), |_, _| false)?;
    release_blobs(write, first_bodies)
}

/// Forgets the large bodies that no sequence from `first` on names, and returns them.
fn release_blobs(write: &WriteTransaction, first: Sequence) -> Result<Vec<Digest>> {
    let mut released = Vec::new();
    write.open_table(BLOBS)?.retain(|digest, last| {
        released.extend((last < first.0).then(|| Digest::from_bytes(*digest)));
        last >= first.0
    })?;
    Ok(released)
}

/// The index stays: its rows have expired by the time that anything is judged. Returns about how
/// many bytes it takes.
fn drop_tables(write: &WriteTransaction) -> Result<u64> {
    write.delete_table(ENTRIES)?;
    write.delete_table(REQUESTS)?;
    write.delete_table(ANSWERS)?;
    write.delete_table(CHECKPOINTS)?;
    write.delete_table(NODES)?;
    write.delete_table(LEAVES)?;
    write.delete_table(USAGE)?;
    let rows = write.open_table(CALLS)?.len()? + write.open_table(REFUSALS)?.len()?;
    Ok(rows * INDEX_ROW_BYTES)
}
