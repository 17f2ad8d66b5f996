//! The upper directory of the home overlay, in the kernel's form and in that of a snapshot.
//!
//! The kernel records a deletion as a device file, or as an attribute of a directory that was made
//! anew. A snapshot holds neither, so a packed layer has an empty file for each deleted name. It also
//! has no caches, which differ between replicas. After a crash halfway, the sidecar restores the layer.

use std::ffi::{OsStr, OsString};
use std::fs::{self, DirEntry, File, Metadata};
use std::io::{self, ErrorKind};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use byzantine_cli_base::files::{FileError, is_empty, read_error, remove, remove_all, write_error};
use byzantine_store::directory_snapshots::is_database_name;
use nix::sys::stat::{Mode, SFlag, mknod};

/// Precedes a deleted name. Snapshots of behavior version 3 contain it.
const DELETED: &str = ".byzantine-deleted.";

/// The time of such a file, 1 January 2000.
const DELETED_AT: i64 = 946_684_800;

/// Marks a directory that hides the lower one of its name.
pub(in crate::project) const OPAQUE: &str = "user.overlay.opaque";

/// Where package managers and build tools keep what they can fetch or compute again.
const CACHES: [&str; 11] = [
    ".bun",
    ".cargo",
    ".config/go/telemetry",
    ".gradle",
    ".local/share/pnpm",
    ".m2",
    ".npm",
    ".nuget",
    ".rustup",
    ".yarn",
    "go/pkg",
];
const BYTECODE: &str = "__pycache__";

/// Each entry in it is one program's cache, unless it holds a database.
const COMMON_CACHE: &str = ".cache";

/// Whether a file, relative to the home directory, holds no state.
pub fn is_cached(file: &Path) -> bool {
    let is_database = || {
        file.file_name()
            .is_some_and(|it| is_database_name(&it.to_string_lossy()))
    };
    CACHES.iter().any(|it| file.starts_with(it))
        || file.iter().any(|it| it == BYTECODE)
        || file.starts_with(COMMON_CACHE) && !is_database()
}

/// One of the files at or below `path` that hold state. Both are relative to the `layer`.
pub(crate) fn kept_file(layer: &Path, path: &Path) -> Option<PathBuf> {
    let entries = crate::walk(layer.join(path)).follow_root_links(false);
    let files = entries
        .into_iter()
        .flatten()
        .filter(|it| !it.file_type().is_dir());
    let mut names = files.filter_map(|it| Some(it.path().strip_prefix(layer).ok()?.to_owned()));
    names.find(|it| !is_cached(it))
}

/// A layer, and the user's home directory below it.
pub(super) struct Packing<'a> {
    pub(super) upper: &'a Path,
    pub(super) lower: &'a Path,
}

impl Packing<'_> {
    pub(super) fn run(&self) -> Result<(), FileError> {
        self.directory(Path::new(""), true, false)
    }

    /// `has_lower` says that a directory of this name lies below, and `is_hidden` that a parent hides it.
    fn directory(&self, name: &Path, has_lower: bool, is_hidden: bool) -> Result<(), FileError> {
        let upper = self.upper.join(name);
        let is_opaque = rustix::fs::lgetxattr(&upper, OPAQUE, &mut [0_u8; 1][..]).is_ok();
        let is_hidden = is_hidden || is_opaque;
        if has_lower && is_hidden {
            for entry in entries(&self.lower.join(name))? {
                let path = upper.join(entry.file_name());
                if path.symlink_metadata().is_err() {
                    mark_deleted(&path)?;
                }
            }
        }
        for entry in entries(&upper)? {
            let (path, name) = (entry.path(), name.join(entry.file_name()));
            let about = entry.metadata().map_err(read_error(&path))?;
            if self.is_cache(&name) {
                remove_all(&path)?;
            } else if is_whiteout(&about) {
                mark_deleted(&path)?;
                remove(&path)?;
            } else if about.is_dir() {
                let below = directory_mode(&self.lower.join(&name)).filter(|_| has_lower);
                self.directory(&name, below.is_some(), is_hidden)?;
                // It was copied or made for a file that is gone, which one replica alone may have had.
                let is_needless = below == Some(about.mode()) || name == Path::new(COMMON_CACHE);
                if is_needless && is_empty(&path) {
                    fs::remove_dir(&path).map_err(write_error(&path))?;
                }
            }
        }
        if is_opaque && has_lower {
            let removed = rustix::fs::lremovexattr(&upper, OPAQUE);
            removed.map_err(|errno| write_error(&upper)(errno.into()))?;
        }
        Ok(())
    }

    fn is_cache(&self, name: &Path) -> bool {
        name.ends_with(BYTECODE)
            || CACHES.iter().any(|it| name == Path::new(it))
            || name.parent() == Some(Path::new(COMMON_CACHE))
                && kept_file(self.upper, name).is_none()
    }
}

/// Gives the layer back to the kernel. Directories keep their times.
pub(super) fn unpack(upper: &Path, lower: &Path) -> Result<(), FileError> {
    let before = fs::metadata(upper).map_err(read_error(upper))?;
    let mut has_changed = false;
    for entry in entries(upper)? {
        let name = entry.file_name();
        if entry.file_type().is_ok_and(|it| it.is_dir()) {
            unpack(&entry.path(), &lower.join(name))?;
        } else if let Some(deleted) = name.as_bytes().strip_prefix(DELETED.as_bytes())
            && is_mark(&entry.path())
        {
            let deleted = OsStr::from_bytes(deleted);
            if lower.join(deleted).symlink_metadata().is_ok() {
                make_whiteout(&upper.join(deleted)).map_err(write_error(upper))?;
            }
            remove(&entry.path())?;
            has_changed = true;
        }
    }
    if has_changed {
        byzantine_files::set_times(upper, before.mtime(), before.mtime_nsec())
            .map_err(write_error(upper))?;
    }
    Ok(())
}

fn mark_deleted(path: &Path) -> Result<(), FileError> {
    let mut name = OsString::from(DELETED);
    name.push(path.file_name().unwrap_or_default());
    let mark = path.with_file_name(name);
    if is_mark(&mark) {
        return Ok(());
    }
    // A file of the app may have that name.
    File::create_new(&mark)
        .and_then(|file| file.set_permissions(fs::Permissions::from_mode(0o600)))
        .and_then(|()| byzantine_files::set_times(&mark, DELETED_AT, 0))
        .map_err(write_error(&mark))
}

fn is_mark(path: &Path) -> bool {
    let about = path.symlink_metadata();
    about.is_ok_and(|it| it.is_file() && it.len() == 0 && it.mtime() == DELETED_AT)
}

pub(in crate::project) fn make_whiteout(path: &Path) -> io::Result<()> {
    match mknod(path, SFlag::S_IFCHR, Mode::empty(), 0).map_err(io::Error::from) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(()),
        made => made,
    }
}

pub(in crate::project) fn is_whiteout(about: &Metadata) -> bool {
    about.file_type().is_char_device() && about.rdev() == 0
}

fn directory_mode(path: &Path) -> Option<u32> {
    let about = path.symlink_metadata().ok()?;
    about.is_dir().then(|| about.mode())
}

/// Read to the end first, since the callers change the directory.
fn entries(directory: &Path) -> Result<Vec<DirEntry>, FileError> {
    let entries = fs::read_dir(directory).and_then(Iterator::collect);
    entries.map_err(read_error(directory))
}
