//! Addresses an entry of a root through a descriptor of its directory.
//!
//! The app is not trusted with the sidecar's files. A process of the app that outlives a restart
//! point could replace a directory with a symbolic link between a check and a use. So every
//! directory on a path is opened without following links, and the entry is named relative to it.

use std::ffi::OsStr;
use std::fs::{self, Metadata};
use std::ops::Deref;
use std::os::fd::{AsRawFd as _, OwnedFd};
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use byzantine_base::error::SnapshotError;
use nix::fcntl::{OFlag, open, openat};
use nix::sys::stat::Mode;

use super::listing::{LOST_AND_FOUND, parent};

const DESCRIPTORS: &str = "/proc/self/fd";

/// A path in which only the last component can be a symbolic link.
pub(super) struct AnchoredPath {
    path: PathBuf,
    _directory: Rc<OwnedFd>,
}

/// An entry of a directory.
pub(super) struct Child {
    /// Relative to the root.
    pub(super) path: Vec<u8>,
    pub(super) place: AnchoredPath,
    pub(super) about: Metadata,
}

impl AnchoredPath {
    /// The entry `path` of `root`; the root itself if `path` is empty.
    pub(super) fn new(root: &Path, path: &[u8]) -> Result<Self, SnapshotError> {
        let directory = open_directory(root, parent(path).unwrap_or_default())?;
        let name = path
            .rsplit(|byte| *byte == b'/')
            .next()
            .filter(|it| !it.is_empty());
        Ok(Self::within(
            Rc::new(directory),
            OsStr::from_bytes(name.unwrap_or(b".")),
        ))
    }

    fn within(directory: Rc<OwnedFd>, name: &OsStr) -> Self {
        Self {
            path: path_of(&directory).join(name),
            _directory: directory,
        }
    }
}

impl Deref for AnchoredPath {
    type Target = Path;

    fn deref(&self) -> &Path {
        &self.path
    }
}

impl AsRef<Path> for AnchoredPath {
    fn as_ref(&self) -> &Path {
        &self.path
    }
}

/// The entries of the directory `path` of `root`.
pub(super) fn children(
    root: &Path,
    path: &[u8],
) -> Result<impl Iterator<Item = Result<Child, SnapshotError>> + use<>, SnapshotError> {
    let directory = Rc::new(open_directory(root, path)?);
    let whole = root.join(OsStr::from_bytes(path));
    let unreadable = move |source| SnapshotError::File {
        path: whole.clone(),
        source,
    };
    let prefix = if path.is_empty() {
        Vec::new()
    } else {
        [path, b"/"].concat()
    };
    let entries = fs::read_dir(path_of(&directory)).map_err(&unreadable)?;
    let entries = entries.map(move |entry| {
        let entry = entry.map_err(&unreadable)?;
        let name = entry.file_name();
        Ok(Child {
            path: [&prefix, name.as_bytes()].concat(),
            place: AnchoredPath::within(Rc::clone(&directory), &name),
            about: entry.metadata().map_err(&unreadable)?,
        })
    });
    Ok(entries.filter(|entry| !matches!(entry, Ok(Child { path, .. }) if path == LOST_AND_FOUND)))
}

/// The path under which a user finds a place.
pub(super) fn shown(path: &Path) -> PathBuf {
    let directory = path.parent().filter(|_| path.starts_with(DESCRIPTORS));
    match (
        directory.and_then(|it| fs::read_link(it).ok()),
        path.file_name(),
    ) {
        (Some(directory), Some(name)) => directory.join(name),
        _ => path.to_owned(),
    }
}

/// A path that leads to an open file, whatever has happened to its name.
pub(super) fn path_of(file: &OwnedFd) -> PathBuf {
    Path::new(DESCRIPTORS).join(file.as_raw_fd().to_string())
}

fn open_directory(root: &Path, path: &[u8]) -> Result<OwnedFd, SnapshotError> {
    let flags = OFlag::O_PATH | OFlag::O_DIRECTORY | OFlag::O_CLOEXEC;
    let mut names = path
        .split(|byte| *byte == b'/')
        .filter(|name| !name.is_empty());
    let opened = open(root, flags, Mode::empty()).and_then(|top| {
        names.try_fold(top, |directory, name| {
            openat(directory, name, flags | OFlag::O_NOFOLLOW, Mode::empty())
        })
    });
    opened.map_err(|errno| SnapshotError::File {
        path: root.join(OsStr::from_bytes(path)),
        source: errno.into(),
    })
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::super::files;
    use super::*;

    #[test]
    fn a_link_that_replaces_an_entry_after_it_was_checked_is_not_followed() {
        let home = tempfile::tempdir().unwrap();
        let [root, keys] = ["root", "keys"].map(|name| home.path().join(name));
        for (directory, text) in [(root.join("d"), "state"), (keys.clone(), "secret")] {
            fs::create_dir_all(&directory).unwrap();
            fs::write(directory.join("file"), text).unwrap();
        }
        let place = AnchoredPath::new(&root, b"d/file").unwrap();
        fs::rename(root.join("d"), root.join("moved")).unwrap();
        symlink(&keys, root.join("d")).unwrap();
        assert_eq!(fs::read_to_string(&place).unwrap(), "state");
        assert!(shown(&place).ends_with("root/moved/file"));
        assert!(AnchoredPath::new(&root, b"d/file").is_err() && children(&root, b"d").is_err());

        fs::remove_file(&place).unwrap();
        symlink(keys.join("file"), &place).unwrap();
        assert!(files::open(&place).is_err() && byzantine_files::set_mode(&place, 0o777).is_err());
    }
}
