//! Long bodies on disk: each is a file named by its digest, so equal ones are there once.
//!
//! What a record of the journal or an entry of the ledger names is durable before it is:
//! [`BlobStore::sync`] comes before the journal's. The ledger says what it needs no more; what else
//! was needed goes two stable checkpoints later, when no batch in the window can name it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fs::{self, File};
use std::io::{self, ErrorKind, Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use byzantine_consensus::limits::{BATCH_REQUESTS, BLOB_BYTES};
use byzantine_consensus::{Blob, Blobs};
use byzantine_proof::{Digest, ReplicaId};

use crate::tasks::lock;

/// What a peer may send unasked before anything names it; the oldest gives way.
const UNASKED_BYTES: u64 = 2 * BLOB_BYTES as u64;

/// The same of what was asked for: the contents of one batch, which are needed together.
const ASKED_BYTES: u64 = (BATCH_REQUESTS * BLOB_BYTES) as u64;

/// Stable checkpoints after which what nothing looked for is needed no more: a window has two.
const CHECKPOINTS: u64 = 2;

/// How the name of a file ends that is not synced yet.
const DRAFT: &str = "new";

/// The long bodies of one replica.
#[derive(Debug)]
pub struct BlobStore {
    directory: PathBuf,
    parts: AtomicU64,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// Those that are not synced yet.
    drafts: BTreeSet<Digest>,
    /// After how many stable checkpoints each was looked for last, but for what the ledger alone
    /// needs.
    needed: BTreeMap<Digest, u64>,
    checkpoints: u64,
    /// What peers sent, unasked or asked, but for what the ledger named at a checkpoint.
    arrived: BTreeMap<(ReplicaId, bool), VecDeque<Blob>>,
    /// What was looked for in vain.
    missing: BTreeSet<Blob>,
}

impl BlobStore {
    /// Opens or makes the directory. `in_ledger` says what the ledger names; the rest may be named
    /// by the journal.
    pub fn open(directory: PathBuf, in_ledger: impl Fn(&Digest) -> bool) -> io::Result<Self> {
        fs::create_dir_all(&directory)?;
        let mut state = State::default();
        for file in fs::read_dir(&directory)? {
            let path = file?.path();
            let name = path.file_stem().and_then(|name| name.to_str());
            let Some(digest) = name.and_then(Digest::from_hex) else {
                fs::remove_file(&path)?;
                continue;
            };
            if path.extension().is_some() {
                // A killed process leaves it whole, a power failure need not.
                if Digest::of(&fs::read(&path)?) != digest {
                    fs::remove_file(&path)?;
                    continue;
                }
                state.drafts.insert(digest);
            }
            if !in_ledger(&digest) {
                state.needed.insert(digest, 0);
            }
        }
        Ok(Self {
            directory,
            parts: AtomicU64::new(0),
            state: Mutex::new(state),
        })
    }

    /// Keeps bytes under their name.
    pub fn keep(&self, blob: &Blob, bytes: &[u8]) -> io::Result<()> {
        let mut state = lock(&self.state);
        state.need(blob.digest);
        if self.is_here(&state, blob) {
            return Ok(());
        }
        drop(state);
        self.write(blob, bytes)
    }

    /// Takes what a peer sent. It stays if something looks for it soon.
    pub fn arrived(
        &self,
        (from, asked): (ReplicaId, bool),
        blob: &Blob,
        bytes: &[u8],
    ) -> io::Result<()> {
        if !blob.is_apart() || self.is_here(&lock(&self.state), blob) {
            return Ok(());
        }
        self.write(blob, bytes)?;
        let mut state = lock(&self.state);
        let arrived = state.arrived.entry((from, asked)).or_default();
        arrived.push_back(*blob);
        let mut room = if asked { ASKED_BYTES } else { UNASKED_BYTES };
        let kept = arrived.iter().rev().take_while(|blob| {
            let fits = room >= blob.length;
            room = room.saturating_sub(blob.length);
            fits
        });
        let over = arrived.len() - kept.count();
        let over: Vec<Blob> = arrived.drain(..over).collect();
        for blob in over {
            self.remove_unneeded(&mut state, &blob.digest)?;
        }
        Ok(())
    }

    /// The bytes behind a name, for those who compare them with it themselves.
    pub fn read_unchecked(&self, blob: &Blob) -> io::Result<Bytes> {
        // Opened under the lock, since a sync renames it.
        let mut file = File::open(self.path(&lock(&self.state), &blob.digest))?;
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes).map(|_| bytes.into())
    }

    /// The bytes behind a name; `InvalidData` where they are not what they were.
    pub fn read(&self, blob: &Blob) -> io::Result<Bytes> {
        let bytes = self.read_unchecked(blob)?;
        if Blob::of(&bytes) == *blob {
            return Ok(bytes);
        }
        let text = format!("the body {} has rotted", blob.digest);
        Err(io::Error::new(ErrorKind::InvalidData, text))
    }

    /// Returns once all that is kept is durable.
    pub fn sync(&self) -> io::Result<()> {
        let drafts = lock(&self.state).drafts.clone();
        if drafts.is_empty() {
            return Ok(());
        }
        for digest in &drafts {
            match File::open(self.draft(digest)) {
                Ok(file) => file.sync_data()?,
                // It was removed in the meantime: nothing needs it.
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                Err(error) => return Err(error),
            }
        }
        let mut state = lock(&self.state);
        for digest in drafts {
            if state.drafts.remove(&digest) {
                fs::rename(self.draft(&digest), self.place(&digest))?;
            }
        }
        drop(state);
        File::open(&self.directory)?.sync_all()
    }

    /// What was looked for in vain since the last time.
    pub fn take_missing(&self) -> Vec<Blob> {
        let missing = std::mem::take(&mut lock(&self.state).missing);
        missing.into_iter().collect()
    }

    /// A checkpoint is stable: drops what neither the agreement needs nor the ledger.
    pub fn checkpoint(
        &self,
        agreement: &BTreeSet<Blob>,
        in_ledger: impl Fn(&Digest) -> bool,
    ) -> io::Result<()> {
        let mut state = lock(&self.state);
        state.checkpoints += 1;
        for blob in agreement {
            state.need(blob.digest);
        }
        // What the ledger names has left its sender's share: later arrivals must not evict it.
        for arrived in state.arrived.values_mut() {
            arrived.retain(|blob| !in_ledger(&blob.digest));
        }
        let now = state.checkpoints;
        let old = state.needed.iter();
        let old = old.filter(|(_, last)| **last + CHECKPOINTS < now);
        let old: Vec<Digest> = old.map(|(digest, _)| *digest).collect();
        for digest in old {
            state.needed.remove(&digest);
            if !in_ledger(&digest) {
                self.remove_unneeded(&mut state, &digest)?;
            }
        }
        Ok(())
    }

    /// The ledger names these no more, durably.
    pub fn release(&self, digests: &[Digest]) -> io::Result<()> {
        let mut state = lock(&self.state);
        for digest in digests {
            self.remove_unneeded(&mut state, digest)?;
        }
        Ok(())
    }

    fn write(&self, blob: &Blob, bytes: &[u8]) -> io::Result<()> {
        let part = self.parts.fetch_add(1, Ordering::Relaxed);
        let part = self.directory.join(format!("part-{part}"));
        let written = File::create(&part).and_then(|mut file| file.write_all(bytes));
        if let Err(error) = written {
            // A full disk needs the room.
            let _ = fs::remove_file(&part);
            return Err(error);
        }
        let mut state = lock(&self.state);
        if self.is_here(&state, blob) {
            return fs::remove_file(part);
        }
        fs::rename(part, self.draft(&blob.digest))?;
        state.drafts.insert(blob.digest);
        Ok(())
    }

    fn remove_unneeded(&self, state: &mut State, digest: &Digest) -> io::Result<()> {
        if state.needed.contains_key(digest) {
            return Ok(());
        }
        let path = self.path(state, digest);
        state.drafts.remove(digest);
        match fs::remove_file(path) {
            Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
            _ => Ok(()),
        }
    }

    fn is_here(&self, state: &State, blob: &Blob) -> bool {
        let file = fs::metadata(self.path(state, &blob.digest));
        file.is_ok_and(|file| file.len() == blob.length)
    }

    fn path(&self, state: &State, digest: &Digest) -> PathBuf {
        if state.drafts.contains(digest) {
            self.draft(digest)
        } else {
            self.place(digest)
        }
    }

    fn place(&self, digest: &Digest) -> PathBuf {
        self.directory.join(digest.to_string())
    }

    fn draft(&self, digest: &Digest) -> PathBuf {
        self.place(digest).with_extension(DRAFT)
    }

    /// Where they lie.
    pub fn directory(&self) -> &Path {
        &self.directory
    }
}

