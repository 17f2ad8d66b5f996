//! Records the last call that an idle `Memory` app has executed, for the next sidecar process.
//!
//! The record exists only while no call is in flight, so a sidecar that finds one can continue with
//! the running app instead of rebuilding it. The file is not synced, because a power failure also
//! ends the app instance that the record names.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;

use byzantine_proof::Digest;
use byzantine_store::disk_space::is_full;

use crate::app::instance::Instance;

/// The ordinal of the last call, followed by a digest of that ordinal and the instance's name.
type Record = [u8; 40];

/// The record of a busy app.
const CLEARED: Record = [0; 40];

pub(crate) struct IdleRecord {
    path: PathBuf,
    file: Option<File>,
    /// The current content of the file.
    stored: Record,
}

impl IdleRecord {
    /// Loads the record. A missing or unreadable file is no error, and leads to a rebuild.
    pub(crate) fn open(path: PathBuf) -> Self {
        let mut stored = CLEARED;
        let read = File::open(&path).and_then(|file| file.read_exact_at(&mut stored, 0));
        if read.is_err_and(|error| error.kind() != io::ErrorKind::NotFound) {
            // This is neither a valid record nor `CLEARED`, so `clear` overwrites the file.
            stored = [u8::MAX; 40];
        }
        let file = None;
        Self { path, file, stored }
    }

    /// The last call of this instance, if it is recorded as idle.
    pub(crate) fn applied(&self, instance: &Instance) -> Option<u64> {
        let applied = u64::from_be_bytes(*self.stored.first_chunk()?);
        (encode(instance, applied)? == self.stored).then_some(applied)
    }

    pub(crate) fn set(&mut self, instance: &Instance, applied: u64) -> io::Result<()> {
        self.write(encode(instance, applied).unwrap_or(CLEARED))
    }

    /// Clears the record. This must succeed before the app gets a call.
    pub(crate) fn clear(&mut self) -> io::Result<()> {
        self.write(CLEARED)
    }

    /// Stores the record. If the disk is full, removes the file instead, which clears the record.
    fn write(&mut self, record: Record) -> io::Result<()> {
        match self.overwrite(record) {
            Err(error) if is_full(&error) => {
                if self.path.try_exists()? {
                    std::fs::remove_file(&self.path)?;
                }
                (self.file, self.stored) = (None, CLEARED);
                Ok(())
            }
            written => written,
        }
    }

    fn overwrite(&mut self, record: Record) -> io::Result<()> {
        if record == self.stored {
            return Ok(());
        }
        let mut options = OpenOptions::new();
        let file = match &mut self.file {
            Some(file) => file,
            closed => closed.insert(options.write(true).create(true).open(&self.path)?),
        };
        file.write_all_at(&record, 0)?;
        self.stored = record;
        Ok(())
    }
}

/// Returns `None` for an instance without a name, which another sidecar process cannot recognize.
fn encode(instance: &Instance, applied: u64) -> Option<Record> {
    let Instance::Named(name) = instance else {
        return None;
    };
    let applied = applied.to_be_bytes();
    let digest = Digest::tagged("byzantine-idle-app/v1", &[&applied, name]);
    [&applied[..], digest.as_bytes()].concat().try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_intact_record_of_the_same_instance_counts() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("idle");
        let [first, second] = [b"1", b"2"].map(|name| Instance::Named(name.to_vec()));
        let found = |instance| IdleRecord::open(path.clone()).applied(instance);
        let mut record = IdleRecord::open(path.clone());
        assert_eq!(found(&first), None);
        record.set(&first, 7).unwrap();
        assert_eq!((found(&first), found(&second)), (Some(7), None));
        let intact = std::fs::read(&path).unwrap();
        record.clear().unwrap();
        assert_eq!(found(&first), None);
        for position in 0..intact.len() {
            let mut corrupt = intact.clone();
            corrupt[position] ^= 1;
            for bytes in [&corrupt[..], &intact[..position]] {
                std::fs::write(&path, bytes).unwrap();
                assert_eq!(found(&first), None, "byte {position}");
            }
        }
    }
}
