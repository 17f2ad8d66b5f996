//! Small file system operations with errors that name the path.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::Path;

use nix::fcntl::AT_FDCWD;
use nix::sys::stat::{UtimensatFlags, utimensat};
use nix::sys::time::TimeSpec;
use serde::de::DeserializeOwned;

use crate::error::CliError;
pub(super) use crate::removal::remove;

pub(super) fn read_error(path: &Path) -> impl Fn(io::Error) -> CliError {
    move |source| CliError::Read {
        path: path.to_owned(),
        source,
    }
}

pub(super) fn write_error(path: &Path) -> impl Fn(io::Error) -> CliError {
    move |source| CliError::Write {
        path: path.to_owned(),
        source,
    }
}

/// Whether a directory is missing or has no entries.
pub(super) fn is_empty(directory: &Path) -> bool {
    match fs::read_dir(directory) {
        Ok(mut entries) => entries.next().is_none(),
        Err(error) => error.kind() == ErrorKind::NotFound,
    }
}

/// Reads a JSON file, if it exists.
pub(crate) fn read_record<T: DeserializeOwned>(path: &Path) -> Result<Option<T>, CliError> {
    let bytes = match fs::read(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        read => read.map_err(read_error(path))?,
    };
    serde_json::from_slice(&bytes).map_err(|error| CliError::DamagedData {
        path: path.to_owned(),
        why: error.to_string(),
    })
}

/// Sets the access and modification times, without following a symbolic link.
pub(super) fn set_time(path: &Path, (seconds, nanoseconds): (i64, i64)) -> io::Result<()> {
    let time = TimeSpec::new(seconds, nanoseconds);
    let flags = UtimensatFlags::NoFollowSymlink;
    Ok(utimensat(AT_FDCWD, path, &time, &time, flags)?)
}
