//! The packs of a store: which body is in which, and when a pack can go.
//!
//! Removing a body changes only its row. A pack is deleted with its last body, and the bodies of one
//! that is mostly unused move to a new one.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use byzantine_base::config::limits::{PACKED_BODIES, SPARSE_PACKS};
use byzantine_consensus::Blob;
use byzantine_proof::Digest;
use rustix::fs::{Advice, fadvise};

use super::pack_file::{self, Extent, Fill, Listed, PACKS, TABLE_BYTES, Table};
use crate::leftovers::remove_entries;

/// The bodies of a pack move once they take less than this part of it.
const SPARSE_PART: u64 = 4;

/// Where damaged packs go instead of being deleted, and how many.
const ASIDE: &str = "damaged";
const MAX_ASIDE: usize = 16;

type PackId = u32;

#[derive(Debug, Default)]
pub(super) struct Packs {
    directory: PathBuf,
    places: BTreeMap<Digest, (PackId, Extent)>,
    files: BTreeMap<PackId, Pack>,
    next_id: PackId,
    /// The last one takes new bodies. The others are full, and wait for a sync.
    open: Vec<OpenPack>,
    sparse: BTreeSet<PackId>,
}

#[derive(Debug, Default)]
struct Pack {
    path: PathBuf,
    used_bytes: u64,
    file_bytes: u64,
    /// It may be all that is left of a body that it does not list, or that could not be read.
    is_damaged: bool,
}

#[derive(Debug, Clone)]
struct OpenPack {
    id: PackId,
    file: Arc<File>,
    written: Fill,
    synced: Fill,
}

/// What a sync has to make durable. It runs without the store's lock.
pub(super) struct Unsynced {
    directory: PathBuf,
    packs: Vec<OpenPack>,
}

impl Packs {
    /// Reads the tables. Afterwards every body that is here is durable.
    pub(super) fn open(bodies: &Path) -> io::Result<Self> {
        let mut packs = Self {
            directory: bodies.join(PACKS),
            ..Self::default()
        };
        for path in pack_file::paths(bodies)? {
            if let Err(error) = packs.add_found(&path) {
                let file = path.display();
                tracing::warn!(%error, %file, "cannot read a pack, so its bodies are fetched from the other replicas; check the disk, and restart the sidecar to read it again");
            }
        }
        if !packs.files.is_empty() {
            byzantine_files::sync_directory(&packs.directory)?;
            byzantine_files::sync_directory(bodies)?;
        }
        for id in 0..packs.next_id {
            packs.review(id)?;
        }
        Ok(packs)
    }

    fn add_found(&mut self, path: &Path) -> io::Result<()> {
        let file = File::open(path)?;
        let mut table = Table::read(&file)?;
        // Of two copies one may be corrupt, and the other just brought from a backup.
        let is_trusted = |it: &Listed| it.is_synced && !self.lists(&it.digest);
        if !table.bodies.iter().all(is_trusted) {
            file.sync_data()?;
            // What an earlier sync has failed to write is still intact in the cache.
            fadvise(&file, 0, None, Advice::DontNeed)?;
            table = Table::read(&file)?;
        }
        let mut is_damaged = table.is_damaged;
        table.bodies.retain(|it| {
            is_trusted(it) || {
                let read = it.extent.read(&file, &it.digest);
                is_damaged |= read.is_err();
                matches!(read, Ok(Some(_)))
            }
        });
        let id = self.add_pack(Pack {
            path: path.to_owned(),
            used_bytes: 0,
            file_bytes: table.file_bytes,
            is_damaged,
        });
        for body in table.bodies {
            self.set_place(body.digest, id, body.extent);
        }
        Ok(())
    }

    fn add_pack(&mut self, pack: Pack) -> PackId {
        let id = self.next_id;
        self.next_id = id.wrapping_add(1);
        self.files.insert(id, pack);
        id
    }

    fn set_place(&mut self, digest: Digest, id: PackId, extent: Extent) {
        self.unlist(&digest);
        self.places.insert(digest, (id, extent));
        if let Some(pack) = self.files.get_mut(&id) {
            pack.used_bytes += u64::from(extent.length);
            pack.file_bytes = pack.file_bytes.max(extent.end());
        }
    }

    fn unlist(&mut self, digest: &Digest) -> Option<(PackId, Extent)> {
        let (id, extent) = self.places.remove(digest)?;
        self.files.get_mut(&id)?.used_bytes -= u64::from(extent.length);
        Some((id, extent))
    }

