//! Finds bodies in the packs of a stopped replica, without changing anything.

use std::collections::BTreeSet;
use std::fs::File;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use byzantine_consensus::Blob;
use byzantine_proof::Digest;

use super::pack_file::{self, Extent, Table};

/// Far more than a sidecar leaves: the files may be those of a faulty one.
const MAX_LISTED: usize = 4 << 20;

/// What the packs in a directory of bodies list.
#[derive(Debug, Default)]
pub struct PackedBodies {
    packs: Vec<PathBuf>,
    listed: BTreeSet<(Digest, usize, Extent)>,
}

impl PackedBodies {
    /// Reads the tables of the packs in a replica's directory `blobs`, as far as they can be read.
    pub fn of(directory: &Path) -> Self {
        let (packs, mut listed) = (
            pack_file::paths(directory).unwrap_or_default(),
            BTreeSet::new(),
        );
        for (pack, path) in packs.iter().enumerate() {
            let table = File::open(path).and_then(|it| Table::read(&it));
            let bodies = table.into_iter().flat_map(|it| it.bodies);
            let bodies = bodies.take(MAX_LISTED - listed.len());
            listed.extend(bodies.map(|it| (it.digest, pack, it.extent)));
        }
        Self { packs, listed }
    }

    /// The bytes of a body, if a pack has them intact.
    pub fn read(&self, blob: &Blob) -> Option<Bytes> {
        let mut copies = self.copies(blob);
        copies.find_map(|(path, extent)| extent.read(&File::open(path).ok()?, &blob.digest).ok()?)
    }

    /// A pack that lists a body, and the body's offset in it.
    pub fn place(&self, blob: &Blob) -> Option<(&Path, u64)> {
        let (path, extent) = self.copies(blob).next()?;
        Some((path, extent.offset.into()))
    }

    fn copies(&self, blob: &Blob) -> impl Iterator<Item = (&Path, Extent)> + use<'_> {
        let Blob { digest, length } = *blob;
        let listed = self.listed.range((digest, 0, Extent::LOWEST)..);
        listed
            .take_while(move |it| it.0 == digest)
            .filter(move |it| u64::from(it.2.length) == length)
            .map(|(_, pack, extent)| (self.packs[*pack].as_path(), *extent))
    }
}
