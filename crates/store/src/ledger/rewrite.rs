//! Rule 95: replaces the ledger's file by a copy without the earlier bodies and without free pages.
//!
//! The bulk is copied while the ledger goes on appending. Nothing is pruned meanwhile, so the
//! replacement only has to add what was appended since. A crash leaves one whole file or the other.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use byzantine_base::runtime::tasks::lock;
use byzantine_consensus::Sequence;
use redb::{
    Database, Durability, Key, KeyRange, ReadTransaction, ReadableTable as _, TableDefinition,
    TableError, Value, WriteTransaction,
};

use super::backup::backed_up;
use super::index::Schedule;
use super::prune::thin_certificates;
use super::rows::insert_ascending;
use super::table::{
    ANSWERS, BLOBS, CALLS, CHECKPOINTS, ENTRIES, FACTS, FIRST_BODIES, INDEXED, LEAVES, NODES,
    PURGED, REFUSALS, REQUESTS, USAGE,
};
use super::writeback::Writeback;
use super::{Ledger, LedgerError, Result, integrity};
use crate::purge::Purge;

/// About what one transaction copies.
const STEP_BYTES: u64 = 4 << 20;

/// The store's memory grows until a durable commit, so there is one after so many bytes.
const SYNCED_BYTES: u64 = 32 << 20;

/// Is told how many bytes have been copied. An error ends the copying.
type Progress<'a> = &'a mut dyn FnMut(u64) -> io::Result<()>;

/// A copy of a ledger's file that is about to replace it. Dropping it removes the copy.
#[derive(Debug)]
pub struct LedgerRewrite {
    file: Arc<Database>,
    draft: Draft,
    /// The last sequence whose bodies are purged.
    last: Sequence,
    /// The horizon and the first hash, which a state transfer may move.
    start: (Sequence, u64),
    /// The first sequence that the copy lacks, the first whose keys it may lack, and its leaves.
    lacks: (u64, u64, u64),
    bytes: u64,
}

/// The copy's name, and the ledger's promise not to prune.
#[derive(Debug)]
struct Draft(PathBuf, Arc<AtomicBool>);

/// A file that was replaced. Dropping it frees its space, which takes a while.
#[derive(Debug)]
pub struct ReplacedFile {
    _file: Arc<Database>,
}

impl Ledger {
    /// The pause of the latest purge that its configurations name.
    pub fn purge_floor(&self) -> Option<Sequence> {
        Some(Purge::latest(lock(&self.chain).as_ref()?)?.pause.sequence)
    }

    /// The pause of the last purge that was completed with this ledger, or 0.
    pub fn purged(&self) -> Result<Sequence> {
        let read = self.database.begin_read()?;
        Ok(Sequence(self.fact(&read, PURGED)?.unwrap_or(0)))
    }

    /// It is durable with what is made durable next.
    pub fn record_purge(&self, pause: Sequence) -> Result<()> {
        let mut tail = lock(&self.tail);
        let mut write = self.database.begin_write()?;
        write.set_durability(Durability::None)?;
        let number = pause.0.to_be_bytes();
        write.open_table(FACTS)?.insert(PURGED, &number[..])?;
        self.commit(write, &mut tail)
    }

