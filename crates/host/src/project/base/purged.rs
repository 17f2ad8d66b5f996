//! Rule 95: takes the app's earlier data out of the base, and keeps it out.
//!
//! The project still has those files, so the record names the paths that no later scan may take.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use byzantine_cli_base::files;
use byzantine_store::directory_snapshots::{Listing, Node};
use serde::{Deserialize, Serialize};

use super::super::scan::Found;
use super::super::store::Store;
use super::super::tree::{Content, StoredPath, Tree};
use super::super::{DATA, PROJECT};
use super::{
    Base, Layout, NEXT_FILE, RECORD_FILE, REPLACED_DIRECTORY, SERVED_FILE, STORE_DIRECTORY,
    required,
};
use crate::project::ProjectError;

/// The paths that purges have taken out of a record.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Purged {
    pub(super) project: Vec<StoredPath>,
    pub(super) seed: Vec<StoredPath>,
    /// When the last purge did so. Earlier releases do not record it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    at: Option<SystemTime>,
}

impl Purged {
    pub(super) const fn is_empty(&self) -> bool {
        self.project.is_empty() && self.seed.is_empty()
    }

    /// The files of the project at `root` that are left out, and were modified after the purge.
    pub(super) fn edits(&self, root: &Path) -> Vec<PathBuf> {
        let is_edited = |path: &PathBuf| {
            let file = root.join(path).symlink_metadata().ok();
            let modified = file
                .filter(|file| !file.is_dir())
                .and_then(|file| file.modified().ok());
            self.at.is_some() && modified > self.at
        };
        let paths = self.project.iter().map(StoredPath::to_path);
        paths.filter(is_edited).collect()
    }
}

/// Drops these paths from a scan, except for the directories of other files.
pub(super) fn leave_out(purged: &[StoredPath], found: &mut Vec<Found>) {
    let mut purged: BTreeSet<PathBuf> = purged.iter().map(StoredPath::to_path).collect();
    // Entries come before their directories in this order.
    for it in found.iter().rev() {
        if let Some(parent) = it.path.parent().filter(|_| !purged.contains(&it.path)) {
            purged.remove(parent);
        }
    }
    found.retain(|it| !purged.contains(&it.path));
}

impl Base {
    /// Records the files of the serving version as those of the next one.
    pub fn stage_unchanged(directory: &Path) -> Result<(), ProjectError> {
        let record = required(&directory.join(RECORD_FILE))?;
        Store::open(directory.join(STORE_DIRECTORY))?.sync(&record.version)?;
        Ok(files::write_record(&directory.join(NEXT_FILE), &record)?)
    }

    /// Leaves out of the next version what the snapshot with this listing replaces or deletes. No
    /// content is removed yet. Can be repeated.
    pub fn trim_next(
        directory: &Path,
        layout: Layout,
        listing: &Listing,
    ) -> Result<(), ProjectError> {
        let file = directory.join(NEXT_FILE);
        let mut record = required(&file)?;
        let is_separate = record.project.is_some() && layout == Layout::SeparateData;
        let working = if is_separate { PROJECT } else { DATA };
        trim(
            &mut record.version,
            &mut record.purged.project,
            listing,
            working,
        );
        trim(&mut record.seed, &mut record.purged.seed, listing, DATA);
        record.purged.at = Some(SystemTime::now());
        Ok(files::write_record(&file, &record)?)
    }

    /// Removes all content that the serving version does not start from.
    pub fn remove_earlier(directory: &Path) -> Result<(), ProjectError> {
        let record = required(&directory.join(RECORD_FILE))?;
        for name in [NEXT_FILE, SERVED_FILE, REPLACED_DIRECTORY] {
            files::remove_all(&directory.join(name))?;
        }
        let store = Store::open(directory.join(STORE_DIRECTORY))?;
        Ok(store.retain([&record.version, &record.seed].into_iter())?)
    }
}

fn trim(tree: &mut Tree, purged: &mut Vec<StoredPath>, listing: &Listing, root: &str) {
    let before = tree.clone();
    for (path, node) in listing.0.get(root).into_iter().flatten() {
        let path = Path::new(OsStr::from_bytes(path));
        let is_hidden = tree.entry(path).is_some_and(|entry| match entry.content {
            Content::Linked => false,
            Content::Directory => !matches!(node, Node::Directory { .. }),
            Content::File(_) | Content::Symlink(_) => true,
        });
        if is_hidden {
            tree.revert(path, &Tree::default());
        }
    }
    let gone = before
        .entries()
        .filter(|(path, _)| tree.entry(path).is_none());
    purged.extend(gone.map(|(path, _)| path.to_owned().into()));
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn only_files_that_were_modified_after_the_purge_count_as_edits() {
        let (root, at) = (tempfile::tempdir().unwrap(), SystemTime::now());
        let hour = Duration::from_hours(1);
        for (name, modified) in [
            ("old", at - hour),
            ("edited", at + hour),
            ("code", at + hour),
        ] {
            let file = std::fs::File::create(root.path().join(name)).unwrap();
            file.set_modified(modified).unwrap();
        }
        let paths = ["old", "edited", "deleted"].map(|name| PathBuf::from(name).into());
        let mut purged = Purged {
            project: paths.to_vec(),
            ..Purged::default()
        };
        assert!(purged.edits(root.path()).is_empty());
        purged.at = Some(at);
        assert_eq!(purged.edits(root.path()), [Path::new("edited")]);
    }
}
