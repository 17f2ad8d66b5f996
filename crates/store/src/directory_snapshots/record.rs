//! A small durable value of the store, with a checksum.

use std::fs;
use std::path::PathBuf;

use borsh::{BorshDeserialize, BorshSerialize};
use byzantine_base::error::SnapshotError;
use byzantine_proof::Digest;

use super::files::failed;

/// The default value has no file, and stands in for one that is corrupt.
pub(super) struct Record<T> {
    path: PathBuf,
    value: T,
}

impl<T: BorshSerialize + BorshDeserialize + Default + PartialEq> Record<T> {
    pub(super) fn load(path: PathBuf) -> Self {
        let parse = |bytes: Vec<u8>| {
            let (checksum, body) = bytes.split_first_chunk::<32>()?;
            let is_intact = Digest::of(body).as_bytes() == checksum;
            is_intact.then(|| borsh::from_slice(body).ok())?
        };
        let value = fs::read(&path).ok().and_then(parse).unwrap_or_default();
        Self { path, value }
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
