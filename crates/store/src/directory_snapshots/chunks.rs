//! Stores content in chunks, each once, in a file named after its digest.
//!
//! A chunk gets its name only after it is synced, and is checked whenever it is read. The stores of one
//! replica share equal chunks as hard links, so a handover needs no space for the content that the old
//! version's snapshot has.

use std::collections::HashSet;
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock};

use byzantine_base::config::limits::DIRECTORY_CHUNK_BYTES;
use byzantine_base::error::SnapshotError;
use byzantine_base::runtime::tasks::lock;
use byzantine_proof::Digest;

use super::files::failed;
use super::listing::Content;
use crate::disk_space::{DiskMonitor, FreeSpace};

/// For more new chunks than this, syncing the file system once is faster than syncing each.
const SYNCED_SINGLY: usize = 32;

/// The chunks of all snapshots.
pub(super) struct Chunks {
    directory: PathBuf,
    present: Mutex<HashSet<Digest>>,
    disk: DiskMonitor,
    /// The chunk directories of the replica's other stores.
    others: OnceLock<Vec<PathBuf>>,
}

/// New chunks that are not durable yet. Those that are not committed are removed on drop.
pub(super) struct Staging {
    chunks: Arc<Chunks>,
    directory: PathBuf,
    staged: HashSet<Digest>,
}

/// A chunk in a directory that must not be changed, if it is a regular file with the right content.
pub fn intact_chunk(directory: &Path, digest: &Digest) -> Option<Vec<u8>> {
    let path = directory.join(digest.to_string());
    if !fs::symlink_metadata(&path).ok()?.is_file() {
        return None;
    }
    let (file, mut bytes) = (File::open(path).ok()?, Vec::new());
    let mut file = file.take(DIRECTORY_CHUNK_BYTES as u64 + 1);
    file.read_to_end(&mut bytes).ok()?;
    (Digest::of(&bytes) == *digest).then_some(bytes)
}

impl Chunks {
    pub(super) fn open(directory: PathBuf) -> Result<Self, SnapshotError> {
        fs::create_dir_all(&directory).map_err(failed(&directory))?;
        let mut present = HashSet::new();
        for entry in fs::read_dir(&directory).map_err(failed(&directory))? {
            let entry = entry.map_err(failed(&directory))?;
            match entry.file_name().to_str().and_then(Digest::from_hex) {
                Some(digest) => drop(present.insert(digest)),
                None => {
                    byzantine_files::remove_all(&entry.path()).map_err(failed(&entry.path()))?;
                }
            }
        }
        Ok(Self {
            disk: DiskMonitor::new(directory.clone()),
            directory,
            present: Mutex::new(present),
            others: OnceLock::new(),
        })
    }

    /// Links new chunks from these directories if they are there. Only the first call counts.
    pub(super) fn share_with(&self, others: Vec<PathBuf>) {
        self.others.get_or_init(|| others);
    }

    /// Gives `path` an intact chunk of another store. False if there is none, or the file system has
    /// no hard links.
    fn link(&self, digest: &Digest, path: &Path) -> bool {
        self.others.get().into_iter().flatten().any(|other| {
            intact_chunk(other, digest).is_some()
                && fs::hard_link(other.join(digest.to_string()), path).is_ok()
        })
    }

    pub(super) fn has(&self, digest: &Digest) -> bool {
        lock(&self.present).contains(digest)
    }

