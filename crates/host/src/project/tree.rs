//! The description of a directory: paths, modes, modification times and content digests.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::ops::Bound::{Excluded, Unbounded};
use std::os::unix::ffi::OsStringExt as _;
use std::path::{Component, Path, PathBuf};

use byzantine_cli_base::files::{FileError, write_error};
use serde::{Deserialize, Serialize};

/// Entries by relative path, parents first. The empty path is the directory itself.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(
    try_from = "Vec<(StoredPath, Entry)>",
    into = "Vec<(StoredPath, Entry)>"
)]
pub(super) struct Tree(BTreeMap<PathBuf, Entry>);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Entry {
    pub(super) content: Content,
    pub(super) mode: u32,
    /// Seconds and nanoseconds since 1970.
    pub(super) modified: (i64, i64),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum Content {
    Directory,
    /// The SHA-256 of the file, in hexadecimal.
    File(String),
    Symlink(StoredPath),
    /// A directory of the project that is used in place instead of being copied.
    Linked,
}

/// A path in JSON: a string, or an array of bytes if it is not UTF-8.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub(super) enum StoredPath {
    Text(String),
    Bytes(Vec<u8>),
}

impl Entry {
    /// Gives the file at `path` this entry's modification time, without following a symbolic link.
    pub(super) fn set_time(&self, path: &Path) -> Result<(), FileError> {
        let (seconds, nanoseconds) = self.modified;
        byzantine_files::set_times(path, seconds, nanoseconds).map_err(write_error(path))
    }
}

impl Tree {
    pub(super) fn insert(&mut self, path: PathBuf, entry: Entry) {
        self.0.insert(path, entry);
    }

    pub(super) fn entry(&self, path: &Path) -> Option<&Entry> {
        self.0.get(path)
    }

    pub(super) fn entries(
        &self,
    ) -> impl DoubleEndedIterator<Item = (&Path, &Entry)> + ExactSizeIterator {
        self.0.iter().map(|(path, entry)| (path.as_path(), entry))
    }

    /// This tree with the entries of `upper` in place of its own, except for the root.
    pub(super) fn overlaid(&self, upper: &Self) -> Self {
        let replaced = |path: &Path| {
            let mut above = path.ancestors().filter_map(|parent| upper.entry(parent));
            above.any(|entry| entry.content != Content::Directory)
        };
        let mut merged = self.0.clone();
        merged.retain(|path, _| !replaced(path));
        merged.extend(upper.0.clone());
        merged.extend(
            self.0
                .first_key_value()
                .map(|(root, entry)| (root.clone(), entry.clone())),
        );
        Self(merged)
    }

    /// Keeps the earlier time of every entry whose content is unchanged. Apps put these times in
    /// responses, so `touch` or `git checkout` must not change them.
    pub(super) fn keep_times_of(&mut self, earlier: &Self) {
        for (path, entry) in &mut self.0 {
            if let Some(old) = earlier
                .entry(path)
                .filter(|old| old.content == entry.content)
            {
                entry.modified = old.modified;
            }
        }
    }

    /// Gives `path` the entry that it has in `earlier`, with its parents, or removes it with all below it.
    pub(super) fn revert(&mut self, path: &Path, earlier: &Self) {
        let old = earlier.entry(path);
        if old.is_none_or(|it| it.content != Content::Directory) {
            let below = self.0.range(path.to_owned()..).map(|(it, _)| it);
            let below: Vec<_> = below
                .take_while(|it| it.starts_with(path))
                .cloned()
                .collect();
            for it in &below {
                self.0.remove(it);
            }
        }
        for it in path.ancestors().filter(|_| old.is_some()) {
            if self
                .entry(it)
                .is_none_or(|it| it.content != Content::Directory)
            {
                self.0.insert(it.to_owned(), earlier.0[it].clone());
            }
        }
    }

    /// Whether any entry lies in the directory `path`.
    pub(super) fn has_below(&self, path: &Path) -> bool {
        let mut later = self.0.range::<Path, _>((Excluded(path), Unbounded));
        later.next().is_some_and(|(it, _)| it.starts_with(path))
    }

    /// What differs from `earlier` in content or mode, such as `server.js (modified)`.
    pub(super) fn edits_since(&self, earlier: &Self) -> Vec<String> {
        let changed = self.entries().filter_map(|(path, entry)| {
            let how = match earlier.entry(path) {
                None => "added",
                Some(old) if (&old.content, old.mode) != (&entry.content, entry.mode) => "modified",
                Some(_) => return None,
            };
            Some((path, how))
        });
        let paths = earlier.entries().map(|(path, _)| path);
        let removed = paths.filter(|path| self.entry(path).is_none());
        let mut edits: Vec<_> = changed
            .chain(removed.map(|path| (path, "removed")))
            .collect();
        edits.retain(|(path, _)| !path.as_os_str().is_empty());
        edits.sort_by_key(|(_, how)| *how != "modified");
        let described = |(path, how): (&Path, &str)| format!("{} ({how})", path.display());
        edits.into_iter().map(described).collect()
    }

    /// Whether `path` lies directly in a directory of this tree.
    pub(super) fn can_hold(&self, path: &Path) -> bool {
        let is_name = |part| matches!(part, Component::Normal(_));
        let is_directory = |parent| {
            self.entry(parent)
                .is_some_and(|entry| entry.content == Content::Directory)
        };
        path.components().all(is_name) && path.parent().is_none_or(is_directory)
    }
}

impl TryFrom<Vec<(StoredPath, Entry)>> for Tree {
    type Error = String;

    fn try_from(entries: Vec<(StoredPath, Entry)>) -> Result<Self, String> {
        let mut tree = Self::default();
        for (path, entry) in entries {
            let path = path.to_path();
            if !tree.can_hold(&path) || tree.entry(&path).is_some() {
                return Err(format!("invalid path `{}`", path.display()));
            }
            tree.insert(path, entry);
        }
        Ok(tree)
    }
}

impl From<Tree> for Vec<(StoredPath, Entry)> {
    fn from(tree: Tree) -> Self {
        let stored = |(path, entry): (PathBuf, Entry)| (path.into(), entry);
        tree.0.into_iter().map(stored).collect()
    }
}

impl StoredPath {
    pub(super) fn to_path(&self) -> PathBuf {
        match self {
            Self::Text(text) => text.into(),
            Self::Bytes(bytes) => OsString::from_vec(bytes.clone()).into(),
        }
    }
}

impl From<PathBuf> for StoredPath {
    fn from(path: PathBuf) -> Self {
        match path.into_os_string().into_string() {
            Ok(text) => Self::Text(text),
            Err(raw) => Self::Bytes(raw.into_vec()),
        }
    }
}
