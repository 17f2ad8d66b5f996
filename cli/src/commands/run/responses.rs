//! Whether the files of a replica show that it has executed a request.
//!
//! Opening a journal or a ledger repairs it. The start may still be refused, and a recovery may
//! then need the files as they were, so copies are opened.

use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::Arc;

use byzantine_cli_base::files::paths::ReplicaDirectory;
use byzantine_cli_base::output;
use byzantine_proof::ReplicaId;
use byzantine_store::journal::JournalLog;
use byzantine_store::ledger::{Ledger, LedgerError};

use crate::service::membership;

pub(super) const LEDGER_FILE: &str = "ledger.redb";

/// Beside a ledger that was found to be corrupt.
const CORRUPT_MARK: &str = "ledger.corrupt";

/// A sidecar's journal, beside its ledger.
const JOURNAL: &str = "journal";

/// Among a replica's keys, from when it has a journal.
const VOTE_MARK: &str = "has-voted";

/// A running sidecar holds the lock of this file.
const SIDECAR_LOCK: &str = "LOCK";

/// Holds the copies, in the service's directory.
const COPIES: &str = "inspected";

/// Whether a replica of the service in `directory`, which the caller has locked, has certainly
/// executed nothing.
pub(super) fn has_none(directory: &Path, replica: u8) -> bool {
    let copies = directory.join(COPIES);
    let found = inspect(directory, replica, &copies);
    // The next inspection removes what stays.
    let _ = byzantine_files::remove_all(&copies);
    found.unwrap_or_else(|error| {
        output::warn(format_args!(
            "cannot tell whether replica {replica} has served, so the service is kept: {error}"
        ));
        false
    })
}

fn inspect(directory: &Path, replica: u8, copies: &Path) -> io::Result<bool> {
    let files = ReplicaDirectory::of(directory, replica.into());
    let data = files.ledger();
    if files.keys().join(VOTE_MARK).try_exists()? && !data.join(JOURNAL).try_exists()? {
        return Ok(false);
    }
    if !data.try_exists()? {
        return Ok(true);
    }
    let _lock = lock_out_sidecar(&data)?;
    byzantine_files::remove_all(copies)?;
    fs::create_dir(copies)?;
    let copy = |name| copy(&data.join(name), &copies.join(name));
    let has_journal = copy(JOURNAL)?;
    if JournalLog::may_have_responses(&copies.join(JOURNAL)) {
        return Ok(false);
    }
    if !copy(LEDGER_FILE)? {
        return Ok(true);
    }
    copy(CORRUPT_MARK)?;
    let Ok(members) = membership::read(directory) else {
        return Ok(false);
    };
    let file = copies.join(LEDGER_FILE);
    match Ledger::open(&file, Arc::new(members), ReplicaId(replica)) {
        Ok(ledger) => Ok(ledger.sequence().0 == 0),
        // A sidecar that is killed while it creates the file leaves an unreadable one. It creates
        // its journal afterwards, and cannot vote before that.
        Err(LedgerError::Damaged { .. }) => Ok(!has_journal),
        Err(error) => Err(io::Error::other(error)),
    }
}

/// Fails if a sidecar has outlived its `byz run`, because that one may still execute requests.
fn lock_out_sidecar(data: &Path) -> io::Result<Option<File>> {
    match File::open(data.join(SIDECAR_LOCK)) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        opened => {
            let file = opened?;
            file.try_lock_shared().map_err(|error| match error {
                TryLockError::WouldBlock => io::Error::other("its sidecar is still running"),
                TryLockError::Error(error) => error,
            })?;
            Ok(Some(file))
        }
    }
}

/// Copies a file or a directory of files, and tells whether it exists.
fn copy(from: &Path, to: &Path) -> io::Result<bool> {
    if !from.try_exists()? {
        return Ok(false);
    }
    if from.is_dir() {
        fs::create_dir(to)?;
        for entry in fs::read_dir(from)? {
            let entry = entry?;
            fs::copy(entry.path(), to.join(entry.file_name()))?;
        }
    } else {
        fs::copy(from, to)?;
    }
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sidecar_that_still_runs_may_have_responses() {
        let directory = tempfile::tempdir().unwrap();
        let data = ReplicaDirectory::of(directory.path(), 1).ledger();
        fs::create_dir_all(&data).unwrap();
        let lock = File::create(data.join(SIDECAR_LOCK)).unwrap();
        lock.lock().unwrap();
        assert!(!has_none(directory.path(), 1));
        lock.unlock().unwrap();
        assert!(has_none(directory.path(), 1));
    }

    #[test]
    fn a_replica_that_has_lost_its_journal_may_have_had_responses() {
        let directory = tempfile::tempdir().unwrap();
        let replica = ReplicaDirectory::of(directory.path(), 2);
        fs::create_dir_all(replica.keys()).unwrap();
        assert!(has_none(directory.path(), 2));
        fs::write(replica.keys().join("has-voted"), "").unwrap();
        assert!(!has_none(directory.path(), 2));
        fs::create_dir_all(replica.ledger()).unwrap();
        assert!(!has_none(directory.path(), 2));
    }

    #[test]
    fn the_copies_of_an_interrupted_inspection_are_removed_unread() {
        let directory = tempfile::tempdir().unwrap();
        fs::create_dir_all(ReplicaDirectory::of(directory.path(), 0).ledger()).unwrap();
        let copies = directory.path().join(COPIES);
        fs::create_dir(&copies).unwrap();
        fs::write(copies.join(JOURNAL), "not a journal").unwrap();
        assert!(has_none(directory.path(), 0));
        assert!(!copies.exists());
    }
}
