//! The pristine directory that a root starts from, and the changes between it and a root.

use std::collections::{HashMap, HashSet};
use std::fs;
use std::path::{Path, PathBuf};

use byzantine_base::error::SnapshotError;

use super::anchored_path::Child;
use super::exclude::Exclude;
use super::files::{self, failed};
use super::hashes::Hashes;
use super::listing::{Content, FileTime, Node, Tree, has_parent, parent};
use super::scan::{describe, walk};

/// What a base directory contains. The default is the empty base.
#[derive(Default)]
pub(super) struct Base {
    path: PathBuf,
    tree: Tree,
    /// The root's own time is at the empty path.
    directory_times: HashMap<Vec<u8>, FileTime>,
    file_times: HashSet<FileTime>,
    /// Whether its entries count as changes too.
    lists_unchanged: bool,
}

impl Base {
    pub(super) fn read(path: &Path, hashes: &mut Hashes) -> Result<Self, SnapshotError> {
        let top = fs::metadata(path).map_err(failed(path))?;
        let mut base = Self {
            path: path.to_owned(),
            ..Self::default()
        };
        base.directory_times
            .insert(Vec::new(), files::modified(&top));
        walk(
            path,
            |Child {
                 path: relative,
                 place,
                 about,
             }| {
                let modified = files::modified(about);
                let content = || hashes.content(place, about, &mut |_, _| {});
                if let Some(node) = describe(place, about, modified, content)? {
                    base.file_times.extend(node.modified());
                    base.tree.insert(relative.clone(), node);
                }
                if about.is_dir() {
                    base.directory_times.insert(relative.clone(), modified);
                }
                Ok(true)
            },
        )?;
        Ok(base)
    }

    /// A base that is gone, which serves only to tell the changes to it.
    pub(super) fn former(tree: Tree) -> Self {
        Self {
            file_times: tree.values().filter_map(Node::modified).collect(),
            tree,
            ..Self::default()
        }
    }

    pub(super) const fn list_unchanged(&mut self) {
        self.lists_unchanged = true;
    }

    pub(super) const fn tree(&self) -> &Tree {
        &self.tree
    }

    /// The base's file at `path`, if it has this content.
    pub(super) fn file_with(&self, path: &[u8], content: &Content) -> Option<PathBuf> {
        (self.tree.get(path)?.content()? == content).then(|| files::join(&self.path, path))
    }

    /// Whether the base has a file of this size at `path`, which an app's file may be equal to.
    pub(super) fn may_have(&self, path: &[u8], bytes: u64) -> bool {
        let content = self.tree.get(path).and_then(Node::content);
        content.is_some_and(|content| content.bytes == bytes)
    }

    pub(super) fn directory_time(&self, path: &[u8]) -> FileTime {
        self.directory_times.get(path).copied().unwrap_or_default()
    }

    /// Whether a file of the base has this time, which a copy or a rename preserves.
    pub(super) fn has_time(&self, time: FileTime) -> bool {
        self.file_times.contains(&time)
    }

    /// The entries of `found` that differ from the base, the removals, and their directories.
    pub(super) fn changes_in(&self, mut found: Tree, exclude: &Exclude) -> Tree {
        let removed: Vec<&Vec<u8>> = self
            .tree
            .iter()
            .filter(|(path, node)| {
                !found.contains_key(*path)
                    && has_parent(&found, path)
                    && !exclude.matches(path, node.is_directory())
            })
            .map(|(path, _)| path)
            .collect();
        found.extend(
            removed
                .into_iter()
                .map(|path| (path.clone(), Node::Removed)),
        );
        // In reverse order, an entry comes before the directory and the file that it needs.
        let mut needed = HashSet::new();
        let changes = found.into_iter().rev().filter(|(path, node)| {
            let listed =
                needed.remove(path) || self.lists_unchanged || self.tree.get(path) != Some(node);
            if listed {
                needed.extend(parent(path).map(<[u8]>::to_vec));
            }
            if let Node::HardLink { target } = node {
                needed.insert(target.clone());
            }
            listed
        });
        changes.collect()
    }

    /// The base with `changes` applied. Excluded paths stay as they are in the base.
    pub(super) fn with(&self, changes: &Tree, exclude: &Exclude) -> Tree {
        let mut tree = Tree::new();
        for (path, node) in changes {
            if !has_parent(&tree, path) || exclude.matches(path, node.is_directory()) {
                continue;
            }
            let node = match node {
                Node::HardLink { target } if !tree.contains_key(target) => &changes[target],
                node => node,
            };
            tree.insert(path.clone(), node.clone());
        }
        for (path, node) in &self.tree {
            if has_parent(&tree, path) && !tree.contains_key(path) {
                tree.insert(path.clone(), node.clone());
            }
        }
        tree.retain(|_, node| *node != Node::Removed);
        tree
    }
}
