//! Compares every page of the ledger's file with its checksum.
//!
//! The store does that by itself only after some crashes, and otherwise takes a corrupt page for
//! what was written. The check reads the whole file, so a large one is checked while the replica
//! runs. A replica whose check fails stops, and leaves a mark that its next start rejects the file by.
//! Another check might pass: the store gives a new checksum to each corrupt page that it modifies.

use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use byzantine_base::config::limits::LEDGER_BYTES;
use redb::backends::FileBackend;
use redb::{Builder, Database, DatabaseError, StorageError};

use super::frozen::{Frozen, Live};
use super::{LedgerError, Result};

/// Starts in a row that may end before their check does. Corruption could be what ends them.
const UNFINISHED_CHECKS: u64 = 3;

/// Set when a check in the background has failed.
#[derive(Default)]
pub(super) struct Verdict(Arc<AtomicBool>);

impl Verdict {
    pub(super) fn has_failed(&self) -> bool {
        self.0.load(Ordering::Acquire)
    }

    /// A check that still runs holds the other reference.
    pub(super) fn has_passed(&self) -> bool {
        Arc::strong_count(&self.0) == 1 && !self.has_failed()
    }

    /// Stops the replica. Its next start checks the file.
    pub(super) fn fail(&self) {
        self.0.store(true, Ordering::Release);
    }
}

/// Opens the file, or creates it. One of more than `foreground_bytes` is checked in the background.
pub(super) fn open(path: &Path, foreground_bytes: u64) -> Result<(Database, Verdict)> {
    let mark = corruption_mark(path);
    if crate::record::may_exist(&mark) {
        if crate::record::may_exist(path) {
            return Err(corrupt(path));
        }
        fs::remove_file(&mark).map_err(StorageError::Io)?;
    }
    let unfinished = Unfinished(path.with_extension("unchecked"));
    let is_large = fs::metadata(path).is_ok_and(|it| it.len() > foreground_bytes);
    if is_large
        && unfinished.count() < UNFINISHED_CHECKS
        && let Ok((live, view)) = freeze(path)
        && unfinished.set(unfinished.count() + 1).is_ok()
    {
        let database = guarded(path, || builder().create_with_backend(live))?;
        let verdict = Verdict::default();
        let (path, failed) = (path.to_owned(), Arc::clone(&verdict.0));
        let thread = std::thread::Builder::new().name("ledger check".to_owned());
        let started = thread.spawn(move || check_view(&path, &view, &unfinished, &failed));
        started.map_err(StorageError::Io)?;
        return Ok((database, verdict));
    }
    let database = checked(path, || builder().create(path))?;
    unfinished.clear();
    Ok((database, Verdict::default()))
}

fn corruption_mark(path: &Path) -> PathBuf {
    path.with_extension("corrupt")
}

pub(super) fn builder() -> Builder {
    let mut builder = Database::builder();
    builder.set_cache_size(LEDGER_BYTES);
    builder
}

fn freeze(path: &Path) -> io::Result<(Live, Frozen)> {
    let mut options = OpenOptions::new();
    let file = options.read(true).write(true).open(path)?;
    let name = path.with_extension("scratch");
    let scratch = options.create(true).truncate(true).open(&name)?;
    fs::remove_file(name)?;
    Frozen::new(FileBackend::new(file), File::open(path)?, scratch)
}

fn check_view(path: &Path, view: &Frozen, unfinished: &Unfinished, failed: &AtomicBool) {
    let started = Instant::now();
    let result = checked(path, || builder().create_with_backend(view.clone())).map(drop);
    match result {
        Ok(()) => {
            unfinished.clear();
            let seconds = started.elapsed().as_secs_f32();
            tracing::info!(seconds, "the ledger's checksums are correct");
        }
        Err(error) => {
            // If this fails too, the count reaches its limit after a few starts.
            let _ = unfinished.set(UNFINISHED_CHECKS);
            if view.is_reliable() {
                if let Err(error) = byzantine_files::write_atomically(&corruption_mark(path), b"") {
                    tracing::error!(%error, path = %path.display(), "cannot mark the ledger as corrupt; move it away before the next start");
                }
                failed.store(true, Ordering::Release);
            } else {
                tracing::warn!(%error, "cannot check the ledger, so the next start does; check the free disk space");
            }
        }
    }
}

fn checked(
    path: &Path,
    open: impl FnOnce() -> std::result::Result<Database, DatabaseError>,
) -> Result<Database> {
    let (is_intact, database) = guarded(path, || {
        let mut database = open()?;
        Ok((database.check_integrity()?, database))
    })?;
    // What the store made of a corrupt file is not what was promised to be kept.
    is_intact.then_some(database).ok_or_else(|| corrupt(path))
}

