//! Compares kept files by their content: with a replay's files (rule 86), and with other copies.

use std::collections::BTreeMap;

use byzantine_base::error::SnapshotError;
use byzantine_proof::Digest;
use byzantine_recovery::directory::Comparison;
use byzantine_status::FileGroup;

use super::kept::NO_POINT;
use super::omitted::Omitted;
use super::roots::Roots;
use super::{DirectorySnapshots, FileTime, Listing, Node, Summary};

/// How many differing files a message names.
const SHOWN_PATHS: usize = 5;

/// How many bytes of its path name a group.
const NAME_BYTES: usize = 100;

/// How each database of `SQLite` begins.
pub const SQLITE_HEADER: &[u8; 16] = b"SQLite format 3\0";

/// Its length is a multiple of this.
const LEAST_PAGE_BYTES: u64 = 512;

impl DirectorySnapshots {
    /// How the roots compare with the kept files, and the first paths at which they differ, as printable
    /// text. The app may be running, so this leaves no trace that the next capture could see.
    pub fn compare_with_kept(&self) -> Result<(Comparison, Vec<String>), SnapshotError> {
        let Some(kept) = self.kept() else {
            return Ok((Comparison::Equal, Vec::new()));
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
        let (databases, mut replayed) = (self.databases(kept.clone())?, present.clone());
        for (root, tree) in &mut replayed.0 {
            let names = databases.0.get(root);
            let is_kept = |path: &[u8]| names.is_some_and(|names| names.contains_key(path));
            let has_rows = |node: &Node| node.content().is_some_and(|content| content.bytes > 0);
            tree.retain(|path, node| {
                is_kept(path) || (has_rows(node) && database_of(path).is_some_and(is_kept))
            });
        }
        for (found, kept, present) in [
            (Comparison::OtherDatabases, &databases, &replayed),
            (Comparison::OtherFiles, &kept, &present),
        ] {
            let paths: Vec<_> = kept.differences(present).take(SHOWN_PATHS).collect();
            if !paths.is_empty() {
                return Ok((found, paths));
            }
        }
        Ok((Comparison::Equal, Vec::new()))
    }

    /// Names the content of the databases in a copy, if it has any.
    pub(super) fn digest_of_databases(
        &self,
        copy: &Summary,
    ) -> Result<Option<Digest>, SnapshotError> {
        let databases = self.databases(contents(self.listing(copy)?))?;
        Ok((!databases.0.is_empty()).then(|| Digest::of(&databases.encode())))
    }

    /// Leaves only the databases of `SQLite` and their journals. A journal is known by its name, since its
    /// database may still be that of the base.
    fn databases(&self, listing: Listing) -> Result<Listing, SnapshotError> {
        let mut databases = Listing::default();
        for (root, tree) in listing.0 {
            for (path, node) in tree {
                let Some(content) = node.content().filter(|content| content.bytes > 0) else {
                    continue;
                };
                let first = content.chunks.first();
                let first = first.filter(|_| content.bytes.is_multiple_of(LEAST_PAGE_BYTES));
                let first = first.map(|chunk| self.chunks.read(chunk)).transpose()?;
                if database_of(&path).is_some()
                    || first.is_some_and(|bytes| bytes.starts_with(SQLITE_HEADER))
                {
                    let tree = databases.0.entry(root.clone()).or_default();
                    tree.insert(path, node);
                }
            }
        }
        Ok(databases)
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

/// The database of which `path` is the write-ahead log or the rollback journal.
pub(super) fn database_of(path: &[u8]) -> Option<&[u8]> {
    path.strip_suffix(b"-wal")
        .or_else(|| path.strip_suffix(b"-journal"))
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