    /// What must end before the bodies up to `last` may go. An archive takes that as a request.
    pub fn rewrite_awaits(&self, last: Sequence) -> Option<&'static str> {
        self.awaited(last, backed_up(lock(&self.held).as_ref()))
    }

    fn awaited(&self, last: Sequence, backed_up: Sequence) -> Option<&'static str> {
        let has_bodies = self.first_bodies() <= last;
        if !self.verdict.has_passed() {
            // The copy would give corrupt pages new checksums.
            Some("the check of the ledger's checksums")
        } else if has_bodies && self.archived_of(last) < last {
            Some("the archive, which gets the earlier requests first")
        } else if has_bodies && backed_up < last {
            Some("a backup that is being taken")
        } else {
            None
        }
    }

    /// Copies the file without the bodies up to `last`, which it has reached. `progress` is told the
    /// bytes so far, and can end that with an error. No failure harms the ledger.
    pub fn begin_rewrite(
        &self,
        last: Sequence,
        mut progress: impl FnMut(u64) -> io::Result<()>,
    ) -> Result<LedgerRewrite> {
        let held = lock(&self.held);
        if self.is_rewriting.swap(true, Ordering::AcqRel) {
            return Err(busy("an earlier copy has not ended"));
        }
        drop(held);
        let path = self.path.with_extension("copy");
        let draft = Draft(path.clone(), Arc::clone(&self.is_rewriting));
        byzantine_files::ignore_missing(fs::remove_file(&path)).map_err(failed)?;
        let file = integrity::builder().create(&path);
        let (start, first_bodies, read) = (self.start_mark(), self.first_bodies(), self.read()?);
        let mut copy = LedgerRewrite {
            file: Arc::new(file.map_err(|it| failed(io::Error::other(it)))?),
            draft,
            last,
            start,
            lacks: self.lacks(&read)?,
            bytes: 0,
        };
        let first = first_bodies.max(last.next()).0;
        copy.add_log(&read, (0, first), &mut progress)?;
        copy.add(&read, NODES, .., &mut progress)?;
        copy.add(&read, LEAVES, .., &mut progress)?;
        copy.add(&read, CALLS, .., &mut progress)?;
        copy.add(&read, REFUSALS, .., &mut progress)?;
        let write = copy.file.begin_write()?;
        if first_bodies <= last {
            thin_certificates(&write, first_bodies, last)?;
        }
        write.commit()?;
        Ok(copy)
    }

    /// Completes the copy, and continues in it. All that was appended becomes durable. Its large
    /// bodies stay until they are swept.
    pub fn finish_rewrite(&self, mut copy: LedgerRewrite) -> Result<ReplacedFile> {
        let held = lock(&self.held);
        if let Some(awaited) = self.awaited(copy.last, backed_up(held.as_ref())) {
            return Err(busy(&format!("it must wait for {awaited}")));
        }
        let mut tail = lock(&self.tail);
        if self.start_mark() != copy.start {
            return Err(busy("a state transfer has changed the ledger"));
        }
        // This also closes the tables that the index holds open.
        self.flush(&mut tail)?;
        let first = self.first_bodies().max(copy.last.next()).0;
        self.complete(&mut copy, first)?;
        let writeback = Writeback::start(&copy.draft.0).map_err(failed)?;
        fs::rename(&copy.draft.0, &self.path).map_err(failed)?;
        // First, so that no reader of the new file takes the missing bodies for damage.
        self.bodies.store(first, Ordering::Release);
        let file = self.database.replace(copy.file);
        *lock(&self.writeback) = writeback;
        self.spare.store(0, Ordering::Relaxed);
        // A power failure could bring the old file back, so nothing more may rely on the new one.
        let synced = byzantine_files::sync_parent(&self.path).inspect_err(|_| self.verdict.fail());
        synced.map_err(failed)?;
        Ok(ReplacedFile { _file: file })
    }

    fn complete(&self, copy: &mut LedgerRewrite, first_bodies: u64) -> Result<()> {
        let (read, (next, unindexed, leaves)) = (self.database.begin_read()?, copy.lacks);
        let progress = &mut |_| Ok(());
        copy.add_log(&read, (next, next.max(first_bodies)), progress)?;
        for level in 0..63 {
            let first = (leaves >> level).saturating_sub(1);
            copy.add(&read, NODES, (level, first)..=(level, u64::MAX), progress)?;
        }
        copy.add(&read, BLOBS, .., progress)?;
        copy.add(&read, FACTS, .., progress)?;
        let mut write = copy.file.begin_write()?;
        write.set_quick_repair(true);
        self.copy_keys(&read, unindexed, &write)?;
        (write.open_table(BLOBS)?).retain(|_, last| last >= first_bodies)?;
        let number = first_bodies.to_be_bytes();
        write.open_table(FACTS)?.insert(FIRST_BODIES, &number[..])?;
        Ok(write.commit()?)
    }

    /// Copies the rows of the index that entries from `first` on may have caused.
    fn copy_keys(&self, read: &ReadTransaction, first: u64, to: &WriteTransaction) -> Result<()> {
        let mut calls = (read.open_table(CALLS)?, to.open_table(CALLS)?);
        let mut refusals = (read.open_table(REFUSALS)?, to.open_table(REFUSALS)?);
        for entry in read.open_table(ENTRIES)?.range(first..)? {
            for answer in self.stored(entry?.1.value())?.answers {
                let ((old, new), name) = match answer.call {
                    Some(_) => (&mut calls, answer.key_hash),
                    None => (&mut refusals, answer.request_id.0),
                };
                if let Some(row) = old.get(name.as_bytes())? {
                    new.insert(name.as_bytes(), row.value())?;
                }
            }
        }
        Ok(())
    }

    /// [`LedgerRewrite::lacks`] for a copy of `read`.
    fn lacks(&self, read: &ReadTransaction) -> Result<(u64, u64, u64)> {
        let entries = read.open_table(ENTRIES)?;
        let Some((_, bytes)) = entries.last()? else {
            return Ok((0, 0, 0));
        };
        let last = self.stored(bytes.value())?;
        let next = last.sequence.next().0;
        let unindexed = read.open_table(FACTS)?.get(INDEXED)?.map_or(next, |it| {
            Schedule::decode(it.value(), last.sequence).map_or(0, |it| it.first_deferred().0)
        });
        Ok((next, unindexed.min(next), last.size))
    }

    fn start_mark(&self) -> (Sequence, u64) {
        let start = lock(&self.start);
        (start.anchor.sequence, start.first_hash)
    }
}