impl Blobs for BlobStore {
    fn has(&self, blob: &Blob) -> bool {
        let mut state = lock(&self.state);
        let here = self.is_here(&state, blob);
        if here {
            state.need(blob.digest);
        } else {
            state.missing.insert(*blob);
        }
        here
    }
}

impl State {
    fn need(&mut self, digest: Digest) {
        self.needed.insert(digest, self.checkpoints);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FROM: ReplicaId = ReplicaId(3);

    fn store(home: &tempfile::TempDir) -> BlobStore {
        BlobStore::open(home.path().join("blobs"), |_| false).unwrap()
    }

    fn body(seed: u8, length: usize) -> Vec<u8> {
        vec![seed; length]
    }

    fn keep(store: &BlobStore, bytes: &[u8]) -> Blob {
        let blob = Blob::of(bytes);
        store.keep(&blob, bytes).unwrap();
        blob
    }

    fn files(store: &BlobStore) -> usize {
        fs::read_dir(store.directory()).unwrap().count()
    }

    #[test]
    fn equal_bodies_are_there_once_and_survive() {
        let home = tempfile::tempdir().unwrap();
        let bytes = body(1, 100_000);
        let blob = {
            let store = store(&home);
            let blob = keep(&store, &bytes);
            assert_eq!(keep(&store, &bytes), blob);
            assert_eq!(store.read(&blob).unwrap(), bytes);
            blob
        };
        // A killed process left a draft.
        let store = store(&home);
        assert!(store.has(&blob));
        store.sync().unwrap();
        assert_eq!(
            (files(&store), store.read(&blob).unwrap()),
            (1, bytes.into())
        );
    }

    #[test]
    fn what_was_torn_or_rots_is_not_taken_for_the_body() {
        let home = tempfile::tempdir().unwrap();
        let store_before = store(&home);
        let torn = keep(&store_before, &body(1, 100_000));
        fs::write(store_before.draft(&torn.digest), body(0, 100_000)).unwrap();
        let store = store(&home);
        assert!(!store.has(&torn));
        assert_eq!(store.take_missing(), [torn]);
        let rots = keep(&store, &body(2, 100_000));
        store.sync().unwrap();
        fs::write(store.place(&rots.digest), body(0, 100_000)).unwrap();
        let error = store.read(&rots).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::InvalidData);
    }

