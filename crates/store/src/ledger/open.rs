//! Opening: the file must be this replica's and agree with itself.

use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use byzantine_consensus::LedgerState;
use byzantine_proof::tree::Frontier;
use byzantine_proof::{Membership, ReplicaId};
use redb::{ReadTransaction, ReadableTable as _};

use super::Ledger;
use super::entry::StoredEntry;
use super::store::Store;
use super::table::{
    BOUNDED_FORMAT, DEFERRED_FORMAT, ENTRIES, FACTS, FIRST_BODIES, FORMAT, FORMAT_FACT,
};
use super::tail::{Tail, edge};
use super::writeback::Writeback;
use super::{LedgerError, Result, integrity};

impl Ledger {
    /// Opens the ledger of `replica`, or makes an empty one.
    pub fn open(path: &Path, membership: Arc<Membership>, replica: ReplicaId) -> Result<Self> {
        Self::open_checking(path, membership, replica, u64::MAX)
    }

    /// Like `open`, but a file of more than `foreground_bytes` is checked in the background. If it
    /// is corrupt, [`Self::shorten_tail`] fails from then on.
    pub(crate) fn open_checking(
        path: &Path,
        membership: Arc<Membership>,
        replica: ReplicaId,
        foreground_bytes: u64,
    ) -> Result<Self> {
        let (database, verdict) = integrity::open(path, foreground_bytes)?;
        let ledger = Self {
            path: path.to_owned(),
            database: Store::new(database),
            verdict,
            writeback: Mutex::new(Writeback::start(path).map_err(redb::StorageError::Io)?),
            membership,
            chain: Mutex::default(),
            bodies: AtomicU64::new(0),
            spare: AtomicU64::new(0),
            tail: Mutex::default(),
            start: Mutex::default(),
            bound: Mutex::default(),
            held: Mutex::default(),
            is_rewriting: Arc::default(),
            end: Mutex::default(),
        };
        let format = ledger.claim(replica)?;
        if format == BOUNDED_FORMAT {
            ledger.find_start(&*ledger.database.begin_read()?)?;
        }
        ledger.find_end()?;
        if format != FORMAT {
            ledger.restore_deferred()?;
        }
        Ok(ledger)
    }

    /// Gives what its file does not need back to the disk. This takes a while.
    pub fn compact(&mut self) -> Result<()> {
        self.database.compact()?;
        self.spare.store(0, Ordering::Relaxed);
        Ok(())
    }

    /// Writes whose ledger it is, or checks that. Returns its format.
    fn claim(&self, replica: ReplicaId) -> Result<String> {
        let owner = format!("replica {replica} of {}", self.membership.origin());
        let write = self.database.begin_write()?;
        let (format, found) = {
            let mut facts = write.open_table(FACTS)?;
            let format = settle_fact(&mut facts, FORMAT_FACT, FORMAT)?;
            (format, settle_fact(&mut facts, "owner", &owner)?)
        };
        let path = self.path.clone();
        if ![FORMAT, DEFERRED_FORMAT, BOUNDED_FORMAT].contains(&format.as_str()) {
            let (found, expected) = (format, BOUNDED_FORMAT);
            return Err(LedgerError::Format {
                path,
                found,
                expected,
            });
        }
        if found != owner {
            let expected = owner;
            return Err(LedgerError::Foreign {
                path,
                found,
                expected,
            });
        }
        // The first write makes all tables.
        if write.list_tables()?.count() == 1 {
            self.commit(write, &mut Tail::default())?;
        }
        Ok(format)
    }

    /// Finds the end and checks that the tree belongs to it.
    fn find_end(&self) -> Result<()> {
        let read = self.database.begin_read()?;
        let bodies = self.fact(&read, FIRST_BODIES)?.unwrap_or(0);
        self.bodies.store(bodies, Ordering::Release);
        let entries = read.open_table(ENTRIES)?;
        let Some((sequence, bytes)) = entries.last()? else {
            self.advance(self.anchor());
            return Ok(());
        };
        let entry: StoredEntry = self.decoded(bytes.value(), "its last entry cannot be read")?;
        let frontier = self.frontier(&read, entry.size)?;
        if sequence.value() != entry.sequence.0 || frontier.root() != entry.root {
            return Err(self.damaged("its tree does not match its last entry"));
        }
        let certificate = self.covering(&read, entry.sequence)?;
        self.advance(LedgerState {
            sequence: entry.sequence,
            time: entry.time,
            ordinal: entry.ordinal,
            frontier,
            checkpoint: Some(self.checkpoint(&read, certificate)?),
        });
        Ok(())
    }

    pub(super) fn frontier(&self, read: &ReadTransaction, size: u64) -> Result<Frontier> {
        let hashes = self.hashes(read, |node| {
            edge(size)
                .map(|(level, index)| node(level, index))
                .collect()
        })?;
        let frontier = Frontier::from_parts(size, hashes);
        frontier.map_err(|_| self.damaged("its size is invalid"))
    }

    /// A number among the facts.
    pub(super) fn fact(&self, read: &ReadTransaction, name: &str) -> Result<Option<u64>> {
        let facts = read.open_table(FACTS)?;
        let Some(bytes) = facts.get(name)? else {
            return Ok(None);
        };
        let number = <[u8; 8]>::try_from(bytes.value());
        let number = number.map_err(|_| self.damaged("its metadata cannot be read"))?;
        Ok(Some(u64::from_be_bytes(number)))
    }
}

/// Writes a fact into a new ledger; returns what stands there.
fn settle_fact(
    facts: &mut redb::Table<'_, &'static str, &'static [u8]>,
    name: &str,
    value: &str,
) -> Result<String> {
    let found = facts.get(name)?;
    let found = found.map(|bytes| String::from_utf8_lossy(bytes.value()).into_owned());
    if found.is_none() {
        facts.insert(name, value.as_bytes())?;
    }
    Ok(found.unwrap_or_else(|| value.to_owned()))
}