    /// Reads a chunk. A corrupt one is removed, so that a capture or a transfer stores it again.
    pub(super) fn read(&self, digest: &Digest) -> Result<Vec<u8>, SnapshotError> {
        let path = self.path(digest);
        let mut bytes = Vec::new();
        match File::open(&path) {
            Ok(file) => {
                // After a read error the digest does not match.
                let _ = file
                    .take(DIRECTORY_CHUNK_BYTES as u64 + 1)
                    .read_to_end(&mut bytes);
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(failed(&path)(error)),
        }
        if Digest::of(&bytes) == *digest {
            return Ok(bytes);
        }
        self.remove(digest);
        Err(SnapshotError::Damaged { path })
    }

    /// Reads content that fits into memory.
    pub(super) fn read_all(&self, content: &Content) -> Result<Vec<u8>, SnapshotError> {
        let mut bytes = Vec::new();
        for digest in &content.chunks {
            bytes.extend(self.read(digest)?);
        }
        Ok(bytes)
    }

    /// Removes all other chunks.
    pub(super) fn retain(&self, used: &HashSet<Digest>) {
        let unused: Vec<Digest> = lock(&self.present).difference(used).copied().collect();
        for digest in &unused {
            self.remove(digest);
        }
    }

    /// Begins to add chunks. Writers that work at the same time use different names.
    pub(super) fn stage(self: &Arc<Self>, writer: &str) -> Staging {
        Staging {
            chunks: Arc::clone(self),
            directory: self.directory.join(writer),
            staged: HashSet::new(),
        }
    }

    fn remove(&self, digest: &Digest) {
        let mut present = lock(&self.present);
        present.remove(digest);
        // A file that stays is found again at the next start.
        let _ = fs::remove_file(self.path(digest));
    }

    fn path(&self, digest: &Digest) -> PathBuf {
        self.directory.join(digest.to_string())
    }
}

impl Staging {
    /// Whether a chunk is stored or staged.
    pub(super) fn has(&self, digest: &Digest) -> bool {
        self.staged.contains(digest) || self.chunks.has(digest)
    }

    pub(super) fn count(&self) -> usize {
        self.staged.len()
    }

    /// Adds a chunk, unless it is there. The last free space is left to the journal.
    pub(super) fn put(&mut self, digest: Digest, bytes: &[u8]) -> Result<(), SnapshotError> {
        if self.has(&digest) {
            return Ok(());
        }
        if self.staged.is_empty() {
            // A leftover could be a link, through which a write would reach another store.
            byzantine_files::remove_all(&self.directory).map_err(failed(&self.directory))?;
            fs::create_dir_all(&self.directory).map_err(failed(&self.directory))?;
        }
        let path = self.directory.join(digest.to_string());
        if !self.chunks.link(&digest, &path) {
            if self.chunks.disk.measure(0) == FreeSpace::None {
                return Err(failed(&self.chunks.directory)(
                    io::ErrorKind::StorageFull.into(),
                ));
            }
            fs::write(&path, bytes).map_err(failed(&path))?;
        }
        self.staged.insert(digest);
        Ok(())
    }

    /// Adds content that is in memory.
    pub(super) fn put_all(&mut self, bytes: &[u8]) -> Result<Content, SnapshotError> {
        let chunks = bytes.chunks(DIRECTORY_CHUNK_BYTES).map(|chunk| {
            let digest = Digest::of(chunk);
            self.put(digest, chunk).map(|()| digest)
        });
        Ok(Content {
            bytes: bytes.len() as u64,
            chunks: chunks.collect::<Result<_, _>>()?,
        })
    }

    /// Makes the staged chunks durable and visible.
    pub(super) fn commit(&mut self) -> Result<(), SnapshotError> {
        self.sync_and_rename()
            .map_err(failed(&self.chunks.directory))
    }

    fn sync_and_rename(&mut self) -> io::Result<()> {
        let staged = |digest: &Digest| self.directory.join(digest.to_string());
        if self.staged.len() > SYNCED_SINGLY {
            nix::unistd::syncfs(File::open(&self.directory)?)?;
        } else {
            for digest in &self.staged {
                File::open(staged(digest))?.sync_all()?;
            }
        }
        for digest in self.staged.drain() {
            let mut present = lock(&self.chunks.present);
            fs::rename(staged(&digest), self.chunks.path(&digest))?;
            present.insert(digest);
        }
        byzantine_files::sync_directory(&self.chunks.directory)
    }
}

impl Drop for Staging {
    fn drop(&mut self) {
        // What stays is removed at the next start.
        let _ = byzantine_files::remove_all(&self.directory);
    }
}
