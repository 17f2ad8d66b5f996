//! File operations that do not follow symbolic links, and that work on what the app made read-only.

use std::ffi::OsStr;
use std::fs::{self, File, Metadata, Permissions};
use std::io::{self, ErrorKind};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use nix::fcntl::AT_FDCWD;
use nix::sys::stat::{UtimensatFlags, utimensat};
use nix::sys::time::TimeSpec;

use super::listing::{FileTime, LOST_AND_FOUND};
use crate::error::SnapshotError;

const OWNER_ALL: u32 = 0o700;
const OWNER_READ: u32 = 0o400;
pub(super) const MODE_BITS: u32 = 0o7777;

/// Directories that were opened to their owner. They get their modes back when this is dropped.
#[derive(Default)]
pub(super) struct Unlocked(Vec<(PathBuf, Metadata)>);

impl Unlocked {
    pub(super) fn unlock(&mut self, path: &Path, about: &Metadata) -> Result<(), SnapshotError> {
        if about.mode() & OWNER_ALL != OWNER_ALL {
            set_mode(path, about.mode() | OWNER_ALL).map_err(failed(path))?;
            self.0.push((path.to_owned(), about.clone()));
        }
        Ok(())
    }

    /// Leaves the directories with the modes that they have now.
    pub(super) fn keep(mut self) {
        self.0.clear();
    }
}

impl Drop for Unlocked {
    fn drop(&mut self) {
        for (path, about) in self.0.iter().rev() {
            // The next restore corrects a mode that cannot be set now.
            let _ = set_mode(path, about.mode());
        }
    }
}

/// For `map_err` after a file operation.
pub(super) fn failed(path: &Path) -> impl FnOnce(io::Error) -> SnapshotError {
    move |source| SnapshotError::File {
        path: path.to_owned(),
        source,
    }
}

pub(super) fn join(root: &Path, path: &[u8]) -> PathBuf {
    root.join(OsStr::from_bytes(path))
}

/// An absolute path without symbolic links, as far as it exists.
pub(super) fn resolve(path: &Path) -> PathBuf {
    let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let resolved = path.ancestors().find_map(|known| {
        Some(
            known
                .canonicalize()
                .ok()?
                .join(path.strip_prefix(known).ok()?),
        )
    });
    resolved.unwrap_or(path)
}

/// The entries of the directory `path`, each with its path relative to `root`.
pub(super) fn children(
    root: &Path,
    path: &[u8],
) -> Result<impl Iterator<Item = Result<(Vec<u8>, Metadata), SnapshotError>> + use<>, SnapshotError>
{
    let directory = join(root, path);
    let prefix = if path.is_empty() {
        Vec::new()
    } else {
        [path, b"/"].concat()
    };
    let entries = fs::read_dir(&directory).map_err(failed(&directory))?;
    let entries = entries.map(move |entry| {
        let entry = entry.map_err(failed(&directory))?;
        let about = entry
            .metadata()
            .map_err(|error| failed(&entry.path())(error))?;
        Ok(([&prefix, entry.file_name().as_bytes()].concat(), about))
    });
    Ok(entries.filter(|entry| !matches!(entry, Ok((path, _)) if path == LOST_AND_FOUND)))
}

pub(super) fn inspect(path: &Path) -> Result<Metadata, SnapshotError> {
    fs::symlink_metadata(path).map_err(failed(path))
}

pub(super) fn modified(about: &Metadata) -> FileTime {
    time(about.mtime(), about.mtime_nsec())
}

pub(super) fn changed(about: &Metadata) -> FileTime {
    time(about.ctime(), about.ctime_nsec())
}

fn time(seconds: i64, nanoseconds: i64) -> FileTime {
    let nanoseconds = u32::try_from(nanoseconds).unwrap_or(0);
    FileTime {
        seconds,
        nanoseconds,
    }
}

/// `path` must not be a symbolic link.
pub(super) fn set_mode(path: &Path, mode: u32) -> io::Result<()> {
    fs::set_permissions(path, Permissions::from_mode(mode & MODE_BITS))
}

/// Sets the modification time and the access time.
pub(super) fn set_times(path: &Path, time: FileTime) -> io::Result<()> {
    let time = TimeSpec::new(time.seconds, time.nanoseconds.into());
    Ok(utimensat(
        AT_FDCWD,
        path,
        &time,
        &time,
        UtimensatFlags::NoFollowSymlink,
    )?)
}

/// Opens a regular file for reading, even if its mode denies that to its owner.
pub(super) fn open(path: &Path) -> io::Result<File> {
    match File::open(path) {
        Err(denied) if denied.kind() == ErrorKind::PermissionDenied => {
            let mode = fs::symlink_metadata(path)?.mode();
            set_mode(path, mode | OWNER_READ).map_err(|_| denied)?;
            let opened = File::open(path);
            set_mode(path, mode).and(opened)
        }
        opened => opened,
    }
}

/// Removes a file or a whole directory, if there is one.
pub(super) fn remove(path: &Path) -> io::Result<()> {
    match fs::symlink_metadata(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        Ok(about) if about.is_dir() => fs::remove_dir_all(path).or_else(|_| {
            unlock_all(path)?;
            fs::remove_dir_all(path)
        }),
        _ => fs::remove_file(path),
    }
}

/// Opens a directory and all below it to their owner.
pub(super) fn unlock_all(top: &Path) -> io::Result<()> {
    let mut pending = vec![top.to_owned()];
    while let Some(directory) = pending.pop() {
        let mode = fs::symlink_metadata(&directory)?.mode();
        if mode & OWNER_ALL != OWNER_ALL {
            set_mode(&directory, mode | OWNER_ALL)?;
        }
        for entry in fs::read_dir(&directory)? {
            let entry = entry?;
            if entry.file_type()?.is_dir() {
                pending.push(entry.path());
            }
        }
    }
    Ok(())
}
