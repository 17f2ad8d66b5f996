//! File contents by digest: recorded once, and copied from here into every view.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs::{self, File, Permissions};
use std::io::{self, BufRead as _, BufReader, ErrorKind};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink};
use std::path::{Component, Path, PathBuf};

use byzantine_cli_base::files::{FileError, create_private, read_error, remove_all, write_error};
use sha2::{Digest as _, Sha256};

use super::progress::Progress;
use super::scan::Found;
use super::tree::{Content, Entry, Tree};

/// A directory of files, each named by its SHA-256.
pub(super) struct Store(PathBuf);

/// Where a tree is written.
pub(super) struct Placement<'a> {
    pub(super) root: &'a Path,
    /// The project's path, if the app does not see `root` there.
    pub(super) unmounted_project: Option<&'a Path>,
}

impl Store {
    pub(super) fn open(directory: PathBuf) -> Result<Self, FileError> {
        create_private(&directory)?;
        Ok(Self(directory))
    }

    /// Stores the files that were found in `root`, and describes them.
    pub(super) fn record(&self, root: &Path, found: &[Found]) -> Result<Tree, FileError> {
        let mut progress = Progress::new(format!("recording {}", root.display()), found.len());
        let mut tree = Tree::default();
        for found in found {
            match self.entry(&root.join(&found.path), found) {
                Ok(entry) => tree.insert(found.path.clone(), entry),
                // It was deleted after it was listed.
                Err(FileError::Read { source, .. }) if source.kind() == ErrorKind::NotFound => {}
                Err(error) => return Err(error),
            }
            progress.advance();
        }
        Ok(tree)
    }

    /// Makes the files of `tree` survive a power failure.
    pub(super) fn sync(&self, tree: &Tree) -> Result<(), FileError> {
        let files = digests(tree).map(|digest| self.0.join(digest));
        for path in files.chain([self.0.clone()]) {
            let synced = File::open(&path).and_then(|file| file.sync_all());
            synced.map_err(write_error(&path))?;
        }
        Ok(())
    }

