//! Long bodies on disk: each is a file named by its digest, or a part of a pack. Equal ones are there
//! once, except that a file replaces a corrupt part.
//!
//! What a record of the journal or an entry of the ledger names is durable before it is:
//! [`BlobStore::sync`] comes before the journal's. The ledger says what it needs no more. All else
//! goes only when the journal has just been renewed, and so names nothing that the core does not.

mod damage;
mod erasure;
mod pack_file;
mod packed_bodies;
mod packs;
mod quota;
mod reader;
mod recent;
mod spool;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fs::{self, File};
use std::io::{self, ErrorKind, Read as _, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, mpsc};

use bytes::Bytes;
use byzantine_base::config::limits::SHORT_BYTES;
use byzantine_base::runtime::tasks::lock;
use byzantine_consensus::limits::{BATCH_REQUESTS, BLOB_BYTES};
use byzantine_consensus::{Blob, Sequence};
use byzantine_proof::{Digest, ReplicaId};
use damage::Damage;
use pack_file::PACKS;
pub use packed_bodies::PackedBodies;
use packs::Packs;
pub(crate) use quota::Quota;
pub use quota::{NoSpace, Reservation, Sender};
pub use reader::BlobReader;
use recent::Recent;
use rustix::fs::{Advice, fadvise};
use rustix::io::Errno;
pub use spool::{PartFile, Spool};

use crate::disk_space::Space;

/// What a peer may send unasked before anything names it; the oldest gives way.
const UNASKED_BYTES: u64 = 2 * BLOB_BYTES as u64;

/// The limit for bodies that were asked for: the contents of one batch, which are needed together.
const ASKED_BYTES: u64 = (BATCH_REQUESTS * BLOB_BYTES) as u64;

/// About the most that one sweep or release moves out of packs that are mostly unused.
const MOVED_BYTES: u64 = 4 << 20;

/// How the name of a file ends that is not synced yet.
const DRAFT: &str = "new";

/// The long bodies of one replica.
#[derive(Debug)]
pub struct BlobStore {
    directory: PathBuf,
    /// Whether new short bodies go into packs.
    is_packing: bool,
    parts: AtomicU64,
    state: Mutex<State>,
    recent: Mutex<Recent>,
    /// Held during a sync. It is `true` once one has failed.
    sync_failed: Mutex<bool>,
    quota: Arc<Quota>,
    damage: Arc<Damage>,
    /// Files for the thread that removes them: freeing a large one takes too long for the driver.
    removals: mpsc::Sender<PathBuf>,
    executed_bytes: AtomicU64,
}

/// Keeps a body in the store, whether or not it is there yet, until it is dropped.
#[derive(Debug)]
pub struct Pinned {
    store: Arc<BlobStore>,
    blob: Blob,
}

#[derive(Debug, Default)]
struct Pin {
    holders: usize,
    /// The body was stored under this pin, and nothing has looked for it. It goes with the pin.
    unclaimed: bool,
}

#[derive(Debug, Default)]
struct State {
    /// The bodies that are not synced yet. The number tells a draft from an earlier file of its
    /// name.
    drafts: BTreeMap<Digest, u64>,
    drafted: u64,
    packs: Packs,
    /// The bodies that something besides the ledger may name.
    needed: BTreeMap<Digest, Need>,
    /// What each peer sent since the last sweep, unasked or asked.
    arrived: BTreeMap<(ReplicaId, bool), VecDeque<Blob>>,
    pins: BTreeMap<Digest, Pin>,
    /// Whether the directory may have entries that are not durable.
    renamed: bool,
}

