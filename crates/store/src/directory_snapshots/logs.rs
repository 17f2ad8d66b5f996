//! The app's log files, which stay where they are and enter no snapshot.
//!
//! A restore leaves them as the later calls have written them, so none may hold state. Files of
//! databases therefore count only if one is named exactly, as a database of logs.

use std::collections::BTreeSet;
use std::fs::Metadata;
use std::os::unix::fs::MetadataExt as _;

use byzantine_base::error::SnapshotError;
use byzantine_config::StateDirectory;

use super::databases::has_database_name;
use super::exclude::Patterns;
use super::listing::{Tree, parent};

pub(super) struct Logs {
    patterns: Patterns,
    /// The paths of the databases of logs, and of the files beside them.
    databases: BTreeSet<Vec<u8>>,
}

impl Logs {
    pub(super) fn new(texts: &[String]) -> Result<Self, SnapshotError> {
        let (mut patterns, mut databases) = (Vec::new(), BTreeSet::new());
        for text in texts {
            let path = text.strip_prefix(StateDirectory::LOG_DATABASE);
            let Some(path) = path.map(|it| it.trim_start_matches('/')) else {
                patterns.push(text.as_str());
                continue;
            };
            let endings = StateDirectory::DATABASE_FILES.into_iter().chain([""]);
            databases.extend(endings.map(|ending| format!("{path}{ending}").into_bytes()));
        }
        Ok(Self {
            patterns: Patterns::new(patterns.into_iter())?,
            databases,
        })
    }

    /// Whether an entry is a log file. One with a second name may be state under that name.
    pub(super) fn has_file(&self, path: &[u8], about: &Metadata) -> bool {
        let is_named = || self.covers(path, false) && !has_database_name(path);
        about.is_file() && about.nlink() == 1 && (self.databases.contains(path) || is_named())
    }

    /// Whether a directory is one for logs, or lies in one.
    pub(super) fn has_directory(&self, path: &[u8]) -> bool {
        self.covers(path, true)
    }

    /// Removes the directories inside a log directory that hold nothing of `tree`. The outermost
    /// stays, because an app may expect to find it.
    pub(super) fn remove_directories(&self, tree: &mut Tree) {
        let is_inner = |path: &[u8]| parent(path).is_some_and(|it| self.has_directory(it));
        let inner = tree.iter().rev();
        let inner = inner.filter(|(path, node)| {
            node.is_directory() && is_inner(path) && self.has_directory(path)
        });
        for path in inner.map(|(path, _)| path.clone()).collect::<Vec<_>>() {
            let prefix = [&path, &b"/"[..]].concat();
            let next = tree.range(prefix.clone()..).next();
            if !next.is_some_and(|(next, _)| next.starts_with(&prefix)) {
                tree.remove(&path);
            }
        }
    }

    /// The nearest of the path and its directories that a pattern matches decides.
    fn covers(&self, path: &[u8], is_directory: bool) -> bool {
        if self.patterns.is_empty() {
            return false;
        }
        let above = std::iter::successors(parent(path), |it| parent(it));
        let mut above = above.filter_map(|it| self.patterns.verdict(it, true));
        let verdict = self.patterns.verdict(path, is_directory);
        verdict.or_else(|| above.next()) == Some(true)
    }
}
