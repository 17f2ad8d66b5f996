//! Compares kept files by their content: with a replay's files (rule 86), and with other copies.

use std::collections::BTreeMap;

use byzantine_base::error::SnapshotError;
use byzantine_proof::Digest;
use byzantine_status::FileGroup;

use super::kept::NO_POINT;
use super::omitted::Omitted;
use super::roots::Roots;
use super::{DirectorySnapshots, FileTime, Listing, Node, Summary};

/// How many differing files a message names.
const SHOWN_PATHS: usize = 5;

/// How many bytes of its path name a group.
const NAME_BYTES: usize = 100;

impl DirectorySnapshots {
    /// The first paths at which the roots differ from the kept files, as printable text. The app may
    /// be running, so this leaves no trace that the next capture could see.
    pub fn differences_from_kept(&self) -> Result<Vec<String>, SnapshotError> {
        let Some(kept) = self.kept() else {
            return Ok(Vec::new());
        };
        let mut roots = Roots::new(&self.settings, &self.directory)?;
        roots.prepare(false)?;
        let present = roots.list(NO_POINT, &mut Omitted::new(), &mut |_, _| {})?;
        let bases = contents(roots.bases());
        // A listing also has the files of a base whose time alone has changed, as in a copied disk.
        let [kept, present] = [self.listing(&kept.summary)?, present].map(|listing| {
            let mut listing = contents(listing);
            for (root, tree) in &mut listing.0 {
                let base = bases.0.get(root);
                tree.retain(|path, node| base.and_then(|it| it.get(path)) != Some(node));
            }
            listing
        });
        Ok(kept.differences(&present).take(SHOWN_PATHS).collect())
    }

    /// The files of a copy in groups, which have the same numbers on every replica.
    pub fn groups(&self, copy: &Summary) -> Result<Vec<FileGroup>, SnapshotError> {
        let mut groups = BTreeMap::<u8, (String, Digest)>::new();
        for (root, tree) in contents(self.listing(copy)?).0 {
            for (path, node) in tree {
                let name = Digest::of(&[root.as_bytes(), b"/", &path].concat());
                let shown = || {
                    path[..path.len().min(NAME_BYTES)]
                        .escape_ascii()
                        .to_string()
                };
                let group = groups.entry(name.as_bytes()[0]);
                let (_, digest) = group.or_insert_with(|| (shown(), name));
                let entry = borsh::to_vec(&(*digest, name, node));
                *digest = Digest::of(&entry.expect("writing to memory cannot fail"));
            }
        }
        let described = |(number, (path, digest)): (u8, (String, Digest))| {
            let mut group = FileGroup::default();
            (group.path, group.digest) = (path, digest.to_string());
            group.number = number;
            group
        };
        Ok(groups.into_iter().map(described).collect())
    }
}

/// Leaves out what holds no data: times, and the indexes of write-ahead logs.
pub(super) fn contents(listing: Listing) -> Listing {
    let mut listing = listing.with_empty_indexes();
    for tree in listing.0.values_mut() {
        for node in tree.values_mut() {
            if let Node::File { modified, .. }
            | Node::Symlink { modified, .. }
            | Node::Fifo { modified, .. } = node
            {
                *modified = FileTime::default();
            }
        }
    }
    listing
}
