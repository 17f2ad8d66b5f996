//! Lists the files in a directory, to find those that change between two moments.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use walkdir::os::unix::MetadataExt as _;

/// The most entries that are listed; changes to further ones go unnoticed.
const MAX_ENTRIES: usize = 200_000;

/// Python's bytecode cache, which holds no state.
const BYTECODE: &str = "__pycache__";

/// The files under a directory, by relative path, with inode, size and change time. Unlike the
/// modification time, the change time is always the kernel's and never the agreed one.
#[derive(Debug, Default)]
pub(crate) struct Listing(BTreeMap<PathBuf, (u64, u64, i64, i64)>);

impl Listing {
    /// Adds the files under `root`, with `prefix` in its place.
    pub(crate) fn add(&mut self, root: &Path, prefix: impl AsRef<Path>) {
        self.add_except(root, prefix, |_| false);
    }

    /// Like `add`, without the files, relative to `root`, that `is_left_out` accepts.
    pub(crate) fn add_except(
        &mut self,
        root: &Path,
        prefix: impl AsRef<Path>,
        is_left_out: fn(&Path) -> bool,
    ) {
        let walk = byzantine_host::walk(root).into_iter();
        let entries = walk.filter_entry(|entry| entry.file_name() != BYTECODE);
        // A file may vanish while the directory is read.
        let entries = entries.take(MAX_ENTRIES).flatten();
        let files = entries.filter(|entry| entry.file_type().is_file());
        let versions = files.filter_map(|entry| {
            let (path, file) = (
                entry
                    .path()
                    .strip_prefix(root)
                    .ok()
                    .filter(|it| !is_left_out(it))?,
                entry.metadata().ok()?,
            );
            let version = (file.ino(), file.len(), file.ctime(), file.ctime_nsec());
            // `root` may itself be a file, which `join` would give a trailing slash.
            let name = prefix.as_ref().components().chain(path.components());
            Some((name.collect(), version))
        });
        self.0.extend(versions);
    }

    /// The files that were created, changed or removed, sorted.
    pub(crate) fn changed_since(&self, earlier: &Self) -> Vec<PathBuf> {
        let paths: BTreeSet<_> = self.0.keys().chain(earlier.0.keys()).collect();
        let paths = paths.into_iter();
        let changed = paths.filter(|path| self.0.get(*path) != earlier.0.get(*path));
        changed.cloned().collect()
    }

    /// The changed files, except for what `SQLite` touches when it only reads a database in WAL
    /// mode.
    pub(crate) fn written_since(&self, earlier: &Self) -> impl Iterator<Item = PathBuf> {
        let size = |listing: &Self, path: &Path| listing.0.get(path).map_or(0, |it| it.1);
        self.changed_since(earlier).into_iter().filter(move |path| {
            let name = path.to_string_lossy();
            let has_grown = size(self, path) > size(earlier, path);
            !name.ends_with("-shm") && (has_grown || !name.ends_with("-wal"))
        })
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn created_changed_and_removed_files_are_listed() {
        let root = tempfile::tempdir().unwrap();
        let write = |name: &str, text| fs::write(root.path().join(name), text).unwrap();
        fs::create_dir(root.path().join(BYTECODE)).unwrap();
        for name in ["changed", "removed", "same"] {
            write(name, "1");
        }
        let list = || {
            let mut listing = Listing::default();
            listing.add(root.path(), "");
            listing
        };
        let before = list();
        for name in ["changed", "created", "__pycache__/app.pyc"] {
            write(name, "22");
        }
        fs::remove_file(root.path().join("removed")).unwrap();
        let expected = ["changed", "created", "removed"].map(PathBuf::from);
        assert_eq!(list().changed_since(&before), expected);
    }
}
