//! Where a ledger begins: at sequence 1, or above its *horizon*.

use byzantine_base::runtime::tasks::lock;
use byzantine_consensus::{CheckpointCertificate, LedgerState, Sequence, UnixMillis};
use redb::{ReadTransaction, ReadableTable as _, WriteTransaction};

use super::table::{BOUNDED_FORMAT, FACTS, FORMAT_FACT, START};
use super::{Ledger, LedgerError, Result};

/// What a ledger knows of the part of the log that it lacks.
#[derive(Clone, Default)]
pub(super) struct Start {
    /// The log at the horizon. It is the empty log if nothing is pruned.
    pub(super) anchor: LedgerState,
    /// The first leaf whose hash is kept. It starts a tile, or else is the first after the anchor's
    /// tile began without it.
    pub(super) first_hash: u64,
    /// Rule 65: the expiry of the last anchor that it has adopted.
    pub(super) lacks_keys_until: Option<UnixMillis>,
    /// Whether its peers are still to be asked for the hashes below `first_hash`.
    pub(super) fetches_hashes: bool,
}

/// The fact [`START`], in the order of the fields above.
type Stored = (CheckpointCertificate, u64, Option<UnixMillis>, bool);

impl Ledger {
    /// The last sequence whose entry was pruned; 0 if the ledger has them all.
    pub fn horizon(&self) -> Sequence {
        lock(&self.start).anchor.sequence
    }

    /// The log at the horizon, with its certificate.
    pub fn anchor(&self) -> LedgerState {
        lock(&self.start).anchor.clone()
    }

    /// The size of the smallest tree for which it is sure to have a consistency proof.
    pub fn oldest_provable_size(&self) -> u64 {
        lock(&self.start).first_hash.max(1)
    }

    /// Rule 65: the last agreed time at which a request that it lacks may be remembered, if its
    /// own time has not passed that.
    pub fn lacks_keys_until(&self) -> Option<UnixMillis> {
        let expiry = lock(&self.start).lacks_keys_until;
        expiry.filter(|it| *it >= self.time())
    }

    pub(super) fn start(&self) -> Start {
        lock(&self.start).clone()
    }

    /// The error for a sequence whose entry is not in the file.
    pub(super) fn missing_entry(&self, sequence: Sequence) -> LedgerError {
        if (Sequence(1)..=self.horizon()).contains(&sequence) {
            let (asked, first) = (sequence.0, self.first_bodies().0);
            return LedgerError::Pruned { asked, first };
        }
        self.damaged("an entry is missing")
    }

    /// The error for a node that is not in the file, and that the tree of `size` leaves needs.
    pub(super) fn missing_hash(&self, size: u64) -> LedgerError {
        match lock(&self.start).first_hash {
            oldest if size < oldest => LedgerError::Expired { oldest },
            _ => self.missing_node(),
        }
    }

    /// Writes a new start. Readers see it before the transaction ends, so that none of them takes
    /// what is pruned for damage.
    pub(super) fn move_start(&self, write: &WriteTransaction, start: Start) -> Result<()> {
        let checkpoint = start.anchor.checkpoint.clone();
        let stored: Stored = (
            checkpoint.ok_or_else(|| self.damaged("its horizon has no certificate"))?,
            start.first_hash,
            start.lacks_keys_until,
            start.fetches_hashes,
        );
        let mut facts = write.open_table(FACTS)?;
        facts.insert(FORMAT_FACT, BOUNDED_FORMAT.as_bytes())?;
        facts.insert(START, borsh::to_vec(&stored)?.as_slice())?;
        *lock(&self.start) = start;
        Ok(())
    }

    /// Reads the start of a ledger that has a horizon.
    pub(super) fn find_start(&self, read: &ReadTransaction) -> Result<()> {
        let what = "its horizon cannot be read";
        let table = read.open_table(FACTS)?;
        let bytes = table.get(START)?;
        let bytes = bytes.ok_or_else(|| self.damaged(what))?;
        let (checkpoint, first_hash, lacks_keys_until, fetches_hashes): Stored =
            self.decoded(bytes.value(), what)?;
        *lock(&self.start) = Start {
            anchor: LedgerState::stored(checkpoint).ok_or_else(|| self.damaged(what))?,
            first_hash,
            lacks_keys_until,
            fetches_hashes,
        };
        Ok(())
    }
}
