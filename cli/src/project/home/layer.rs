//! The upper directory of the home overlay, in the kernel's form and in that of a snapshot.
//!
//! The kernel records a deletion as a device file, or as an attribute of a directory that was made
//! anew. A snapshot holds neither, so a packed layer has an empty file for each deleted name. It also
//! has no caches, which differ between replicas. Both conversions can be repeated after a crash.

use std::ffi::{OsStr, OsString};
use std::fs::{self, DirEntry, File, Metadata};
use std::io::{self, ErrorKind};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use nix::sys::stat::{Mode, SFlag, mknod};
use walkdir::WalkDir;

use crate::files::{FileError, is_empty, read_error, remove, remove_all, write_error};

/// Precedes a deleted name. Snapshots of behavior version 3 contain it.
const DELETED: &str = ".byzantine-deleted.";

/// The time of such a file, 1 January 2000.
const DELETED_AT: i64 = 946_684_800;

/// Marks a directory that hides the lower one of its name.
const OPAQUE: &str = "user.overlay.opaque";

/// Where package managers and build tools keep what they can fetch or compute again.
const CACHES: [&str; 9] = [
    ".bun", ".cache", ".cargo", ".gradle", ".m2", ".npm", ".nuget", ".rustup", ".yarn",
];
const BYTECODE: &str = "__pycache__";

/// Whether a path, relative to the home directory, is in a cache.
pub(crate) fn is_cache(path: &Path) -> bool {
    CACHES.iter().any(|it| path.starts_with(it)) || path.iter().any(|it| it == BYTECODE)
}

/// One of the files in a layer that are not in a cache, relative to the layer.
pub(crate) fn kept_file(layer: &Path) -> Option<PathBuf> {
    let relative = |path: &Path| path.strip_prefix(layer).unwrap_or(path).to_owned();
    let entries = WalkDir::new(layer).min_depth(1).into_iter();
    let entries = entries.filter_entry(|it| !is_cache(&relative(it.path())));
    let file = entries.flatten().find(|it| !it.file_type().is_dir())?;
    Some(relative(file.path()))
}

pub(super) fn pack(upper: &Path, lower: &Path) -> Result<(), FileError> {
    for cache in CACHES {
        remove_all(&upper.join(cache))?;
    }
    pack_directory(upper, Some(lower), false)
}

/// `lower` is the directory of the same name below, and `is_hidden` says that a parent hides it.
fn pack_directory(upper: &Path, lower: Option<&Path>, is_hidden: bool) -> Result<(), FileError> {
    let is_opaque = rustix::fs::lgetxattr(upper, OPAQUE, &mut [0_u8; 1][..]).is_ok();
    let is_hidden = is_hidden || is_opaque;
    if let Some(lower) = lower.filter(|_| is_hidden) {
        for entry in entries(lower)? {
            let path = upper.join(entry.file_name());
            if path.symlink_metadata().is_err() {
                mark_deleted(&path)?;
            }
        }
    }
    for entry in entries(upper)? {
        let path = entry.path();
        let about = entry.metadata().map_err(read_error(&path))?;
        if entry.file_name() == BYTECODE {
            remove_all(&path)?;
        } else if is_whiteout(&about) {
            mark_deleted(&path)?;
            remove(&path)?;
        } else if about.is_dir() {
            let below = lower.map(|it| it.join(entry.file_name()));
            let has_mode = |it: &PathBuf| Some(about.mode()) == directory_mode(it);
            let below = below.filter(|it| directory_mode(it).is_some());
            pack_directory(&path, below.as_deref(), is_hidden)?;
            // The kernel has copied it for a file that is gone, which one replica alone may have had.
            if below.as_ref().is_some_and(has_mode) && is_empty(&path) {
                fs::remove_dir(&path).map_err(write_error(&path))?;
            }
        }
    }
    if is_opaque && lower.is_some() {
        let removed = rustix::fs::lremovexattr(upper, OPAQUE);
        removed.map_err(|errno| write_error(upper)(errno.into()))?;
    }
    Ok(())
}

/// Gives the layer back to the kernel. Directories keep their times.
pub(super) fn unpack(upper: &Path, lower: &Path) -> Result<(), FileError> {
    let before = fs::metadata(upper).map_err(read_error(upper))?;
    let mut has_changed = false;
    for entry in entries(upper)? {
        let name = entry.file_name();
        if entry.file_type().is_ok_and(|it| it.is_dir()) {
            unpack(&entry.path(), &lower.join(name))?;
        } else if let Some(deleted) = name.as_bytes().strip_prefix(DELETED.as_bytes()) {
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
    File::create(&mark)
        .and_then(|file| file.set_permissions(fs::Permissions::from_mode(0o600)))
        .and_then(|()| byzantine_files::set_times(&mark, DELETED_AT, 0))
        .map_err(write_error(&mark))
}

fn make_whiteout(path: &Path) -> io::Result<()> {
    match mknod(path, SFlag::S_IFCHR, Mode::empty(), 0).map_err(io::Error::from) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(()),
        made => made,
    }
}

fn is_whiteout(about: &Metadata) -> bool {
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