impl LedgerRewrite {
    /// Adds the tables whose keys are sequences.
    fn add_log(
        &mut self,
        read: &ReadTransaction,
        (first, first_bodies): (u64, u64),
        progress: Progress<'_>,
    ) -> Result<()> {
        self.add(read, ENTRIES, first.., progress)?;
        self.add(read, CHECKPOINTS, first.., progress)?;
        self.add(read, USAGE, first.., progress)?;
        self.add(read, REQUESTS, first_bodies.., progress)?;
        self.add(read, ANSWERS, (first_bodies, 0).., progress)
    }

    /// Adds some rows of a table, if the ledger has that table.
    fn add<K: Key + 'static, V: Value + 'static>(
        &mut self,
        read: &ReadTransaction,
        table: TableDefinition<'static, K, V>,
        keys: impl KeyRange<K>,
        progress: Progress<'_>,
    ) -> Result<()> {
        let source = match read.open_table(table) {
            Err(TableError::TableDoesNotExist(_)) => return Ok(()),
            source => source?,
        };
        let mut rows = source.range(keys)?.peekable();
        loop {
            progress(self.bytes).map_err(failed)?;
            let (before, mut step) = (self.bytes, Vec::new());
            while let Some(row) = rows.next_if(|_| self.bytes < before + STEP_BYTES) {
                let (key, value) = row?;
                self.bytes += K::as_bytes(&key.value()).as_ref().len() as u64;
                self.bytes += V::as_bytes(&value.value()).as_ref().len() as u64;
                step.push((key, value));
            }
            let mut write = self.file.begin_write()?;
            if before / SYNCED_BYTES == self.bytes / SYNCED_BYTES {
                write.set_durability(Durability::None)?;
            }
            let step = step.iter().map(|(key, value)| (key.value(), value.value()));
            insert_ascending(&mut write.open_table(table)?, step)?;
            write.commit()?;
            if rows.peek().is_none() {
                return Ok(());
            }
        }
    }
}

impl Drop for Draft {
    fn drop(&mut self) {
        // A file that stays is removed by the next attempt.
        let _ = fs::remove_file(&self.0);
        self.1.store(false, Ordering::Release);
    }
}

fn failed(error: io::Error) -> LedgerError {
    redb::StorageError::Io(error).into()
}

fn busy(why: &str) -> LedgerError {
    failed(io::Error::new(ErrorKind::ResourceBusy, why))
}
