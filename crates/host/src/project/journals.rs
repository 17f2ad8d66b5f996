//! The files that lie beside a database and belong to it.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

/// It has no data, and reading alone creates it.
pub(super) const INDEX: &str = "-shm";

/// What `SQLite` and `DuckDB` append to the name of a database.
pub(super) const SUFFIXES: [&str; 4] = ["-wal", "-journal", ".wal", INDEX];

/// The database of which `path` is a journal, if its name says so.
pub(super) fn database_of(path: &Path) -> Option<&Path> {
    let bytes = path.as_os_str().as_bytes();
    let mut names = SUFFIXES.iter();
    let database = names.find_map(|it| bytes.strip_suffix(it.as_bytes()))?;
    Some(Path::new(OsStr::from_bytes(database)))
}

pub(super) fn with_suffix(database: &Path, suffix: &str) -> PathBuf {
    let mut name = database.as_os_str().to_owned();
    name.push(suffix);
    name.into()
}
