//! The ledger's open file, which a purge replaces while others read it.

use std::ops::Deref;
use std::sync::{Arc, Mutex};

use byzantine_base::runtime::tasks::lock;
use redb::{CompactionMode, Database, ReadTransaction, ReadableDatabase as _, WriteTransaction};

use super::Result;

pub(super) struct Store(Mutex<Arc<Database>>);

/// A read transaction that keeps its file open.
pub(super) struct Reading {
    transaction: ReadTransaction,
    _file: Arc<Database>,
}

impl Store {
    pub(super) fn new(file: Database) -> Self {
        Self(Mutex::new(Arc::new(file)))
    }

    pub(super) fn file(&self) -> Arc<Database> {
        Arc::clone(&lock(&self.0))
    }

    pub(super) fn begin_read(&self) -> Result<Reading> {
        let file = self.file();
        Ok(Reading {
            transaction: file.begin_read()?,
            _file: file,
        })
    }

    /// The caller holds the tail's lock, without which the file is not replaced.
    pub(super) fn begin_write(&self) -> Result<WriteTransaction> {
        Ok(self.file().begin_write()?)
    }

    /// Returns the earlier file.
    pub(super) fn replace(&self, file: Arc<Database>) -> Arc<Database> {
        std::mem::replace(&mut lock(&self.0), file)
    }

    /// Does nothing while somebody reads.
    pub(super) fn compact(&self) -> Result<()> {
        if let Some(file) = Arc::get_mut(&mut lock(&self.0)) {
            file.compact(CompactionMode::Balanced)?;
        }
        Ok(())
    }
}

impl Deref for Reading {
    type Target = ReadTransaction;

    fn deref(&self) -> &ReadTransaction {
        &self.transaction
    }
}
