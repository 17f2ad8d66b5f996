//! The journal as the core sees it, and what it held at the start.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use byzantine_base::config::limits::JOURNAL_BYTES;
use byzantine_base::error::SidecarError;
use byzantine_consensus::limits::extended_frame_bytes;
use byzantine_consensus::{Abstention, Record};
use byzantine_journal::{Journal, JournalError, Limits, RealDisk};
use byzantine_proof::MAX_MEMBERS;
use prometheus::Histogram;

use crate::blobs::BlobStore;

/// By how much it grows before it is renewed, however few sequences it holds.
const GROWTH_BYTES: u64 = 24 << 20;

/// A segment; journals of new services are no longer than they need be.
const SEGMENT_BYTES: u64 = 16 << 20;

/// The journal of one replica.
pub struct JournalLog {
    journal: Journal<RealDisk>,
    directory: PathBuf,
    blobs: Arc<BlobStore>,
    /// How long it was when it was last compacted.
    base_bytes: u64,
    fsync: Histogram,
}

impl JournalLog {
    /// Opens the journal in `directory` and reads it back; `fsync` takes the time of every sync.
    ///
    /// # Errors
    /// [`SidecarError::Journal`]; [`Opening::Lost`] is none.
    pub fn open(
        directory: &Path,
        members: usize,
        blobs: Arc<BlobStore>,
        fsync: Histogram,
    ) -> Result<Opening, SidecarError> {
        let disk = RealDisk::open(directory).map_err(|error| journal_failed(directory, error))?;
        let (journal, recovered) = match Journal::open(disk, limits(members)) {
            Ok(opened) => opened,
            Err(damage @ JournalError::Damaged { .. }) => {
                return Ok(Opening::Lost(damage.to_string()));
            }
            Err(error) => return Err(journal_failed(directory, error)),
        };
        if let Some(torn) = &recovered.cut {
            tracing::info!(
                ?torn,
                "truncated the journal's unsynced tail, which is normal after a crash"
            );
        }
        let records = recovered.records.iter();
        let records = records
            .map(|bytes| Record::decode(bytes))
            .collect::<Option<Vec<_>>>();
        let records = records.ok_or_else(|| journal_failed(directory, UnknownRecord))?;
        let log = Self {
            journal,
            directory: directory.to_owned(),
            blobs,
            base_bytes: 0,
            fsync,
        };
        Ok(Opening::Read { log, records })
    }

    /// Whether the journal of a stopped replica shows that its app has responded, or cannot be read.
    /// After a kill, the ledger may lack responses that clients have received.
    pub fn may_have_responses(directory: &Path) -> bool {
        let precedes_responses = |record: Record| match record {
            Record::Base(ledger) => ledger.0 == 0,
            Record::View(_)
            | Record::Abstaining(_)
            | Record::Batch(..)
            | Record::Prepared(_)
            | Record::Committed(_)
            | Record::Promised(_) => true,
            Record::Ran(..)
            | Record::Results(..)
            | Record::Attested(_)
            | Record::Entry(..)
            | Record::Certified(_) => false,
        };
        if matches!(directory.try_exists(), Ok(false)) {
            return false;
        }
        let disk = RealDisk::open(directory).ok();
        let opened = disk.and_then(|it| Journal::open(it, limits(MAX_MEMBERS)).ok());
        opened.is_none_or(|(_, recovered)| {
            let mut records = recovered.records.iter().map(|it| Record::decode(it));
            !records.all(|it| it.is_some_and(precedes_responses))
        })
    }

    /// Begins a journal in place of one whose records are lost or cannot be relied on: all that it
    /// says is that this replica abstains. What was there is kept under other names.
    pub fn start_over(
        directory: &Path,
        members: usize,
        blobs: Arc<BlobStore>,
        fsync: Histogram,
    ) -> Result<(Self, Vec<Record>), SidecarError> {
        let failed = |error: JournalError| journal_failed(directory, error);
        let records = vec![Record::Abstaining(Some(Abstention::Unbounded))];
        let disk = RealDisk::open(directory).map_err(failed)?;
        let base = records.iter().map(Record::encode);
        let journal = Journal::start_over(disk, limits(members), base).map_err(failed)?;
        let log = Self {
            journal,
            directory: directory.to_owned(),
            blobs,
            base_bytes: 0,
            fsync,
        };
        Ok((log, records))
    }

    /// Adds `record` to the journal. Durability is guaranteed only after [`Self::sync`].
    pub fn append(&mut self, record: &[u8]) -> Result<(), SidecarError> {
        let appended = match self.journal.append(record) {
            // Early durability is harmless, and frees space.
            Err(JournalError::GroupFull { .. }) => {
                self.sync()?;
                self.journal.append(record)
            }
            appended => appended,
        };
        appended.map_err(|error| journal_failed(&self.directory, error))
    }

    /// Makes all appended records durable, after the long bodies that the records may name.
    pub fn sync(&mut self) -> Result<(), SidecarError> {
        let timer = self.fsync.start_timer();
        // A record may name a long body, which so is on disk before it.
        self.blobs
            .sync()
            .map_err(|error| journal_failed(self.blobs.directory(), error))?;
        let synced = self.journal.sync();
        timer.observe_duration();
        synced.map_err(|error| journal_failed(&self.directory, error))
    }

    /// Whether it has grown so long since it was last compacted that the next start would take too
    /// much memory and time.
    pub fn is_long(&self) -> bool {
        self.journal.bytes() > self.base_bytes + GROWTH_BYTES
    }

    /// Replaces everything by `base`; journal and ledger must be durable.
    pub fn compact(&mut self, base: &[Record]) -> Result<(), SidecarError> {
        let compacted = self.journal.compact(base.iter().map(Record::encode));
        compacted.map_err(|error| journal_failed(&self.directory, error))?;
        self.base_bytes = self.journal.bytes();
        Ok(())
    }
}

/// What opening a journal came to.
pub enum Opening {
    /// The journal was read back.
    Read {
        /// The journal.
        log: JournalLog,
        /// What it holds.
        records: Vec<Record>,
    },
    /// What was promised is lost, and this says how: the replica must abstain.
    Lost(String),
}

fn limits(members: usize) -> Limits {
    let record_bytes =
        u32::try_from(extended_frame_bytes(members, 0)).expect("32 members need 15 MiB");
    Limits {
        record_bytes,
        group_bytes: JOURNAL_BYTES.max(record_bytes + (1 << 20)),
        segment_bytes: SEGMENT_BYTES,
    }
}

/// A record whose bytes are whole and mean nothing to this version.
#[derive(Debug, thiserror::Error)]
#[error("a record was written by another version of this program; run that version")]
struct UnknownRecord;

fn journal_failed(
    directory: &Path,
    source: impl std::error::Error + Send + Sync + 'static,
) -> SidecarError {
    let path = directory.to_owned();
    let source = Box::new(source);
    SidecarError::Journal { path, source }
}