    #[test]
    fn a_peer_fills_its_own_room_and_no_more() {
        let home = tempfile::tempdir().unwrap();
        let store = store(&home);
        let claimed = body(0, BLOB_BYTES);
        let arrives = |bytes: &[u8]| {
            let blob = Blob::of(bytes);
            store.arrived((FROM, false), &blob, bytes).unwrap();
        };
        arrives(&claimed);
        assert!(store.has(&Blob::of(&claimed)));
        for seed in 1..9 {
            arrives(&body(seed, BLOB_BYTES));
            arrives(&body(seed, 10));
        }
        assert_eq!(files(&store), 3, "two that nothing looked for");
        assert!(store.has(&Blob::of(&claimed)));
    }

    #[test]
    fn a_peer_evicts_nothing_that_the_ledger_names() {
        let home = tempfile::tempdir().unwrap();
        let store = store(&home);
        let arrives = |seed| {
            let bytes = body(seed, BLOB_BYTES);
            let blob = Blob::of(&bytes);
            store.arrived((FROM, false), &blob, &bytes).unwrap();
            blob
        };
        let certified = arrives(0);
        assert!(store.has(&certified));
        for _ in 0..=CHECKPOINTS {
            store.checkpoint(&BTreeSet::new(), |_| true).unwrap();
        }
        arrives(1);
        arrives(2);
        assert!(store.read(&certified).is_ok());
    }

    #[test]
    fn what_nothing_needs_any_more_goes() {
        let home = tempfile::tempdir().unwrap();
        let store = store(&home);
        let [waits, kept, stray] = [1, 2, 3].map(|seed| keep(&store, &body(seed, 9_000)));
        let agreement = BTreeSet::from([waits]);
        let in_ledger = |digest: &Digest| *digest == kept.digest;
        for _ in 0..=CHECKPOINTS {
            assert_eq!(files(&store), 3);
            store.checkpoint(&agreement, in_ledger).unwrap();
        }
        assert_eq!(files(&store), 2);
        assert!(store.read(&stray).is_err());
        store.release(&[waits.digest, kept.digest]).unwrap();
        assert_eq!(files(&store), 1);
        assert!(store.read(&waits).is_ok(), "a batch may name it still");
    }
}
