//! Rule 95: takes the app's earlier data out of the base, and keeps it out.
//!
//! The project still has those files, so the record names the paths that no later scan may take.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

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
}

impl Purged {
    pub(super) const fn is_empty(&self) -> bool {
        self.project.is_empty() && self.seed.is_empty()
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
