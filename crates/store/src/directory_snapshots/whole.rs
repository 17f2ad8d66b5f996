//! The roots as a restore of a snapshot would leave them, read from the store and the bases alone.

use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use byzantine_base::config::limits::DIRECTORY_CHUNK_BYTES;
use byzantine_base::error::SnapshotError;
use byzantine_base::runtime::tasks::lock;
use byzantine_proof::{Digest, ReplicaId};

use super::base::Base;
use super::files::{self, failed};
use super::hashes::Hashes;
use super::roots::BASE_HASHES;
use super::{Content, DirectorySnapshots, Exclude, Listing, Node, Summary, Tree};

/// A store with its bases. It changes neither, and may be used while the app runs.
pub struct Whole<'a> {
    store: &'a DirectorySnapshots,
    /// In the order of the roots.
    bases: Vec<Base>,
}

impl<'a> Whole<'a> {
    /// Reads the base of each root of `store`, reusing the cached file hashes.
    pub fn read(store: &'a DirectorySnapshots) -> Result<Self, SnapshotError> {
        let mut hashes = Hashes::load(store.directory.join(BASE_HASHES));
        let bases = store.settings.roots.iter().map(|root| match &root.base {
            Some(path) => Base::read(path, &mut hashes),
            None => Ok(Base::default()),
        });
        let bases = bases.collect::<Result<_, _>>()?;
        Ok(Self { store, bases })
    }

    /// Every file, link and directory of the bases with the changes of `snapshot`.
    pub fn listing(&self, snapshot: Option<&Summary>) -> Result<Listing, SnapshotError> {
        let changes = snapshot.map(|it| self.store.listing(it)).transpose()?;
        let (mut changes, mut whole) = (changes.unwrap_or_default(), Listing::default());
        let exclude = Exclude::new(&self.store.settings.exclude)?;
        for (root, base) in self.store.settings.roots.iter().zip(&self.bases) {
            let changes = changes.0.remove(&root.name).unwrap_or_default();
            let mut tree = base.with(&changes, &exclude);
            tree.retain(|_, node| !matches!(node, Node::Fifo { .. }));
            make_links_relative(&mut tree, &root.path);
            if !tree.is_empty() {
                whole.0.insert(root.name.clone(), tree);
            }
        }
        Ok(whole.with_empty_indexes())
    }

    /// Keeps a snapshot for a while, as for a peer. No peer has the number of this `replica`.
    pub fn lease(&self, replica: ReplicaId, snapshot: Digest) {
        lock(&self.store.catalog).lease(replica, snapshot);
    }

    /// The chunk with this index and length of a listed file.
    pub fn chunk(
        &self,
        (root, path, content): (&str, &[u8], &Content),
        (index, length): (usize, usize),
    ) -> Result<Vec<u8>, SnapshotError> {
        let mut bases = self.store.settings.roots.iter().zip(&self.bases);
        let base = bases.find(|(it, _)| it.name == root);
        let Some(original) = base.and_then(|(_, it)| it.file_with(path, content)) else {
            return self.store.read_chunk(&content.chunks[index]);
        };
        let (mut bytes, offset) = (vec![0; length], index as u64 * DIRECTORY_CHUNK_BYTES as u64);
        let read = files::open(&original).and_then(|it| it.read_exact_at(&mut bytes, offset));
        read.map_err(failed(&original))?;
        Ok(bytes)
    }
}

/// A link that names its own root by an absolute path differs between replicas.
fn make_links_relative(tree: &mut Tree, root: &Path) {
    for (path, node) in tree {
        let Node::Symlink { target, .. } = node else {
            continue;
        };
        let absolute = Path::new(std::ffi::OsStr::from_bytes(target));
        if let Ok(inside) = absolute.strip_prefix(root) {
            let up = b"../".repeat(path.split(|byte| *byte == b'/').count() - 1);
            *target = [b"./", &up[..], inside.as_os_str().as_bytes()].concat();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::directory_snapshots::FileTime;

    #[test]
    fn only_links_into_the_root_are_rewritten() {
        let link = |target: &str| Node::Symlink {
            modified: FileTime::default(),
            target: target.into(),
        };
        for (path, target, expected) in [
            ("a", "/replica-1/app/b", "./b"),
            ("a/b/c", "/replica-1/app/d/e", "./../../d/e"),
            ("a", "/replica-1/app", "./"),
            ("a", "/replica-1/apple", "/replica-1/apple"),
            ("a", "../b", "../b"),
        ] {
            let mut tree = Tree::from([(path.into(), link(target))]);
            make_links_relative(&mut tree, Path::new("/replica-1/app"));
            assert_eq!(tree[path.as_bytes()], link(expected));
        }
    }
}
