//! File operations that do not follow symbolic links, and that work on what the app made read-only.

use std::ffi::OsStr;
use std::fs::{self, File, Metadata, Permissions};
use std::io::{self, ErrorKind};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use nix::fcntl::{AT_FDCWD, OFlag};
use nix::sys::stat::{UtimensatFlags, utimensat};
use nix::sys::time::TimeSpec;

use super::listing::FileTime;
use super::place::{Place, path_of, shown};
use crate::error::SnapshotError;

const OWNER_ALL: u32 = 0o700;
const OWNER_READ: u32 = 0o400;
pub(super) const MODE_BITS: u32 = 0o7777;

/// Directories that were opened to their owner. They get their modes back when this is dropped.
pub(super) struct Unlocked<'a> {
    root: &'a Path,
    modes: Vec<(Vec<u8>, u32)>,
}

impl<'a> Unlocked<'a> {
    pub(super) const fn new(root: &'a Path) -> Self {
        Self {
            root,
            modes: Vec::new(),
        }
    }

    pub(super) fn unlock(&mut self, path: &[u8], about: &Metadata) -> Result<(), SnapshotError> {
        if about.mode() & OWNER_ALL != OWNER_ALL {
            let place = Place::new(self.root, path)?;
            set_mode(&place, about.mode() | OWNER_ALL).map_err(failed(&place))?;
            self.modes.push((path.to_vec(), about.mode()));
        }
        Ok(())
    }

    /// Leaves the directories with the modes that they have now.
    pub(super) fn keep(mut self) {
        self.modes.clear();
    }
}

impl Drop for Unlocked<'_> {
    fn drop(&mut self) {
        for (path, mode) in self.modes.iter().rev() {
            // The next restore corrects a mode that cannot be set now.
            let _ = Place::new(self.root, path).map(|place| set_mode(&place, *mode));
        }
    }
}

/// For `map_err` after a file operation.
pub(super) fn failed(path: &Path) -> impl FnOnce(io::Error) -> SnapshotError {
    move |source| SnapshotError::File {
        path: shown(path),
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

/// Fails for a symbolic link.
pub(super) fn set_mode(path: &Path, mode: u32) -> io::Result<()> {
    let file = open_with(path, OFlag::O_PATH)?;
    if file.metadata()?.is_symlink() {
        return Err(nix::Error::ELOOP.into());
    }
    fs::set_permissions(
        path_of(&file.into()),
        Permissions::from_mode(mode & MODE_BITS),
    )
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
    // Opening a pipe must not wait for a writer.
    let open = || open_with(path, OFlag::O_NONBLOCK);
    match open() {
        Err(denied) if denied.kind() == ErrorKind::PermissionDenied => {
            let mode = fs::symlink_metadata(path)?.mode();
            set_mode(path, mode | OWNER_READ).map_err(|_| denied)?;
            let opened = open();
            set_mode(path, mode).and(opened)
        }
        opened => opened,
    }
}

fn open_with(path: &Path, flags: OFlag) -> io::Result<File> {
    File::options()
        .read(true)
        .custom_flags((flags | OFlag::O_NOFOLLOW).bits())
        .open(path)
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