    pub(super) fn digests(&self) -> impl Iterator<Item = &Digest> {
        self.places.keys()
    }

    pub(super) fn lists(&self, digest: &Digest) -> bool {
        self.places.contains_key(digest)
    }

    /// The pack of a body, and its offset there.
    pub(super) fn place(&self, blob: &Blob) -> Option<(&Path, u64)> {
        let (id, extent) = self.places.get(&blob.digest)?;
        let place = (self.files.get(id)?.path.as_path(), extent.offset.into());
        (u64::from(extent.length) == blob.length).then_some(place)
    }

    pub(super) fn has_room(&self) -> bool {
        self.places.len() < PACKED_BODIES && self.sparse.len() < SPARSE_PACKS
    }

    pub(super) fn append(&mut self, blob: &Blob, bytes: &[u8]) -> io::Result<()> {
        let (id, extent) = self.write(blob, bytes)?;
        self.set_place(blob.digest, id, extent);
        Ok(())
    }

    fn write(&mut self, blob: &Blob, bytes: &[u8]) -> io::Result<(PackId, Extent)> {
        if self.open.last().is_none_or(|it| it.written.is_full()) {
            self.begin_pack()?;
        }
        let pack = self.open.last_mut().ok_or(ErrorKind::NotFound)?;
        Ok((pack.id, pack.written.append(&pack.file, blob, bytes)?))
    }

    /// Names are random, so that packs can be copied from one replica to another.
    fn begin_pack(&mut self) -> io::Result<()> {
        let mut name = [0; 16];
        getrandom::fill(&mut name).map_err(io::Error::other)?;
        fs::create_dir_all(&self.directory)?;
        let path = self.directory.join(hex::encode(name));
        let file = Arc::new(File::create_new(&path)?);
        let id = self.add_pack(Pack {
            path,
            ..Pack::default()
        });
        let (written, synced) = (Fill::EMPTY, Fill::EMPTY);
        self.open.push(OpenPack {
            id,
            file,
            written,
            synced,
        });
        Ok(())
    }

    pub(super) fn remove(&mut self, digest: &Digest) -> io::Result<()> {
        let Some((id, extent)) = self.unlist(digest) else {
            return Ok(());
        };
        self.review(id)?;
        // A damaged pack stays as it was found.
        if let Some(pack) = self.files.get(&id).filter(|it| !it.is_damaged) {
            let _ = extent.mark_removed(&pack.path);
        }
        Ok(())
    }

    /// Deletes a pack without bodies, and notes a closed one with few.
    pub(super) fn review(&mut self, id: PackId) -> io::Result<()> {
        let Some(pack) = self.files.get(&id) else {
            return Ok(());
        };
        if pack.used_bytes == 0 {
            self.discard(pack)?;
            self.files.remove(&id);
            self.sparse.remove(&id);
            self.open.retain(|it| it.id != id);
        } else if pack.used_bytes * SPARSE_PART < pack.file_bytes
            && self.open.iter().all(|it| it.id != id)
        {
            self.sparse.insert(id);
        }
        Ok(())
    }

    fn discard(&self, pack: &Pack) -> io::Result<()> {
        if pack.is_damaged {
            let file = pack.path.display();
            let Err(error) = self.set_aside(&pack.path) else {
                tracing::warn!(%file, "moved a damaged pack to `{ASIDE}`; check the disk");
                return Ok(());
            };
            tracing::warn!(%error, %file, "cannot move a damaged pack to `{ASIDE}`, so it is deleted; check the disk");
        }
        byzantine_files::ignore_missing(fs::remove_file(&pack.path))
    }

    fn set_aside(&self, pack: &Path) -> io::Result<()> {
        let aside = self.directory.join(ASIDE);
        fs::create_dir_all(&aside)?;
        if fs::read_dir(&aside)?.count() >= MAX_ASIDE {
            return Err(ErrorKind::QuotaExceeded.into());
        }
        fs::rename(pack, aside.join(pack.file_name().unwrap_or_default()))
    }