/// Why a body outlives a sweep.
#[derive(Debug, Default)]
struct Need {
    /// It came or was named since the last one.
    seen: bool,
    /// This replica made it since the last one.
    made: bool,
    /// It may be an answer that the executor has not reported, until this sequence is certified.
    until: Sequence,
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
            if path.ends_with(PACKS) {
                continue;
            }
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
                state.add_draft(digest);
            }
            if !in_ledger(&digest) {
                state.need(digest).made = true;
            }
        }
        let packs = Packs::open(&directory)?;
        for digest in packs.digests().filter(|it| !in_ledger(it)) {
            state.need(*digest).made = true;
        }
        (state.packs, state.renamed) = (packs, true);
        let (removals, removed) = mpsc::channel::<PathBuf>();
        // A file that cannot be removed is tried again at the next start.
        let remove = move || removed.iter().for_each(|path| drop(fs::remove_file(path)));
        std::thread::Builder::new()
            .name("blob-removal".to_owned())
            .spawn(remove)?;
        let measured = directory.clone();
        Ok(Self {
            quota: Quota::new(move || Space::of(&measured)),
            damage: Arc::default(),
            removals,
            executed_bytes: AtomicU64::new(0),
            directory,
            is_packing: false,
            parts: AtomicU64::new(0),
            state: Mutex::new(state),
            recent: Mutex::default(),
            sync_failed: Mutex::new(false),
        })
    }

    /// Puts new short bodies into packs, which no release before behavior version 3 can read.
    #[must_use]
    pub fn packing(self, is_packing: bool) -> Self {
        Self { is_packing, ..self }
    }

    /// Keeps bytes under their name.
    pub fn keep(&self, blob: &Blob, bytes: &[u8]) -> io::Result<()> {
        if self.keep_again(blob) {
            return Ok(());
        }
        self.write(blob, bytes)
    }

    /// Keeps a body as if it had just been made; `false` where it is not here.
    pub fn keep_again(&self, blob: &Blob) -> bool {
        let mut state = lock(&self.state);
        state.need(blob.digest).made = true;
        self.is_here(&state, blob)
    }

    /// Takes what a peer sent. It stays if something looks for it soon.
    pub fn arrived(
        &self,
        (from, asked): (ReplicaId, bool),
        blob: &Blob,
        bytes: &[u8],
    ) -> io::Result<()> {
        let framed = blob.is_apart() && blob.length <= BLOB_BYTES as u64;
        if !framed || self.is_here(&lock(&self.state), blob) {
            return Ok(());
        }
        self.write(blob, bytes)?;
        let mut state = lock(&self.state);
        let arrived = state.arrived.entry((from, asked)).or_default();
        arrived.push_back(*blob);
        let mut remaining = if asked { ASKED_BYTES } else { UNASKED_BYTES };
        let kept = arrived.iter().rev().take_while(|blob| {
            let fits = remaining >= blob.length;
            remaining = remaining.saturating_sub(blob.length);
            fits
        });
        let over = arrived.len() - kept.count();
        let over: Vec<Blob> = arrived.drain(..over).collect();
        for blob in over {
            self.remove_unneeded(&mut state, &blob.digest)?;
        }
        Ok(())
    }

    /// Holds the body of a new request in memory too. `blob` must be the name of `bytes`.
    pub fn expect_call(&self, blob: Blob, bytes: &Bytes) {
        lock(&self.recent).add(blob, bytes);
    }

    /// [`BlobStore::read`] for the call of its request, after which a body is held no longer.
    pub fn read_for_call(&self, blob: &Blob) -> io::Result<Bytes> {
        let held = lock(&self.recent).take(blob);
        held.map_or_else(|| self.read(blob), Ok)
    }

    /// The bytes behind a name, for those who compare them with it themselves.
    pub fn read_unchecked(&self, blob: &Blob) -> io::Result<Bytes> {
        if let Some(held) = lock(&self.recent).get(blob) {
            return Ok(held);
        }
        let mut bytes = Vec::new();
        self.file(blob)?.take(blob.length).read_to_end(&mut bytes)?;
        Ok(bytes.into())
    }

    /// The bytes behind a name, in chunks. A failure, here or in the reader, has the body fetched again.
    pub fn reader(&self, blob: &Blob) -> io::Result<BlobReader> {
        if self.damage.is_corrupt(blob) {
            self.damage.want(*blob);
            return Err(corrupt(blob));
        }
        self.checker(blob)
    }

    /// Like `reader`, also for a body that was found corrupt before.
    pub(crate) fn checker(&self, blob: &Blob) -> io::Result<BlobReader> {
        let file = self.file(blob).inspect_err(|_| self.damage.want(*blob))?;
        Ok(BlobReader::new(file, *blob, Arc::clone(&self.damage)))
    }

    /// The record of the bodies that were found corrupt or missing.
    pub fn damage(&self) -> &Damage {
        &self.damage
    }

    /// A file at the start of a body, which other bytes may follow.
    fn file(&self, blob: &Blob) -> io::Result<File> {
        // Opened under the lock, since a sync renames it.
        let state = lock(&self.state);
        let file = match (
            File::open(self.path(&state, &blob.digest)),
            state.packs.place(blob),
        ) {
            (Err(error), Some(place)) if error.kind() == ErrorKind::NotFound => {
                return self.pack_at(blob, place);
            }
            (file, _) => file?,
        };
        drop(state);
        if file.metadata()?.len() == blob.length {
            return Ok(file);
        }
        if lock(&self.state).packs.place(blob).is_some() {
            // The file hides the packed copy, so it must be replaced.
            self.damage.note_corrupt(*blob);
        }
        let text = format!("the body {} has another length", blob.digest);
        Err(io::Error::new(ErrorKind::InvalidData, text))
    }

    fn pack_at(&self, blob: &Blob, (pack, offset): (&Path, u64)) -> io::Result<File> {
        let mut file = File::open(pack).inspect_err(|error| {
            let errno = Errno::from_io_error(error);
            if !matches!(errno, Some(Errno::MFILE | Errno::NFILE | Errno::NOMEM)) {
                self.damage.note_corrupt(*blob);
            }
        })?;
        file.seek(SeekFrom::Start(offset))?;
        Ok(file)
    }

    /// Keeps `blob` from being deleted until the returned guard is dropped.
    pub fn pin(self: &Arc<Self>, blob: Blob) -> Pinned {
        let mut state = lock(&self.state);
        state.pins.entry(blob.digest).or_default().holders += 1;
        let store = Arc::clone(self);
        Pinned { store, blob }
    }

    /// Whether a body is here. Unlike [`BlobStore::has`], this does not make it stay.
    pub fn contains(&self, blob: &Blob) -> bool {
        self.is_here(&lock(&self.state), blob)
    }

    /// Whether something besides the ledger may name a body.
    pub(crate) fn is_needed(&self, blob: &Blob) -> bool {
        lock(&self.state).needed.contains_key(&blob.digest)
    }

    /// Divides this store's free disk space among the senders of large bodies.
    pub const fn quota(&self) -> &Arc<Quota> {
        &self.quota
    }

    /// Counts bytes that were streamed to or from the app.
    pub fn note_executed(&self, bytes: usize) {
        self.executed_bytes
            .fetch_add(bytes as u64, Ordering::Relaxed);
    }

    /// That count. While it grows, a request that waits for the app has not timed out.
    pub fn executed_bytes(&self) -> u64 {
        self.executed_bytes.load(Ordering::Relaxed)
    }

    /// The bytes behind a name; `InvalidData` where they are not what they were. A failure has the body
    /// fetched again.
    pub fn read(&self, blob: &Blob) -> io::Result<Bytes> {
        let file = self.file(blob).inspect_err(|_| self.damage.want(*blob))?;
        let mut bytes = Vec::with_capacity(usize::try_from(blob.length).unwrap_or(0));
        let read = file.take(blob.length).read_to_end(&mut bytes);
        if read.is_ok() && Blob::of(&bytes) == *blob {
            self.damage.clear(&blob.digest);
            return Ok(bytes.into());
        }
        self.damage.note_corrupt(*blob);
        Err(read.err().unwrap_or_else(|| corrupt(blob)))
    }

    /// Returns once all that is kept is durable. After one failure it always fails: the system
    /// reports a lost write only once.
    pub fn sync(&self) -> io::Result<()> {
        let mut failed = lock(&self.sync_failed);
        if *failed {
            return Err(io::Error::other("an earlier sync of large bodies failed"));
        }
        let synced = self.sync_packs().and_then(|()| self.sync_drafts());
        synced.inspect_err(|_| *failed = true)
    }

    fn sync_packs(&self) -> io::Result<()> {
        let Some(unsynced) = lock(&self.state).packs.unsynced() else {
            return Ok(());
        };
        unsynced.sync()?;
        lock(&self.state).packs.note_synced(&unsynced)
    }

    /// Frees the space of packs that are mostly unused. Each goes only when its copies are durable.
    fn compact_packs(&self) -> io::Result<()> {
        let (mut state, mut emptied, mut moved) = (lock(&self.state), Vec::new(), 0);
        while let Some(bytes) = state.packs.next_move().filter(|_| moved < MOVED_BYTES) {
            if !Space::of(&self.directory).admits_move(bytes) {
                break;
            }
            moved += bytes;
            emptied.extend(state.packs.empty_sparse_pack(|it| self.place(it).exists()));
        }
        drop(state);
        if emptied.is_empty() {
            return Ok(());
        }
        self.sync()?;
        let packs = &mut lock(&self.state).packs;
        emptied.into_iter().try_for_each(|id| packs.review(id))
    }

    fn sync_drafts(&self) -> io::Result<()> {
        let (drafts, renamed) = {
            let mut state = lock(&self.state);
            (state.drafts.clone(), std::mem::take(&mut state.renamed))
        };
        if drafts.is_empty() && !renamed {
            return Ok(());
        }
        // Linux then begins to write them all, and keeps their pages. Nothing relies on that.
        for digest in drafts.keys().skip(1) {
            if let Ok(file) = File::open(self.draft(digest)) {
                let _ = fadvise(&file, 0, None, Advice::DontNeed);
            }
        }
        for digest in drafts.keys() {
            match File::open(self.draft(digest)) {
                // The next process would find it intact in the cache, and sync it without an error.
                Ok(file) => file
                    .sync_data()
                    .inspect_err(|_| drop(fs::remove_file(self.draft(digest))))?,
                // It was removed in the meantime: nothing needs it.
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                Err(error) => return Err(error),
            }
        }
        self.place_synced(drafts)
    }

    fn place_synced(&self, drafts: BTreeMap<Digest, u64>) -> io::Result<()> {
        let mut state = lock(&self.state);
        for (digest, number) in drafts {
            // One that was written again in the meantime is not synced.
            if state.drafts.get(&digest) == Some(&number) {
                fs::rename(self.draft(&digest), self.place(&digest))?;
                state.drafts.remove(&digest);
            }
        }
        drop(state);
        byzantine_files::sync_directory(&self.directory)
    }

    /// Whether a body is here. If so, it outlives the next sweep.
    pub fn has(&self, blob: &Blob) -> bool {
        let mut state = lock(&self.state);
        let here = self.is_here(&state, blob);
        if here {
            state.need(blob.digest);
        }
        here
    }

    /// Whether a sweep would find nothing to do.
    pub fn is_swept(&self) -> bool {
        let state = lock(&self.state);
        state.needed.is_empty() && state.arrived.is_empty() && state.packs.next_move().is_none()
    }

    /// Frees the peers' shares, and drops what nothing has named since the sweep before. `named` is
    /// what core, journal and waiting clients name now.
    pub fn sweep(
        &self,
        named: &BTreeSet<Blob>,
        (certified, committed): (Sequence, Sequence),
        in_ledger: impl Fn(&Digest) -> bool,
    ) -> io::Result<()> {
        let mut state = lock(&self.state);
        let arrived = std::mem::take(&mut state.arrived);
        for blob in arrived.values().flatten().chain(named) {
            state.need(blob.digest);
        }
        let over = state
            .needed
            .extract_if(.., |_, need| !need.lasts(certified, committed));
        let over: Vec<Digest> = over.map(|(digest, _)| digest).collect();
        let mut unnamed = over.iter().filter(|digest| !in_ledger(digest));
        unnamed.try_for_each(|digest| self.remove_unneeded(&mut state, digest))?;
        drop(state);
        self.compact_packs()
    }

    /// Removes the bodies with these digests, except those that are still needed or pinned. Call
    /// this only after the ledger has durably dropped its references to them.
    pub fn release(&self, digests: &[Digest]) -> io::Result<()> {
        let mut state = lock(&self.state);
        for digest in digests {
            self.remove_unneeded(&mut state, digest)?;
        }
        drop(state);
        self.compact_packs()
    }

    fn next_part(&self) -> PathBuf {
        let part = self.parts.fetch_add(1, Ordering::Relaxed);
        self.directory.join(format!("part-{part}"))
    }

    /// Takes over the synced file of a pinned body; `false` if the body is here already.
    fn adopt(&self, part: &Path, blob: &Blob) -> io::Result<bool> {
        let mut state = lock(&self.state);
        if self.is_here(&state, blob) {
            return Ok(false);
        }
        fs::rename(part, self.path(&state, &blob.digest))?;
        state.renamed = true;
        self.note_written(&mut state, blob);
        let unclaimed = !state.needed.contains_key(&blob.digest);
        state.pins.entry(blob.digest).or_default().unclaimed = unclaimed;
        Ok(true)
    }

    fn remove_later(&self, part: PathBuf) {
        // The thread ends only with the store.
        let _ = self.removals.send(part);
    }

    fn write(&self, blob: &Blob, bytes: &[u8]) -> io::Result<()> {
        Space::of(&self.directory).admit_body(bytes.len())?;
        if bytes.len() <= SHORT_BYTES && self.write_short(blob, bytes)? {
            return Ok(());
        }
        let part = self.next_part();
        let written = File::create(&part).and_then(|mut file| file.write_all(bytes));
        if let Err(error) = written {
            // A full disk needs the space.
            let _ = fs::remove_file(&part);
            return Err(error);
        }
        let mut state = lock(&self.state);
        if self.is_here(&state, blob) {
            return fs::remove_file(part);
        }
        fs::rename(part, self.draft(&blob.digest))?;
        state.add_draft(blob.digest);
        self.note_written(&mut state, blob);
        Ok(())
    }

    /// Writes a short body under the lock, which saves a rename; `false` if it must replace a file.
    fn write_short(&self, blob: &Blob, bytes: &[u8]) -> io::Result<bool> {
        let (mut state, draft) = (lock(&self.state), self.draft(&blob.digest));
        if self.is_here(&state, blob) {
            return Ok(true);
        }
        // A file of its name would hide the packed body.
        let is_new =
            || !state.packs.lists(&blob.digest) && !self.path(&state, &blob.digest).exists();
        if self.is_packing && state.packs.has_room() && is_new() {
            state.packs.append(blob, bytes)?;
            self.note_written(&mut state, blob);
            return Ok(true);
        }
        let mut file = match File::create_new(&draft) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => return Ok(false),
            created => created?,
        };
        // A start finds out by its digest whether a draft is whole.
        file.write_all(bytes)
            .inspect_err(|_| drop(fs::remove_file(&draft)))?;
        state.add_draft(blob.digest);
        self.note_written(&mut state, blob);
        Ok(true)
    }

    /// The ledger may name a replacement, so only a sweep may remove it.
    fn note_written(&self, state: &mut State, blob: &Blob) {
        if self.damage.clear(&blob.digest) {
            tracing::info!(digest = %blob.digest, "replaced a damaged large body");
            state.need(blob.digest);
        }
    }

    fn remove_unneeded(&self, state: &mut State, digest: &Digest) -> io::Result<()> {
        if state.needed.contains_key(digest) || state.pins.contains_key(digest) {
            return Ok(());
        }
        let path = self.path(state, digest);
        state.drafts.remove(digest);
        state.packs.remove(digest)?;
        self.damage.clear(digest);
        let removed = if fs::metadata(&path).is_ok_and(|file| file.len() > BLOB_BYTES as u64) {
            let part = self.next_part();
            fs::rename(path, &part).map(|()| self.remove_later(part))
        } else {
            fs::remove_file(path)
        };
        byzantine_files::ignore_missing(removed)
    }

    fn is_here(&self, state: &State, blob: &Blob) -> bool {
        let has_file = || {
            let file = fs::metadata(self.path(state, &blob.digest));
            file.is_ok_and(|file| file.len() == blob.length)
        };
        (state.packs.place(blob).is_some() || has_file()) && !self.damage.is_corrupt(blob)
    }

    fn path(&self, state: &State, digest: &Digest) -> PathBuf {
        if state.drafts.contains_key(digest) {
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

fn corrupt(blob: &Blob) -> io::Error {
    let text = format!("the body {} is corrupt", blob.digest);
    io::Error::new(ErrorKind::InvalidData, text)
}

impl Pinned {
    /// Identifies the body that this guard keeps in the store.
    pub const fn blob(&self) -> Blob {
        self.blob
    }
}

impl Drop for Pinned {
    fn drop(&mut self) {
        let (store, digest) = (&self.store, self.blob.digest);
        let mut state = lock(&store.state);
        let Some(mut pin) = state.pins.remove(&digest) else {
            return;
        };
        pin.holders -= 1;
        if pin.holders > 0 {
            state.pins.insert(digest, pin);
        } else if pin.unclaimed {
            // A file that stays is swept after the next start.
            let _ = store.remove_unneeded(&mut state, &digest);
        } else if state.packs.lists(&digest) || store.path(&state, &digest).exists() {
            // The pin may have prevented its removal, so a sweep must look at it again.
            state.need(digest);
        }
    }
}

impl State {
    fn add_draft(&mut self, digest: Digest) {
        self.drafted += 1;
        self.drafts.insert(digest, self.drafted);
    }

    fn need(&mut self, digest: Digest) -> &mut Need {
        if let Some(pin) = self.pins.get_mut(&digest) {
            pin.unclaimed = false;
        }
        let need = self.needed.entry(digest).or_default();
        need.seen = true;
        need
    }
}

impl Need {
    /// Ages by one sweep.
    fn lasts(&mut self, certified: Sequence, committed: Sequence) -> bool {
        if std::mem::take(&mut self.made) {
            self.until = committed;
        }
        std::mem::take(&mut self.seen) || self.until > certified
    }
}

#[cfg(test)]
mod pack_tests;

#[cfg(test)]
mod tests {
    use super::*;

    const FROM: ReplicaId = ReplicaId(3);
    const IDLE: (Sequence, Sequence) = (Sequence(9), Sequence(9));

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
    fn a_draft_that_is_written_again_during_a_sync_stays_a_draft() {
        let home = tempfile::tempdir().unwrap();
        let (store, bytes) = (store(&home), body(1, 10_000));
        let blob = Blob::of(&bytes);
        store.arrived((FROM, false), &blob, &bytes).unwrap();
        let synced = lock(&store.state).drafts.clone();
        store.release(&[blob.digest]).unwrap();
        store.arrived((FROM, false), &blob, &bytes).unwrap();
        store.place_synced(synced).unwrap();
        assert!(store.draft(&blob.digest).exists());
        store.sync().unwrap();
        assert_eq!(fs::read(store.place(&blob.digest)).unwrap(), bytes);
    }

    #[test]
    fn only_the_first_call_gets_a_body_from_memory() {
        let home = tempfile::tempdir().unwrap();
        let (store, bytes) = (store(&home), Bytes::from(body(1, 10_000)));
        let blob = keep(&store, &bytes);
        store.expect_call(blob, &bytes);
        fs::write(store.draft(&blob.digest), body(0, 10_000)).unwrap();
        assert_eq!(store.read_for_call(&blob).unwrap(), bytes);
        let error = store.read_for_call(&blob).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::InvalidData);
        // The damaged draft is in the way of its replacement.
        keep(&store, &bytes);
        assert_eq!(store.read(&blob).unwrap(), bytes);
    }

    #[test]
    fn what_was_torn_or_corrupted_is_not_taken_for_the_body() {
        let home = tempfile::tempdir().unwrap();
        let store_before = store(&home);
        let torn = keep(&store_before, &body(1, 100_000));
        fs::write(store_before.draft(&torn.digest), body(0, 100_000)).unwrap();
        let store = store(&home);
        assert!(!store.has(&torn));
        let corrupt = keep(&store, &body(2, 100_000));
        store.sync().unwrap();
        fs::write(store.place(&corrupt.digest), body(0, 100_000)).unwrap();
        let error = store.read(&corrupt).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::InvalidData);
    }

    #[test]
    fn a_peer_fills_its_own_quota_and_no_more() {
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
        for _ in 0..2 {
            store.sweep(&BTreeSet::new(), IDLE, |_| true).unwrap();
        }
        arrives(1);
        arrives(2);
        assert!(store.read(&certified).is_ok());
    }

    #[test]
    fn an_answer_stays_while_its_batch_runs_and_a_peers_stray_does_not() {
        let home = tempfile::tempdir().unwrap();
        let (store, stray) = (store(&home), body(2, 9_000));
        let answer = keep(&store, &body(1, 9_000));
        store
            .arrived((FROM, true), &Blob::of(&stray), &stray)
            .unwrap();
        for _ in 0..5 {
            store
                .sweep(&BTreeSet::new(), (Sequence(8), Sequence(9)), |_| false)
                .unwrap();
        }
        assert!(files(&store) == 1 && store.read(&answer).is_ok());
        store.sweep(&BTreeSet::new(), IDLE, |_| false).unwrap();
        assert!(files(&store) == 0 && store.is_swept());
    }

    fn streamed(store: &Arc<BlobStore>, bytes: &[u8]) -> Pinned {
        let mut file = PartFile::create(store).unwrap();
        file.append(bytes).unwrap();
        file.finish().unwrap()
    }

    #[test]
    fn a_streamed_body_outlives_its_pin_only_if_something_looked_for_it() {
        let home = tempfile::tempdir().unwrap();
        let store = Arc::new(store(&home));
        let pins = [1, 2].map(|seed| streamed(&store, &body(seed, 9_000)));
        let [ordered, stray] = pins.each_ref().map(Pinned::blob);
        assert!(store.has(&ordered));
        let in_ledger = |digest: &Digest| *digest == ordered.digest;
        for _ in 0..3 {
            store.sweep(&BTreeSet::new(), IDLE, in_ledger).unwrap();
        }
        assert!(store.contains(&stray));
        drop(pins);
        assert!(store.contains(&ordered) && !store.contains(&stray));
        // Sending it again and hanging up must not remove it.
        drop(streamed(&store, &body(1, 9_000)));
        assert!(store.contains(&ordered));
    }

    #[test]
    fn a_corrupt_body_is_never_streamed_to_its_end() {
        let home = tempfile::tempdir().unwrap();
        let store = Arc::new(store(&home));
        let pinned = streamed(&store, &body(1, 300_000));
        let blob = pinned.blob();
        fs::write(store.place(&blob.digest), body(0, 300_000)).unwrap();
        let mut read = 0;
        let scanned = store.reader(&blob).unwrap().scan(|it| read += it.len());
        assert!(scanned.is_err() && read < 300_000);
        let shorter = Blob {
            length: 9_000,
            ..blob
        };
        assert!(store.read_unchecked(&shorter).is_err());
    }

    #[test]
    fn a_corrupt_body_stays_until_it_is_replaced_and_its_replacement_stays() {
        let home = tempfile::tempdir().unwrap();
        let store = Arc::new(store(&home));
        let (bytes, wrong) = (body(1, 300_000), body(0, 300_000));
        let blob = keep(&store, &bytes);
        for is_streamed in [false, true] {
            store.sync().unwrap();
            for _ in 0..2 {
                store.sweep(&BTreeSet::new(), IDLE, |_| true).unwrap();
            }
            fs::write(store.place(&blob.digest), &wrong).unwrap();
            assert!(store.reader(&blob).unwrap().scan(|_| ()).is_err());
            assert!(store.reader(&blob).is_err() && !store.contains(&blob));
            assert_eq!(store.damage().all(), BTreeSet::from([blob]));
            assert_eq!(fs::read(store.place(&blob.digest)).unwrap(), wrong);
            if is_streamed {
                drop(streamed(&store, &bytes));
            } else {
                let others = (2..5).map(|seed| body(seed, BLOB_BYTES));
                for sent in [bytes.clone()].into_iter().chain(others) {
                    store
                        .arrived((FROM, false), &Blob::of(&sent), &sent)
                        .unwrap();
                }
            }
            assert!(store.damage().all().is_empty());
            assert_eq!(store.read(&blob).unwrap(), bytes);
        }
    }

    #[test]
    fn a_missing_body_is_wanted_and_an_error_that_passes_is_forgotten() {
        let home = tempfile::tempdir().unwrap();
        let (store, bytes) = (store(&home), body(1, 9_000));
        let blob = Blob::of(&bytes);
        assert!(store.read(&blob).is_err());
        assert_eq!(store.damage().next_round(), Some((1, vec![blob])));
        for content in [body(0, 9_000), bytes] {
            assert!(!store.contains(&blob));
            fs::write(store.place(&blob.digest), &content).unwrap();
            assert_eq!(store.read(&blob).is_ok(), content[0] == 1);
        }
        assert!(store.contains(&blob) && store.damage().all().is_empty());
    }

    #[test]
    fn what_nothing_needs_any_more_goes() {
        let home = tempfile::tempdir().unwrap();
        let store = store(&home);
        let [waits, kept, stray] = [1, 2, 3].map(|seed| keep(&store, &body(seed, 9_000)));
        let agreement = BTreeSet::from([waits]);
        let in_ledger = |digest: &Digest| *digest == kept.digest;
        for _ in 0..2 {
            assert_eq!(files(&store), 3);
            store.sweep(&agreement, IDLE, in_ledger).unwrap();
        }
        assert_eq!(files(&store), 2);
        assert!(store.read(&stray).is_err());
        store.release(&[waits.digest, kept.digest]).unwrap();
        assert_eq!(files(&store), 1);
        assert!(store.read(&waits).is_ok(), "a batch may name it still");
    }
}
