//! The largest checkpoint seen, with its signatures: in a file that processes share under a lock,
//! and in memory alone where that cannot be written, as beside a mounted policy.
//!
//! The file is not synced: a power failure may take it back to an earlier checkpoint.

use std::fs::File;
use std::io::{self, Read as _, Seek as _, Write as _};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, Once, PoisonError};
use std::time::{Duration, SystemTime};

use byzantine_cli_base::output;
use byzantine_proof::{Checkpoint, Origin, SignedNote};

use super::error::ClientError;
use crate::error::CliError;

/// More than a note with sixteen signatures.
const MAX_NOTE_BYTES: u64 = 16 * 1024;

pub(super) struct Largest {
    path: Option<PathBuf>,
    known: Mutex<Option<Checkpoint>>,
    /// When this process last replaced it.
    advanced: Mutex<Option<SystemTime>>,
    warning: Once,
}

impl Largest {
    /// A file that is there must be readable: to start anew would hide a fork.
    pub(super) fn open(path: Option<PathBuf>) -> Result<Self, CliError> {
        let stored = path.clone().filter(|path| path.exists()).map(|path| {
            let read =
                File::open(&path).and_then(|file| file.lock_shared().and_then(|()| read(&file)));
            read.map_err(|source| ClientError::Checkpoint { path, source })
        });
        let known = Mutex::new(stored.transpose()?.flatten());
        Ok(Self {
            path,
            known,
            advanced: Mutex::default(),
            warning: Once::new(),
        })
    }

    pub(super) fn path(&self) -> Option<&Path> {
        self.path.as_deref()
    }

    /// Its size, as far as this process knows.
    pub(super) fn size(&self) -> Option<u64> {
        let known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        known.as_ref().map(|it| it.size)
    }

    /// For how long it has not advanced, by this machine's clock: the times in its signatures are
    /// chosen by those who could fork the log.
    pub(super) fn age(&self) -> Option<Duration> {
        let written = self
            .path()
            .and_then(|it| it.metadata().ok()?.modified().ok());
        let advanced = *self.advanced.lock().unwrap_or_else(PoisonError::into_inner);
        Some(written.max(advanced)?.elapsed().unwrap_or_default())
    }

    /// Keeps `note` if the largest is still `compared`, which it extends. Else returns the largest.
    /// One that is not of the `same_log` counts as none: whoever changed the policy chose another.
    pub(super) fn advance(
        &self,
        compared: Option<&Checkpoint>,
        note: &SignedNote,
        same_log: impl Fn(&Origin) -> bool,
    ) -> Option<Checkpoint> {
        let mut known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        let (file, stored) = self.warned(locked).unzip();
        let both = stored.flatten().into_iter().chain(known.take());
        *known = both
            .filter(|it| same_log(&it.origin))
            .max_by_key(|it| it.size);
        if known.as_ref() != compared {
            return known.clone();
        }
        *known = Some(note.checkpoint.clone());
        *self.advanced.lock().unwrap_or_else(PoisonError::into_inner) = Some(SystemTime::now());
        if let Some(file) = file {
            self.warned(|_| write(&file, &note.to_string()));
        }
        None
    }

    /// Uses the file, if there is one; its first failure is told.
    fn warned<T>(&self, access: impl FnOnce(&Path) -> io::Result<T>) -> Option<T> {
        let path = self.path.as_ref()?;
        let warn = |error| {
            output::warn(format_args!(
                "cannot write {}: {error}, so the next run would not detect a fork\n  next: give a \
                 writable file with --checkpoint",
                path.display()
            ));
        };
        access(path)
            .map_err(|error| self.warning.call_once(|| warn(error)))
            .ok()
    }
}

fn locked(path: &Path) -> io::Result<(File, Option<Checkpoint>)> {
    let mut options = File::options();
    let file = options.read(true).write(true).create(true).open(path)?;
    file.lock()?;
    read(&file).map(|stored| (file, stored))
}

fn read(file: &File) -> io::Result<Option<Checkpoint>> {
    let text = io::read_to_string(file.take(MAX_NOTE_BYTES))?;
    let lines: String = text.split_inclusive('\n').take(3).collect();
    let stored = (!text.is_empty()).then(|| Checkpoint::parse(&lines));
    stored.transpose().map_err(io::Error::other)
}

fn write(mut file: &File, text: &str) -> io::Result<()> {
    file.rewind()?;
    file.write_all(text.as_bytes())?;
    file.set_len(text.len() as u64)
}
