//! A small durable value of the store, with a checksum.

use std::path::PathBuf;

use borsh::{BorshDeserialize, BorshSerialize};
use byzantine_base::error::SnapshotError;
use byzantine_proof::Digest;

use super::files::failed;
use crate::record;

/// The default value has no file.
pub(super) struct Record<T> {
    path: PathBuf,
    value: T,
}

impl<T: BorshSerialize + BorshDeserialize + Default + PartialEq> Record<T> {
    pub(super) fn load(path: PathBuf) -> Result<Self, SnapshotError> {
        match record::load(&path, Self::parse).map(Option::unwrap_or_default) {
            Ok(value) => Ok(Self { path, value }),
            Err(source) => Err(SnapshotError::Record { path, source }),
        }
    }

    /// For a record whose default is safe to assume, with this `effect`.
    pub(super) fn load_or_default(path: PathBuf, effect: &str) -> Self {
        let value = record::load_or(&path, Self::parse, None, effect).unwrap_or_default();
        Self { path, value }
    }

    fn parse(mut checksum: Vec<u8>) -> Option<T> {
        let body = checksum.split_off(checksum.len().min(32));
        let is_intact = checksum == Digest::of(&body).as_bytes();
        is_intact.then(|| borsh::from_slice(&body).ok())?
    }

    pub(super) const fn get(&self) -> &T {
        &self.value
    }

    /// Changes it durably or not at all.
    pub(super) fn set(&mut self, value: T) -> Result<(), SnapshotError> {
        if value == self.value {
            return Ok(());
        }
        let written = if value == T::default() {
            let removed = byzantine_files::remove_all(&self.path);
            removed.and_then(|()| byzantine_files::sync_parent(&self.path))
        } else {
            borsh::to_vec(&value).and_then(|body| {
                let bytes = [Digest::of(&body).as_bytes(), &body[..]].concat();
                byzantine_files::write_atomically(&self.path, &bytes)
            })
        };
        written.map_err(failed(&self.path))?;
        self.value = value;
        Ok(())
    }
}
