//! The files of one replica before, during and after its migration.
//!
//! Nothing changes until [`ReplicaFiles::install`]. That first writes a `FORMAT` which sidecars
//! refuse, and replaces it last. After a crash in between, the originals can still be found.

use std::fs::{self, File, TryLockError};
use std::io::ErrorKind;
use std::mem::swap;
use std::path::{Path, PathBuf};

use byzantine_base::config::Behavior;
use byzantine_files::ignore_missing;
use byzantine_proof::{Membership, Policy, ReplicaId};
use byzantine_store::behavior_record;
use byzantine_store::keystore::Keystore;

use crate::membership::{holder, successor};
use crate::old::{JOURNAL, LEDGER, Source};
use crate::stage::BLOBS;
use crate::{MigrationError, Result};

/// The directory that holds the original files after a migration.
pub const KEPT: &str = "ab6b100";

/// The name of [`KEPT`] while files are being moved into it.
const KEEPING: &str = "ab6b100.new";

/// Holds the copies that are read and the new ledger.
const WORK: &str = "migration";

/// The files that the current sidecar cannot use. Snapshots have the same format, and stay.
const OLD_FILES: [&str; 4] = [LEDGER, JOURNAL, "outcomes", "app-life"];

const FORMAT_FILE: &str = "FORMAT";
const MIGRATING: &[u8] = b"byzantine-migration/1\n";

/// The format of behavior version 1, which is the closest to the old release.
const MIGRATED: &[u8] = b"byzantine-data/4\n";

const VOTE_KEY: &str = "vote.key";
const COSIGNER_KEY: &str = "cosigner.key";

/// The name of the old vote key while the two keys are exchanged.
const EXCHANGED_KEY: &str = "cosigner.key.new";

/// The directories of a replica, as in its sidecar's configuration.
#[derive(Debug, Clone)]
pub struct ReplicaPaths {
    /// `data`: the ledger, the journal and the snapshots.
    pub data: PathBuf,
    /// `keys`.
    pub keys: PathBuf,
}

/// A replica's directories, locked against sidecars.
pub(crate) struct ReplicaFiles {
    paths: ReplicaPaths,
    _lock: File,
}

impl ReplicaFiles {
    pub(crate) fn lock(paths: ReplicaPaths) -> Result<Self> {
        let data = &paths.data;
        fs::create_dir_all(data).map_err(MigrationError::file(data))?;
        let lock = File::create(data.join("LOCK")).map_err(MigrationError::file(data))?;
        lock.try_lock().map_err(|error| match error {
            TryLockError::WouldBlock => MigrationError::InUse { path: data.clone() },
            TryLockError::Error(error) => MigrationError::file(data)(error),
        })?;
        Ok(Self { paths, _lock: lock })
    }

    /// Whether the directory has a format of a later release.
    pub(crate) fn is_current(&self) -> Result<bool> {
        let path = self.paths.data.join(FORMAT_FILE);
        match fs::read(&path) {
            Ok(format) => Ok(format != MIGRATING),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(false),
            Err(error) => Err(MigrationError::file(&path)(error)),
        }
    }

    /// Fails if a sidecar has run on the new ledger.
    pub(crate) fn require_unused(&self) -> Result<()> {
        if self.is_current()? && self.paths.data.join(JOURNAL).exists() {
            let path = self.paths.data.clone();
            return Err(MigrationError::AlreadyUsed { path });
        }
        Ok(())
    }

    pub(crate) fn source(&self) -> Source {
        source(&self.paths.data)
    }

    /// The copy of the old membership; it exists once the originals have been moved.
    pub(crate) fn kept_membership(&self) -> PathBuf {
        self.paths.data.join(KEPT).join("membership")
    }

    /// The replica's number, and its keys in their new roles.
    pub(crate) fn keys(&self, old: &Membership) -> Result<(ReplicaId, Keystore)> {
        let mut keys = self.stored_keys()?;
        if holder(old, &keys).is_some() {
            swap(&mut keys.vote, &mut keys.cosigner);
        }
        let path = self.paths.keys.clone();
        let replica = holder(&successor(old), &keys).ok_or(MigrationError::ForeignKeys { path })?;
        Ok((replica, keys))
    }

