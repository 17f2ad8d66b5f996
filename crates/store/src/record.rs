//! Reads the small files in which a sidecar leaves what its next start must know.
//!
//! A record is absent only if the file system says so. For one that is unreadable, the caller either
//! fails ([`load`]) or names the value that is safe to assume ([`load_or`], [`may_exist`]). A record
//! that is written in place or without a sync needs such a value, because a power failure can tear it.

use std::io::{self, ErrorKind};
use std::path::Path;

/// Reads a record. Content that `parse` rejects is an error.
pub fn load<T>(path: &Path, parse: impl FnOnce(Vec<u8>) -> Option<T>) -> io::Result<Option<T>> {
    let corrupt = || io::Error::new(ErrorKind::InvalidData, "its content is corrupt");
    match std::fs::read(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        read => parse(read?).map(Some).ok_or_else(corrupt),
    }
}

/// Like [`load`], but gives `assumed` for an unreadable record, and logs the `effect` of that.
pub fn load_or<T>(
    path: &Path,
    parse: impl FnOnce(Vec<u8>) -> Option<T>,
    assumed: Option<T>,
    effect: &str,
) -> Option<T> {
    load(path, parse).unwrap_or_else(|error| {
        tracing::warn!(%error, path = %path.display(), "cannot read a record, so {effect}; check the disk");
        assumed
    })
}

/// Whether a record exists, or its absence cannot be established.
pub fn may_exist(path: &Path) -> bool {
    path.try_exists().unwrap_or_else(|error| {
        tracing::warn!(%error, path = %path.display(), "cannot look for a record, so it counts as present; check the disk");
        true
    })
}

/// Parses a record that is any text.
pub fn text(bytes: Vec<u8>) -> Option<String> {
    String::from_utf8(bytes).ok()
}
