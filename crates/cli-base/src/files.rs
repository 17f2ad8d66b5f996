//! File operations with limits, and with errors that name the path.

pub mod pasted;
pub mod paths;
pub mod spool;

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read as _};
use std::path::{Path, PathBuf};

use clap::builder::{PathBufValueParser, TypedValueParser};
use serde::de::DeserializeOwned;

use crate::output::foreign::line;

/// The mode of a file that only its owner can read.
pub const PRIVATE: u32 = 0o600;

/// The longest file that is read into memory.
const MAX_INPUT_BYTES: u64 = 64 << 20;

/// A file that cannot be read, written or understood.
#[derive(Debug, thiserror::Error)]
pub enum FileError {
    /// Opening or reading a file failed.
    #[error(
        "cannot read {}: {source}\n  next: check the path and its permissions",
        line(.path.display())
    )]
    Read {
        /// The file or directory that was being read.
        path: PathBuf,
        /// The error that the operating system reported.
        source: io::Error,
    },
    /// Creating, changing or removing a file failed.
    #[error("cannot write {}: {source}\n  next: check the permissions and the free disk space", line(.path.display()))]
    Write {
        /// The file or directory that was being changed.
        path: PathBuf,
        /// The error that the operating system reported.
        source: io::Error,
    },
    /// An input file exceeds the size limit.
    #[error(
        "{} is larger than {limit} bytes\n  next: check that it is the right file",
        .path.display()
    )]
    InputTooLong {
        /// The file that was refused.
        path: PathBuf,
        /// The largest accepted size, in bytes.
        limit: u64,
    },
    /// A file that must hold text is not valid UTF-8.
    #[error("{} is not text\n  next: check that it is the right file", .path.display())]
    NotText {
        /// The file that was refused.
        path: PathBuf,
    },
    /// A file of the data directory has invalid content.
    #[error(
        "{} is corrupt: {why}\n  next: restore it from a backup, or delete all data with --fresh",
        .path.display()
    )]
    DamagedData {
        /// The corrupt file.
        path: PathBuf,
        /// What is wrong with the content.
        why: String,
    },
}

impl FileError {
    /// 3 if an input is unavailable, so that nothing can be decided; otherwise 1.
    pub const fn exit_code(&self) -> u8 {
        match self {
            Self::Read { .. } | Self::InputTooLong { .. } | Self::NotText { .. } => 3,
            Self::Write { .. } | Self::DamagedData { .. } => 1,
        }
    }
}

/// Parses a path for which `-` cannot mean standard input or output, as it does in other arguments.
pub fn named_path() -> impl TypedValueParser<Value = PathBuf> {
    PathBufValueParser::new().try_map(|path| {
        Some(path).filter(|it| it != Path::new("-")).ok_or(
            "standard input and output are not supported here; give a path, or ./- for the name -",
        )
    })
}

/// Reads a file, or standard input for `-`.
pub fn read(path: &Path) -> Result<Vec<u8>, FileError> {
    let bytes = read_start(path, MAX_INPUT_BYTES + 1)?;
    if bytes.len() as u64 > MAX_INPUT_BYTES {
        return Err(FileError::InputTooLong {
            path: path.to_owned(),
            limit: MAX_INPUT_BYTES,
        });
    }
    Ok(bytes)
}

/// Reads no more than the first `limit` bytes of a file, or of standard input for `-`.
pub fn read_start(path: &Path, limit: u64) -> Result<Vec<u8>, FileError> {
    let mut bytes = Vec::new();
    let read = if path == Path::new("-") {
        io::stdin().lock().take(limit).read_to_end(&mut bytes)
    } else {
        File::open(path).and_then(|file| file.take(limit).read_to_end(&mut bytes))
    };
    read.map(|_| bytes).map_err(read_error(path))
}

/// Reads a whole file within the size limit, and fails unless the content is UTF-8.
pub fn read_text(path: &Path) -> Result<String, FileError> {
    String::from_utf8(read(path)?).map_err(|_| FileError::NotText {
        path: path.to_owned(),
    })
}

/// Reads a JSON file, if it exists.
pub fn read_record<T: DeserializeOwned>(path: &Path) -> Result<Option<T>, FileError> {
    let bytes = match fs::read(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        read => read.map_err(read_error(path))?,
    };
    serde_json::from_slice(&bytes).map_err(|error| FileError::DamagedData {
        path: path.to_owned(),
        why: error.to_string(),
    })
}

/// Whether a directory is missing or has no entries.
pub fn is_empty(directory: &Path) -> bool {
    match fs::read_dir(directory) {
        Ok(mut entries) => entries.next().is_none(),
        Err(error) => error.kind() == ErrorKind::NotFound,
    }
}

/// Writes a file whole or not at all.
pub fn write_atomically(path: &Path, bytes: &[u8]) -> Result<(), FileError> {
    byzantine_files::write_atomically(path, bytes).map_err(write_error(path))
}

/// Writes a JSON file whole or not at all.
pub fn write_record(path: &Path, record: &impl serde::Serialize) -> Result<(), FileError> {
    let text = serde_json::to_vec_pretty(record).map_err(|it| write_error(path)(it.into()))?;
    write_atomically(path, &text)
}

/// Creates a directory and its missing parents, so that only their owner can read them.
#[cfg(target_os = "linux")]
pub fn create_private(path: &Path) -> Result<(), FileError> {
    let mut builder = fs::DirBuilder::new();
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
    let created = builder.recursive(true).create(path);
    created.map_err(write_error(path))
}

/// Writes and syncs a file that only its owner can read, in place of one that a crash left behind.
pub fn write_private(path: &Path, bytes: &[u8]) -> Result<(), FileError> {
    remove(path)?;
    byzantine_files::write_new(path, bytes, PRIVATE).map_err(write_error(path))
}

/// Keeps a directory with keys or users' data out of `git add` and `npm publish`, unless it has rules
/// of its own.
pub fn ignore_in_git(directory: &Path) -> Result<(), FileError> {
    let file = directory.join(paths::GIT_IGNORE);
    if file.symlink_metadata().is_ok() {
        return Ok(());
    }
    write_atomically(&file, b"# byz keeps keys or users' data here.\n*\n")
}

/// Removes a file, if it exists.
pub fn remove(path: &Path) -> Result<(), FileError> {
    byzantine_files::ignore_missing(fs::remove_file(path)).map_err(write_error(path))
}

/// Removes a file or a whole directory, if it exists, including read-only subdirectories.
#[cfg(target_os = "linux")]
pub fn remove_all(path: &Path) -> Result<(), FileError> {
    byzantine_files::remove_all(path).map_err(write_error(path))
}

/// Durably moves a file or directory, if it exists, in place of whatever is at `to`.
#[cfg(target_os = "linux")]
pub fn move_over(from: &Path, to: &Path) -> Result<(), FileError> {
    if !from.exists() {
        return Ok(());
    }
    remove_all(to)?;
    fs::create_dir_all(to.with_file_name(""))
        .and_then(|()| byzantine_files::move_durably(from, to))
        .map_err(write_error(to))
}

/// A converter for `map_err` that reports an I/O error as a failure to read `path`.
pub fn read_error(path: &Path) -> impl Fn(io::Error) -> FileError {
    move |source| FileError::Read {
        path: path.to_owned(),
        source,
    }
}

/// A converter for `map_err` that reports an I/O error as a failure to write `path`.
pub fn write_error(path: &Path) -> impl Fn(io::Error) -> FileError {
    move |source| FileError::Write {
        path: path.to_owned(),
        source,
    }
}