    /// Removes the files that none of `trees` needs.
    pub(super) fn retain<'a>(
        &self,
        trees: impl Iterator<Item = &'a Tree>,
    ) -> Result<(), FileError> {
        let needed = trees.flat_map(digests);
        let needed: BTreeSet<&OsStr> = needed.map(OsStr::new).collect();
        let files = fs::read_dir(&self.0).map_err(read_error(&self.0))?;
        files
            .flatten()
            .filter(|file| !needed.contains(file.file_name().as_os_str()))
            .try_for_each(|file| remove_all(&file.path()))
    }

    /// Writes `tree` to `root`, a missing or empty directory, whole or not at all. Entries are
    /// created in one order, since some file systems list them in the order of creation.
    pub(super) fn check_out(
        &self,
        tree: &Tree,
        placement: &Placement<'_>,
        root: &Path,
    ) -> Result<(), FileError> {
        let staging = root.with_extension("new");
        remove_all(&staging)?;
        fs::create_dir_all(&staging).map_err(write_error(&staging))?;
        let task = format!("preparing {}", root.display());
        let mut progress = Progress::new(task, tree.entries().len());
        for (path, entry) in tree.entries() {
            self.create(&staging.join(path), path, entry, placement)?;
            progress.advance();
        }
        // Creating an entry changes its directory's time, so times are set last.
        for (path, entry) in tree.entries() {
            let path = staging.join(path);
            entry.set_time(&path)?;
        }
        fs::rename(&staging, root).map_err(write_error(root))
    }

    /// Creates at `destination` the entry that the tree has at `path`.
    pub(super) fn create(
        &self,
        destination: &Path,
        path: &Path,
        entry: &Entry,
        placement: &Placement<'_>,
    ) -> Result<(), FileError> {
        let failed = write_error(destination);
        if let Some(target) = placement.link_target(path, &entry.content) {
            return symlink(target, destination).map_err(failed);
        }
        match &entry.content {
            Content::File(digest) => self.copy_verified(digest, destination)?,
            _ => fs::create_dir_all(destination).map_err(&failed)?,
        }
        fs::set_permissions(destination, Permissions::from_mode(entry.mode)).map_err(failed)
    }

    fn copy_verified(&self, digest: &str, destination: &Path) -> Result<(), FileError> {
        let stored = self.0.join(digest);
        let corrupt = |why: String| FileError::DamagedData {
            path: stored.clone(),
            why: format!("it is the base of {}, and {why}", destination.display()),
        };
        if !stored.exists() {
            return Err(corrupt("it is missing".to_owned()));
        }
        // This makes a reflink on file systems that support them.
        fs::copy(&stored, destination).map_err(write_error(destination))?;
        let found = digest_of(destination).map_err(read_error(destination))?;
        if found == digest {
            Ok(())
        } else {
            Err(corrupt(format!("the copy has the digest {found}")))
        }
    }

    fn entry(&self, path: &Path, found: &Found) -> Result<Entry, FileError> {
        let metadata = &found.metadata;
        let content = if found.linked {
            Content::Linked
        } else if metadata.is_dir() {
            Content::Directory
        } else if metadata.is_symlink() {
            Content::Symlink(fs::read_link(path).map_err(read_error(path))?.into())
        } else {
            Content::File(self.add(path)?)
        };
        let writable = if metadata.is_dir() { 0o700 } else { 0 };
        Ok(Entry {
            content,
            mode: (metadata.mode() & 0o777) | writable,
            modified: (metadata.mtime(), metadata.mtime_nsec()),
        })
    }

    /// Stores a file unless an intact copy is there already, and returns its digest.
    fn add(&self, path: &Path) -> Result<String, FileError> {
        let digest = digest_of(path).map_err(read_error(path))?;
        if digest_of(&self.0.join(&digest)).is_ok_and(|stored| stored == digest) {
            return Ok(digest);
        }
        let incoming = self.0.join("incoming");
        let copy = || {
            fs::copy(path, &incoming)?;
            fs::set_permissions(&incoming, Permissions::from_mode(0o600))?;
            // The file may have changed since it was read.
            let digest = digest_of(&incoming)?;
            fs::rename(&incoming, self.0.join(&digest))?;
            Ok(digest)
        };
        remove_all(&incoming)?;
        copy().map_err(write_error(&incoming))
    }
}

impl Placement<'_> {
    /// The target of the symbolic link that represents an entry, if one does. In a copy that is
    /// not mounted, links into the project stay in the copy and links out of it keep their target.
    pub(super) fn link_target(&self, path: &Path, content: &Content) -> Option<PathBuf> {
        match (content, self.unmounted_project) {
            (Content::Linked, Some(project)) => Some(project.join(path)),
            (Content::Symlink(target), None) => Some(target.to_path()),
            (Content::Symlink(target), Some(project)) => {
                let (target, parent) = (target.to_path(), path.parent()?);
                Some(match target.strip_prefix(project) {
                    Ok(inside) => self.root.join(inside),
                    Err(_) if escapes(&parent.join(&target)) => project.join(parent).join(target),
                    Err(_) => target,
                })
            }
            _ => None,
        }
    }
}

/// Whether a relative path leaves the directory that it starts in.
fn escapes(path: &Path) -> bool {
    let step = |depth: usize, part| match part {
        Component::ParentDir => depth.checked_sub(1),
        Component::Normal(_) => Some(depth + 1),
        _ => Some(depth),
    };
    path.components().try_fold(0, step).is_none()
}

fn digests(tree: &Tree) -> impl Iterator<Item = &str> {
    tree.entries()
        .filter_map(|(_, entry)| match &entry.content {
            Content::File(digest) => Some(digest.as_str()),
            _ => None,
        })
}

/// The SHA-256 of a file, in hexadecimal.
pub fn digest_of(path: &Path) -> io::Result<String> {
    let mut reader = BufReader::with_capacity(64 << 10, File::open(path)?);
    let mut hasher = Sha256::new();
    loop {
        let chunk = reader.fill_buf()?;
        if chunk.is_empty() {
            return Ok(hex::encode(hasher.finalize()));
        }
        hasher.update(chunk);
        let length = chunk.len();
        reader.consume(length);
    }
}
