//! File operations that do not follow symbolic links, and that work on what the app made read-only.

use std::ffi::OsStr;
use std::fs::{self, File, Metadata};
use std::io::{self, ErrorKind};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use byzantine_base::error::SnapshotError;
use byzantine_files::set_mode;
use nix::fcntl::OFlag;

use super::anchored_path::{AnchoredPath, shown};
use super::listing::FileTime;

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
            let place = AnchoredPath::new(self.root, path)?;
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
            let _ = AnchoredPath::new(self.root, path).map(|place| set_mode(&place, *mode));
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

/// Sets the modification time and the access time.
pub(super) fn set_times(path: &Path, time: FileTime) -> io::Result<()> {
    byzantine_files::set_times(path, time.seconds, time.nanoseconds.into())
}

/// Opens a regular file for reading, even if its mode denies that to its owner.
pub(super) fn open(path: &Path) -> io::Result<File> {
    // Opening a pipe must not wait for a writer.
    let flags = (OFlag::O_NONBLOCK | OFlag::O_NOFOLLOW).bits();
    let open = || File::options().read(true).custom_flags(flags).open(path);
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
