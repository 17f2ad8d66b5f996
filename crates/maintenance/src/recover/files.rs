//! The file operations of a recovery.

use std::ffi::OsString;
use std::fs::{self, DirBuilder, File, TryLockError};
use std::io::{self, ErrorKind, Read as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use byzantine_consensus::Blob;
use byzantine_proof::ContentHasher;
use byzantine_store::blobs::PackedBodies;
use byzantine_store::directory::LOCK;

use super::Result;
use super::error::{failed, refused};

/// The directory of the large bodies, in a data directory.
pub(super) const BLOBS: &str = "blobs";

/// More than a store of snapshots has.
const MAX_DEPTH: usize = 4;

/// An empty directory that is removed with this value.
pub(super) struct Scratch(PathBuf);

impl Scratch {
    pub(super) fn new(path: &Path) -> Result<Self> {
        remove(path)?;
        create(path).map(|()| Self(path.to_owned()))
    }

    pub(super) fn path(&self) -> &Path {
        &self.0
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        // The next attempt removes what stays.
        let _ = remove(&self.0);
    }
}

/// Creates a directory that only its owner can read, and makes its name durable.
pub(super) fn create(path: &Path) -> Result<()> {
    let created = DirBuilder::new().recursive(true).mode(0o700).create(path);
    let synced = created.and_then(|()| byzantine_files::sync_parent(path));
    synced.map_err(failed(path))
}

pub(super) fn remove(path: &Path) -> Result<()> {
    byzantine_files::remove_all(path).map_err(failed(path))
}

pub(super) fn write(path: &Path, contents: impl AsRef<[u8]>) -> Result<()> {
    byzantine_files::write_atomically(path, contents.as_ref()).map_err(failed(path))
}

/// Moves a file or directory durably, if it exists.
pub(super) fn rename(from: &Path, to: &Path) -> Result<()> {
    if fs::symlink_metadata(from).is_err_and(|it| it.kind() == ErrorKind::NotFound) {
        return Ok(());
    }
    byzantine_files::move_durably(from, to).map_err(failed(from))
}

/// Makes everything durable that was written to the file system of a directory.
pub(super) fn sync_all(directory: &Path) -> Result<()> {
    let synced = File::open(directory).and_then(|it| Ok(nix::unistd::syncfs(it)?));
    synced.map_err(failed(directory))
}

/// The names in a directory; none if it does not exist.
pub(super) fn names(directory: &Path) -> Result<Vec<OsString>> {
    let entries = match fs::read_dir(directory) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries.map_err(failed(directory))?,
    };
    let names: io::Result<_> = entries.map(|entry| Ok(entry?.file_name())).collect();
    names.map_err(failed(directory))
}

/// The start of a text file, if there is a regular file.
pub(super) fn read(path: &Path, limit: usize) -> Result<Option<String>> {
    if !path.is_file() {
        return Ok(None);
    }
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|it| it.take(limit as u64).read_to_end(&mut bytes));
    read.map_err(failed(path))?;
    Ok(Some(String::from_utf8_lossy(&bytes).into_owned()))
}

/// Copies a file or a directory, if it exists. Links and special files are left out, so that a
/// survivor cannot lead a reader elsewhere.
pub(super) fn copy(from: &Path, to: &Path) -> Result<()> {
    copy_down(from, to, MAX_DEPTH)
}

/// Links a file into the same file system, and leaves out what [`copy`] does.
pub(super) fn take(from: &Path, to: &Path) -> Result<()> {
    if !fs::symlink_metadata(from).is_ok_and(|it| it.is_file()) {
        return Ok(());
    }
    fs::hard_link(from, to).map_err(failed(from))
}

fn copy_down(from: &Path, to: &Path, depth: usize) -> Result<()> {
    match fs::symlink_metadata(from) {
        Ok(found) if found.is_file() => fs::copy(from, to).map(drop).map_err(failed(from)),
        Ok(found) if found.is_dir() && depth > 0 => {
            fs::create_dir_all(to).map_err(failed(to))?;
            let mut names = names(from)?.into_iter();
            names.try_for_each(|name| copy_down(&from.join(&name), &to.join(name), depth - 1))
        }
        Err(error) if error.kind() != ErrorKind::NotFound => Err(failed(from)(error)),
        _ => Ok(()),
    }
}

pub(super) fn packed_bodies(data: &Path) -> PackedBodies {
    PackedBodies::of(&data.join(BLOBS))
}

/// The intact file of a large body in a data directory. One that was not synced has an extension.
pub(super) fn find_body(data: &Path, blob: &Blob) -> Option<PathBuf> {
    let path = data.join(BLOBS).join(blob.digest.to_string());
    let is_intact = |path: &PathBuf| {
        let is_file = fs::symlink_metadata(path).is_ok_and(|it| it.is_file());
        is_file && has_content(path, blob).unwrap_or(false)
    };
    [path.with_extension("new"), path]
        .into_iter()
        .find(is_intact)
}

fn has_content(path: &Path, blob: &Blob) -> io::Result<bool> {
    let mut file = File::open(path)?.take(blob.length.saturating_add(1));
    let (mut hasher, mut buffer) = (ContentHasher::default(), vec![0; 64 << 10]);
    loop {
        match file.read(&mut buffer)? {
            0 => return Ok(hasher.finish().digest == blob.digest),
            count => hasher.update(&buffer[..count]),
        }
    }
}

/// Keeps a sidecar from starting in a data directory, and fails if one runs there.
pub(super) fn lock_out_sidecar(data: &Path) -> Result<Option<File>> {
    let path = data.join(LOCK);
    if !path.is_file() {
        return Ok(None);
    }
    let file = File::open(&path).map_err(failed(&path))?;
    locked(data, file.try_lock_shared()).map(|()| Some(file))
}

/// Keeps another recovery from working on a replica.
pub(super) fn lock_out_recovery(keys: &Path) -> Result<File> {
    create(keys)?;
    let directory = File::open(keys).map_err(failed(keys))?;
    locked(keys, directory.try_lock()).map(|()| directory)
}

fn locked(path: &Path, result: std::result::Result<(), TryLockError>) -> Result<()> {
    result.map_err(|error| match error {
        TryLockError::Error(source) => failed(path)(source),
        TryLockError::WouldBlock => refused(
            format!("another process uses {}", path.display()),
            "stop the replica, and keep it stopped until the recovery is complete",
        ),
    })
}
