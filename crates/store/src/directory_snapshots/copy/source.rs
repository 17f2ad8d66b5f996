//! The files that a copy is made from: a directory, or a snapshot on top of its base.

use std::io::{self, Read as _, Write};
use std::path::{Path, PathBuf};

use byzantine_base::error::SnapshotError;
use byzantine_proof::Digest;

use super::super::STORE;
use super::super::base::Base;
use super::super::catalog::Catalog;
use super::super::chunks::Chunks;
use super::super::exclude::Exclude;
use super::super::files;
use super::super::hashes::Hashes;
use super::super::listing::{Listing, Node, Tree};
use super::CopyError;

/// The name of the only root, as in the snapshots of a pod.
const ROOT: &str = "data";

/// A checked description of a directory.
#[derive(Clone)]
pub(super) struct Inventory {
    pub(super) tree: Tree,
    pub(super) encoded: Vec<u8>,
}

/// An inventory with the content of its files.
pub struct Source {
    pub(super) inventory: Inventory,
    base: Base,
    chunks: Option<Chunks>,
}

impl Inventory {
    fn of(tree: Tree) -> Result<Self, SnapshotError> {
        let root = (!tree.is_empty()).then(|| (ROOT.to_owned(), tree));
        Self::parse(Listing(root.into_iter().collect()).encode_checked()?)
    }

    pub(super) fn parse(encoded: Vec<u8>) -> Result<Self, SnapshotError> {
        let tree = Listing::parse(&encoded)?.0.remove(ROOT).unwrap_or_default();
        Ok(Self { tree, encoded })
    }

    pub(super) fn digest(&self) -> Digest {
        Digest::of(&self.encoded)
    }

    pub(super) fn bytes(&self) -> u64 {
        let contents = self.tree.values().filter_map(Node::content);
        contents.fold(0, |sum, content| sum.saturating_add(content.bytes))
    }
}

impl Source {
    /// Reads and hashes every file of a directory.
    pub fn directory(path: &Path) -> Result<Self, CopyError> {
        Ok(Self::cached(path, &mut Hashes::load(PathBuf::new()))?)
    }

    /// The base of a snapshot that has none.
    pub fn empty() -> Result<Self, CopyError> {
        Ok(Self::new(Base::default(), &Tree::new(), None)?)
    }

    pub(super) fn cached(path: &Path, hashes: &mut Hashes) -> Result<Self, SnapshotError> {
        Self::new(Base::read(path, hashes)?, &Tree::new(), None)
    }

    /// The snapshot with that digest among those in the directory `snapshots`.
    pub fn snapshot(base: Self, snapshots: &Path, digest: Digest) -> Result<Self, CopyError> {
        let store = snapshots.join(STORE);
        let chunks = Chunks::open(store.join("chunks"))?;
        let catalog = Catalog::open(store.join("records"))?;
        let summary = catalog.all().find(|it| it.digest() == digest);
        let listing = chunks.read_all(&summary.ok_or(CopyError::NoSnapshot)?.listing)?;
        let changes = Inventory::parse(listing)?.tree;
        Ok(Self::new(base.base, &changes, Some(chunks))?)
    }

    fn new(base: Base, changes: &Tree, chunks: Option<Chunks>) -> Result<Self, SnapshotError> {
        let inventory = Inventory::of(base.with(changes, &Exclude::new(&[])?))?;
        Ok(Self {
            inventory,
            base,
            chunks,
        })
    }

    /// Covers the names, modes and content of all entries, and the times of all but directories.
    pub fn digest(&self) -> Digest {
        self.inventory.digest()
    }

    /// Writes the content of the listed file at `path`.
    pub(super) fn send(&self, path: &[u8], output: &mut impl Write) -> io::Result<()> {
        let content = self.inventory.tree.get(path).and_then(Node::content);
        let content = content.ok_or(io::ErrorKind::NotFound)?;
        if let Some(file) = self.base.file_with(path, content) {
            let sent = io::copy(&mut files::open(&file)?.take(content.bytes), output)?;
            let is_whole = sent == content.bytes;
            return is_whole
                .then_some(())
                .ok_or(io::ErrorKind::UnexpectedEof.into());
        }
        let chunks = self.chunks.as_ref().ok_or(io::ErrorKind::NotFound)?;
        for digest in &content.chunks {
            output.write_all(&chunks.read(digest).map_err(io::Error::other)?)?;
        }
        Ok(())
    }
}
