//! Finds files that the apps of several replicas write to, and databases that a restart would lose.
//!
//! Files that stay open are found in `/proc`. Those that are opened briefly are found only if the
//! preloaded library records them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use super::process_group::ProcessGroup;
use super::write_log;
use crate::project::is_database;

/// The most files with a single writer that are remembered.
const MAX_REMEMBERED: usize = 4096;

/// The most files that are reported.
const MAX_REPORTED: usize = 64;

/// Paths that hold no state: kernel interfaces, and the caches and logs of language runtimes.
const IGNORED: [&str; 2] = ["/proc", "/sys"];
const IGNORED_PARTS: [&str; 2] = ["/__pycache__/", "/.npm/"];

/// Watches the apps of one service.
pub struct SharedFiles {
    apps: Vec<PathBuf>,
    /// The first app that was seen writing to each file.
    writers: BTreeMap<PathBuf, usize>,
    reported: BTreeSet<PathBuf>,
}

impl SharedFiles {
    /// Watches the apps whose `app.pid` files are in the directories `apps`.
    pub fn new(apps: Vec<PathBuf>) -> Self {
        Self {
            apps,
            writers: BTreeMap::new(),
            reported: BTreeSet::new(),
        }
    }

    /// The files newly found to have several writers. Call it while apps are running; they need
    /// not run at the same time.
    pub fn check(&mut self) -> Vec<PathBuf> {
        if self.writers.len() > MAX_REMEMBERED {
            self.writers.clear();
        }
        let mut shared = Vec::new();
        for (app, directory) in self.apps.iter().enumerate() {
            let Some(processes) = ProcessGroup::of(directory) else {
                continue;
            };
            let mut written = processes.written_files();
            written.extend(write_log::read(directory));
            written.retain(|path| !is_ignored(path) && processes.shares_directory_of(path));
            for path in written {
                if *self.writers.entry(path.clone()).or_insert(app) != app {
                    shared.push(path);
                }
            }
        }
        // All apps choose the same names for temporary files, which PHP removes at once.
        shared.retain(|path| path.exists());
        shared.retain(|path| {
            self.reported.len() < MAX_REPORTED && self.reported.insert(path.clone())
        });
        shared
    }
}

/// A database that the app in `directory` has written to its private `/tmp`.
pub fn temporary_database(directory: &Path) -> Option<PathBuf> {
    let processes = ProcessGroup::of(directory)?;
    let mut written = write_log::read(directory)
        .into_iter()
        .chain(processes.written_files());
    written.find(|it| it.starts_with("/tmp") && is_database(it) && processes.loses(it))
}

pub(super) fn is_ignored(path: &Path) -> bool {
    let text = path.to_string_lossy();
    IGNORED.iter().any(|prefix| path.starts_with(prefix))
        || IGNORED_PARTS.iter().any(|part| text.contains(part))
}