/// The store panics where its own tables are corrupt.
fn guarded<T>(
    path: &Path,
    work: impl FnOnce() -> std::result::Result<T, DatabaseError>,
) -> Result<T> {
    match catch_unwind(AssertUnwindSafe(work)) {
        Ok(Ok(value)) => Ok(value),
        Ok(Err(error)) if !is_corruption(&error) => Err(unopenable(path, error)),
        _ => Err(corrupt(path)),
    }
}

fn corrupt(path: &Path) -> LedgerError {
    let (path, what) = (path.to_owned(), "its pages fail their checksums");
    LedgerError::Damaged { path, what }
}

fn is_corruption(error: &DatabaseError) -> bool {
    match error {
        DatabaseError::Storage(StorageError::Corrupted(_)) => true,
        DatabaseError::Storage(StorageError::Io(error)) => {
            matches!(
                error.kind(),
                ErrorKind::InvalidData | ErrorKind::UnexpectedEof
            )
        }
        _ => false,
    }
}

fn unopenable(path: &Path, error: DatabaseError) -> LedgerError {
    let path = path.to_owned();
    match error {
        DatabaseError::DatabaseAlreadyOpen => LedgerError::InUse { path },
        source => LedgerError::Unopenable {
            path,
            source: Box::new(source),
        },
    }
}

/// A file whose length counts the starts since the last complete check.
struct Unfinished(PathBuf);

impl Unfinished {
    fn count(&self) -> u64 {
        fs::metadata(&self.0).map_or(0, |it| it.len())
    }

    fn set(&self, count: u64) -> io::Result<()> {
        let mut options = OpenOptions::new();
        options
            .append(true)
            .create(true)
            .open(&self.0)?
            .set_len(count)
    }

    fn clear(&self) {
        // A file that stays only brings the next check in the foreground closer.
        let _ = fs::remove_file(&self.0);
    }
}

#[cfg(test)]
mod tests {
    use byzantine_test_support::eventually;
    use redb::TableDefinition;

    use super::*;

    const TABLE: TableDefinition<'_, u64, &[u8]> = TableDefinition::new("table");

    fn fill(database: &Database, byte: u8) {
        let mut write = database.begin_write().unwrap();
        write.set_quick_repair(true);
        for key in 0..500 {
            let mut table = write.open_table(TABLE).unwrap();
            table.insert(key, &[byte; 1000][..]).unwrap();
        }
        write.commit().unwrap();
    }

    /// The thread holds the other reference to the verdict.
    fn has_failed_in_the_end(verdict: &Verdict) -> bool {
        eventually("the verdict", || Arc::strong_count(&verdict.0) == 1);
        verdict.has_failed()
    }

    fn filled(directory: &Path) -> PathBuf {
        let path = directory.join("ledger.redb");
        fill(&open(&path, 0).unwrap().0, b'a');
        path
    }

    #[test]
    fn writes_during_the_check_do_not_fail_it() {
        let directory = tempfile::tempdir().unwrap();
        let path = filled(directory.path());
        let (live, view) = freeze(&path).unwrap();
        let database = builder().create_with_backend(live).unwrap();
        (b'b'..b'g').for_each(|byte| fill(&database, byte));
        checked(&path, || builder().create_with_backend(view)).unwrap();
        assert!(matches!(open(&path, 0), Err(LedgerError::InUse { .. })));
        drop(database);
        assert!(!has_failed_in_the_end(&open(&path, 0).unwrap().1));
        assert!(!path.with_extension("unchecked").exists());
    }

    #[test]
    fn corruption_fails_the_check_and_then_the_next_start() {
        let directory = tempfile::tempdir().unwrap();
        let path = filled(directory.path());
        let mut bytes = fs::read(&path).unwrap();
        let value = bytes.windows(1000).position(|it| it == [b'a'; 1000]);
        bytes[value.unwrap()] ^= 1;
        fs::write(&path, bytes).unwrap();
        let (database, verdict) = open(&path, 0).unwrap();
        // Every page gets a correct checksum.
        fill(&database, b'b');
        assert!(has_failed_in_the_end(&verdict));
        drop(database);
        assert!(matches!(open(&path, 0), Err(LedgerError::Damaged { .. })));
        fs::remove_file(&path).unwrap();
        (0..2).for_each(|_| drop(open(&path, u64::MAX).unwrap()));
    }

    #[test]
    fn a_start_checks_first_after_several_that_did_not_finish() {
        let directory = tempfile::tempdir().unwrap();
        let path = filled(directory.path());
        let unfinished = Unfinished(path.with_extension("unchecked"));
        unfinished.set(UNFINISHED_CHECKS).unwrap();
        let (_database, verdict) = open(&path, 0).unwrap();
        assert_eq!((Arc::strong_count(&verdict.0), unfinished.count()), (1, 0));
    }
}