    /// Overwrites all of a pack but its table and its bodies with zeros, durably.
    pub(super) fn erase_unused(&self, path: &Path) -> io::Result<()> {
        let file = match File::options().read(true).write(true).open(path) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
            file => file?,
        };
        let Some((id, pack)) = self.files.iter().find(|(_, it)| it.path == path) else {
            let why = format!("{} was unreadable; restart the sidecar", path.display());
            return Err(io::Error::other(why));
        };
        // Its bodies have just moved, and it is deleted once their copies are durable.
        if pack.used_bytes == 0 && self.open.iter().all(|it| it.id != *id) {
            return Ok(());
        }
        let table = Table::read(&file)?;
        let is_used = |it: &Listed| self.places.get(&it.digest) == Some(&(*id, it.extent));
        let (used, unused): (Vec<_>, Vec<_>) = table.bodies.into_iter().partition(is_used);
        let mut used: Vec<Extent> = used.iter().map(|it| it.extent).collect();
        if used.iter().map(|it| u64::from(it.length)).sum::<u64>() != pack.used_bytes {
            // Its table has been damaged since it was read.
            let own = self.places.values().filter(|(pack, _)| pack == id);
            used = own.map(|(_, extent)| *extent).collect();
        }
        for body in unused {
            body.extent.mark_removed(path)?;
        }
        pack_file::erase_around(&file, used, table.file_bytes)
    }

    /// Removes the packs that were set aside.
    pub(super) fn remove_damaged(&self) -> io::Result<()> {
        remove_entries(&self.directory, |name| name == ASIDE)
    }

    /// The bytes that emptying the next sparse pack would write.
    pub(super) fn next_move(&self) -> Option<u64> {
        let pack = self.files.get(self.sparse.first()?)?;
        Some(pack.used_bytes + u64::from(TABLE_BYTES))
    }

    /// Copies the bodies of that pack, and returns it if all could be copied. It may be
    /// [reviewed](Self::review) only after the next sync. Until then no removal can delete it.
    pub(super) fn empty_sparse_pack(
        &mut self,
        is_replaced: impl Fn(&Digest) -> bool,
    ) -> Option<PackId> {
        let id = self.sparse.pop_first()?;
        let file = File::open(&self.files.get(&id)?.path).ok()?;
        let mut bodies = Table::read(&file).ok()?.bodies;
        bodies.retain(|it| self.places.get(&it.digest) == Some(&(id, it.extent)));
        let (mut intact, mut replaced) = (Vec::new(), Vec::new());
        for Listed { digest, extent, .. } in bodies {
            match extent.read(&file, &digest) {
                Ok(Some(bytes)) => intact.push((
                    Blob {
                        digest,
                        length: extent.length.into(),
                    },
                    bytes,
                )),
                _ if is_replaced(&digest) => replaced.push(digest),
                _ => return None,
            }
        }
        let copy =
            |(blob, bytes): &(Blob, Bytes)| Some((blob.digest, self.write(blob, bytes).ok()?));
        let Some(copies) = intact.iter().map(copy).collect::<Option<Vec<_>>>() else {
            self.sparse.insert(id);
            // A pack with nothing but these copies gives its space back.
            let _ = self.review(self.open.last()?.id);
            return None;
        };
        for (digest, (to, extent)) in copies {
            self.set_place(digest, to, extent);
        }
        for digest in replaced {
            self.unlist(&digest);
        }
        Some(id)
    }

    pub(super) fn unsynced(&self) -> Option<Unsynced> {
        let packs = self.open.iter().filter(|it| it.written != it.synced);
        let packs: Vec<_> = packs.cloned().collect();
        (!packs.is_empty()).then(|| Unsynced {
            directory: self.directory.clone(),
            packs,
        })
    }

    /// Closes the packs that are full and durable now.
    pub(super) fn note_synced(&mut self, synced: &Unsynced) -> io::Result<()> {
        for done in &synced.packs {
            if let Some(pack) = self.open.iter_mut().find(|it| it.id == done.id) {
                pack.synced = done.written;
            }
        }
        let closed = self.open.extract_if(.., |it| it.synced.is_full());
        let closed: Vec<_> = closed.map(|it| it.id).collect();
        closed.into_iter().try_for_each(|id| self.review(id))
    }
}

impl Unsynced {
    pub(super) fn sync(&self) -> io::Result<()> {
        for pack in &self.packs {
            // The next process would find those bodies intact in the cache, and sync without an error.
            let cut = |_: &io::Error| drop(pack.synced.cut(&pack.file));
            pack.file.sync_data().inspect_err(cut)?;
            let _ = pack.written.note_synced(&pack.file);
        }
        if self.packs.iter().any(|it| it.synced == Fill::EMPTY) {
            byzantine_files::sync_directory(&self.directory)?;
            byzantine_files::sync_directory(self.directory.parent().unwrap_or(&self.directory))?;
        }
        Ok(())
    }
}