    /// Creates an empty work directory, which is removed when `self` is dropped.
    pub(crate) fn work(&self) -> Result<PathBuf> {
        let work = self.paths.data.join(WORK);
        let created =
            ignore_missing(fs::remove_dir_all(&work)).and_then(|()| fs::create_dir(&work));
        created.map_err(MigrationError::file(&work))?;
        Ok(work)
    }

    /// Puts the ledger of the work directory in place. [`Self::finish`] must follow.
    pub(crate) fn install(&self, old: &Membership) -> Result<()> {
        let ReplicaPaths { data, keys } = &self.paths;
        write(&data.join(FORMAT_FILE), MIGRATING)?;
        self.keep_originals(old)?;
        let blobs = data.join(BLOBS);
        ignore_missing(fs::remove_dir_all(&blobs)).map_err(MigrationError::file(&blobs))?;
        for name in [BLOBS, LEDGER] {
            rename(&data.join(WORK).join(name), &data.join(name))?;
        }
        // No vote was cast under the new membership, so the missing journal is no loss.
        let mark = keys.join("has-voted");
        ignore_missing(fs::remove_file(&mark)).map_err(MigrationError::file(&mark))?;
        if holder(old, &self.stored_keys()?).is_some() {
            rename(&keys.join(VOTE_KEY), &keys.join(EXCHANGED_KEY))?;
            self.finish_key_exchange()?;
        }
        Ok(behavior_record::write(Behavior::V1, keys)?)
    }

    /// Lets sidecars use the directory.
    pub(crate) fn finish(&self) -> Result<()> {
        let work = self.paths.data.join(WORK);
        fs::remove_dir_all(&work).map_err(MigrationError::file(&work))?;
        write(&self.paths.data.join(FORMAT_FILE), MIGRATED)
    }

    fn keep_originals(&self, old: &Membership) -> Result<()> {
        let data = &self.paths.data;
        let (keeping, kept) = (data.join(KEEPING), data.join(KEPT));
        if kept.exists() {
            return Ok(());
        }
        fs::create_dir_all(&keeping).map_err(MigrationError::file(&keeping))?;
        write(&keeping.join("membership"), old.to_text().as_bytes())?;
        write(
            &keeping.join("policy"),
            Policy::of(old).to_string().as_bytes(),
        )?;
        for name in OLD_FILES.iter().filter(|name| data.join(name).exists()) {
            rename(&data.join(name), &keeping.join(name))?;
        }
        rename(&keeping, &kept)
    }

    fn stored_keys(&self) -> Result<Keystore> {
        self.finish_key_exchange()?;
        Keystore::withhold_from_group(&self.paths.keys)?;
        Ok(Keystore::load(&self.paths.keys)?)
    }

    fn finish_key_exchange(&self) -> Result<()> {
        let [vote, cosigner, exchanged] =
            [VOTE_KEY, COSIGNER_KEY, EXCHANGED_KEY].map(|name| self.paths.keys.join(name));
        if !exchanged.exists() {
            return Ok(());
        }
        if !vote.exists() {
            rename(&cosigner, &vote)?;
        }
        rename(&exchanged, &cosigner)
    }
}

impl Drop for ReplicaFiles {
    fn drop(&mut self) {
        // If it stays, the next migration removes it.
        let _ = fs::remove_dir_all(self.paths.data.join(WORK));
    }
}

/// Where the original files of a data directory are at present.
pub(crate) fn source(data: &Path) -> Source {
    let original = |name: &str| {
        let (kept, moved) = (data.join(KEPT), data.join(KEEPING).join(name));
        match (kept.exists(), moved.exists()) {
            (true, _) => kept.join(name),
            (false, true) => moved,
            (false, false) => data.join(name),
        }
    };
    Source {
        ledger: original(LEDGER),
        journal: original(JOURNAL),
    }
}

pub(crate) fn write(path: &Path, bytes: &[u8]) -> Result<()> {
    byzantine_files::write_atomically(path, bytes).map_err(MigrationError::file(path))
}

/// Renames durably, also between directories.
fn rename(from: &Path, to: &Path) -> Result<()> {
    byzantine_files::move_durably(from, to).map_err(MigrationError::file(from))
}
