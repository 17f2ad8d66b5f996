//! Why a ledger cannot be used; every message says what to do next.

use std::path::{Path, PathBuf};

/// What is wrong with a ledger.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages say it")]
pub enum LedgerError {
    #[error("the ledger {} is in use by another process; stop that one first, or give this \
        replica its own data directory", path.display())]
    InUse { path: PathBuf },
    #[error("cannot open the ledger {}: {source}; check that the directory exists, is writable \
        and has free space", path.display())]
    Unopenable {
        path: PathBuf,
        source: Box<redb::DatabaseError>,
    },
    #[error("the ledger {} belongs to {found}, but this is {expected}; give this replica its own \
        data directory, or the membership the ledger was made with", path.display())]
    Foreign {
        path: PathBuf,
        found: String,
        expected: String,
    },
    #[error("the ledger {} has format `{found}`, this program reads `{expected}`; run the \
        version that wrote it", path.display())]
    Format {
        path: PathBuf,
        found: String,
        expected: &'static str,
    },
    #[error("the ledger {} is corrupt ({what}); move {} away and start again: the replica \
             then fetches the ledger from the others", path.display(), directory(path))]
    Damaged { path: PathBuf, what: &'static str },
    #[error("the ledger {} failed its integrity check; start again: the replica then moves it \
             aside and fetches it from the others. Check its disk", path.display())]
    FailedCheck { path: PathBuf },
    #[error(
        "the bodies of sequence {asked} were pruned, and are available from {first} on; \
         earlier state is in a snapshot of the app"
    )]
    Pruned { asked: u64, first: u64 },
    #[error("the hashes of trees with fewer than {oldest} leaves were pruned")]
    Expired { oldest: u64 },
    #[error(
        "sequence {found} cannot follow {last} in the ledger; this is a bug: keep the data \
         directory and report it"
    )]
    Gap { last: u64, found: u64 },
    #[error(
        "the ledger could not be read or written: {0}; check the disk's health and free \
        space, then start again"
    )]
    Storage(#[source] Box<redb::Error>),
}

/// Where the ledger is, with the journal and the snapshots that belong to it.
fn directory(path: &Path) -> std::path::Display<'_> {
    path.parent().unwrap_or(path).display()
}

impl<E: Into<redb::Error>> From<E> for LedgerError {
    fn from(error: E) -> Self {
        Self::Storage(Box::new(error.into()))
    }
}
