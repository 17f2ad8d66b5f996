//! The table in which the preloaded library records the files that an app opens for writing.
//!
//! `crates/determinism/library/files/write_log.c` writes each path, followed by a zero byte, to the slot that
//! its hash selects. A newer path replaces an older one, so the table never grows.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use byzantine_cli_base::files::FileError;

use super::AppError;

const FILE: &str = "write-log";

const SLOT_BYTES: usize = 1024;

/// Creates an empty table in `directory`, and returns the variable that names it to the library.
pub(super) fn create(directory: &Path) -> Result<(String, String), AppError> {
    let path = directory.join(FILE);
    match File::create(&path) {
        Ok(_) => Ok(("BYZANTINE_WRITE_LOG".to_owned(), path.display().to_string())),
        Err(source) => Err(FileError::Write { path, source }.into()),
    }
}

/// The paths in the table of `directory`, as the app sees them.
pub(super) fn read(directory: &Path) -> Vec<PathBuf> {
    let table = fs::read(directory.join(FILE)).unwrap_or_default();
    let slots = table.chunks(SLOT_BYTES);
    let paths = slots.filter_map(|slot| slot.split(|byte| *byte == 0).next());
    let absolute = paths.filter(|path| path.starts_with(b"/"));
    absolute
        .map(|path| OsStr::from_bytes(path).into())
        .collect()
}
