//! What backups and recoveries take from a store, and how kept files get into another one.

use std::collections::HashSet;
use std::path::Path;

use byzantine_base::error::SnapshotError;
use byzantine_proof::Digest;

use super::contents::contents;
use super::record::Record;
use super::{CHUNKS, DirectorySnapshots, Kept, Listing, Summary, intact_chunk};

const KEPT: &str = "kept";

impl DirectorySnapshots {
    /// Each chunk once, in an order that a [`Download`](super::Download) takes: the listing's first.
    pub fn chunks_of(&self, summary: &Summary) -> Result<Vec<Digest>, SnapshotError> {
        Ok(chunks_of(summary, &self.listing(summary)?))
    }
}

impl Kept {
    /// The copy in a store that is not open, whether or not it is intact.
    pub fn read_from(store: &Path) -> Result<Option<Self>, SnapshotError> {
        Ok(Record::<Option<Self>>::load(store.join(KEPT))?
            .get()
            .clone())
    }

    /// Makes it the copy of a store that is not open, and that has its chunks.
    pub fn write_to(self, store: &Path) -> Result<(), SnapshotError> {
        Record::load(store.join(KEPT))?.set(Some(self))
    }

    /// If it is intact in a store that must not be changed: its chunks, and a digest that is equal
    /// for copies with the same data.
    pub fn examine(&self, store: &Path) -> Option<(Vec<Digest>, Digest)> {
        let directory = store.join(CHUNKS);
        let read = |digest: &Digest| intact_chunk(&directory, digest);
        let listing = Some(&self.summary).filter(|it| it.is_copy() && it.is_valid())?;
        let parts: Option<Vec<_>> = listing.listing.chunks.iter().map(read).collect();
        let listing = Listing::parse(&parts?.concat()).ok()?;
        let chunks = chunks_of(&self.summary, &listing);
        let is_intact = chunks.iter().all(|it| read(it).is_some());
        is_intact.then(|| (chunks, data_digest(listing)))
    }
}

fn chunks_of(summary: &Summary, listing: &Listing) -> Vec<Digest> {
    let mut seen = HashSet::new();
    let all = [&summary.listing].into_iter().chain(listing.contents());
    let chunks = all.flat_map(|it| it.chunks.iter().copied());
    chunks.filter(|it| seen.insert(*it)).collect()
}

fn data_digest(listing: Listing) -> Digest {
    Digest::of(&contents(listing).encode())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::directory_snapshots::tests::Replica;
    use crate::serving_record::Extent;

    fn examined(files: &[(&str, &str)], time: u64, corrupt: Option<&str>) -> Option<Digest> {
        let replica = Replica::new();
        for (name, content) in files {
            replica.write(name, content);
        }
        replica.store.keep(Extent::default(), time, true).unwrap();
        let chunk = replica.chunk_path(corrupt.unwrap_or_default().as_bytes());
        if corrupt.is_some() {
            std::fs::write(&chunk, "corrupt").unwrap();
        }
        let store = chunk.ancestors().nth(2).unwrap();
        let found = Kept::read_from(store).unwrap().unwrap().examine(store);
        found.map(|(_, digest)| digest)
    }

    #[test]
    fn copies_are_told_apart_by_their_data_alone() {
        let [index, other] = ["a", "b"].map(|it| it.repeat(32 << 10));
        let files = |log, index| [("db", "rows"), ("db-wal", log), ("db-shm", index)];
        let first = examined(&files("log", &*index), 1000, None);
        assert!(first.is_some());
        assert_eq!(examined(&files("log", &*other), 2000, None), first);
        assert_ne!(examined(&files("longer", &*index), 1000, None), first);
        assert_eq!(examined(&files("log", &*index), 1000, Some("log")), None);
    }
}
