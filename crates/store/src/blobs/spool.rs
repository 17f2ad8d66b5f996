//! Writes a body to the store as it arrives, hashing it on the way.

use std::fs::File;
use std::io::{self, Seek as _, Write as _};
use std::path::PathBuf;
use std::sync::Arc;

use byzantine_base::config::limits::CHUNK_BYTES;
use byzantine_base::runtime::tasks::run_blocking;
use byzantine_consensus::Blob;
use byzantine_proof::ContentHasher;

use super::{BlobStore, Pinned};
use crate::disk_space::Space;

/// The most that is written between two syncs. A longer backlog would delay the journal's syncs.
const UNSYNCED_BYTES: u64 = 16 << 20;

/// A partial body. Its methods block, and dropping it removes its file.
pub struct PartFile {
    store: Arc<BlobStore>,
    /// `None` once the file belongs to the store.
    path: Option<PathBuf>,
    file: File,
    hasher: ContentHasher,
    length: u64,
    synced: u64,
}

impl PartFile {
    /// Creates an empty temporary file in `store` for a body that is about to arrive.
    pub fn create(store: &Arc<BlobStore>) -> io::Result<Self> {
        let path = store.next_part();
        Ok(Self {
            store: Arc::clone(store),
            file: File::create_new(&path)?,
            path: Some(path),
            hasher: ContentHasher::default(),
            length: 0,
            synced: 0,
        })
    }

    /// Writes and hashes `bytes`. Blocks, and fails if the disk has too little free space.
    pub fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        Space::of(self.store.directory()).admit_body(bytes.len())?;
        self.file.write_all(bytes)?;
        self.hasher.update(bytes);
        self.length += bytes.len() as u64;
        if self.length - self.synced >= UNSYNCED_BYTES {
            self.file.sync_data()?;
            self.synced = self.length;
        }
        Ok(())
    }

    /// The name of what was written so far.
    pub fn blob(&self) -> Blob {
        Blob {
            digest: self.hasher.clone().finish().digest,
            length: self.length,
        }
    }

    /// The file from its start. Nothing may be appended afterwards.
    pub fn rewound(&mut self) -> io::Result<&File> {
        self.file.rewind().map(|()| &self.file)
    }

    /// Adds the body to the store. It is synced here, so that the driver never waits for it.
    pub fn finish(mut self) -> io::Result<Pinned> {
        let pinned = self.store.pin(self.blob());
        if !self.store.contains(&pinned.blob()) {
            self.file.sync_data()?;
            if let Some(path) = &self.path
                && self.store.adopt(path, &pinned.blob())?
            {
                self.path = None;
            }
        }
        Ok(pinned)
    }
}

impl Drop for PartFile {
    fn drop(&mut self) {
        if let Some(path) = self.path.take() {
            self.store.remove_later(path);
        }
    }
}

/// A [`PartFile`] for async tasks.
pub struct Spool {
    store: Arc<BlobStore>,
    /// `None` before the first chunk. After an error, the spool must be dropped.
    file: Option<PartFile>,
    buffer: Vec<u8>,
}

impl Spool {
    /// An empty spool for `store`. No file is created until data is flushed.
    pub fn new(store: &Arc<BlobStore>) -> Self {
        Self {
            store: Arc::clone(store),
            file: None,
            buffer: Vec::with_capacity(CHUNK_BYTES),
        }
    }

    /// Buffers `bytes`, and writes each full chunk to disk.
    pub async fn write(&mut self, mut bytes: &[u8]) -> io::Result<()> {
        while !bytes.is_empty() {
            let (now, later) = bytes.split_at(bytes.len().min(CHUNK_BYTES - self.buffer.len()));
            self.buffer.extend_from_slice(now);
            bytes = later;
            if self.buffer.len() == CHUNK_BYTES {
                self.file = Some(self.flush().await?);
            }
        }
        Ok(())
    }

    /// The file with everything that was written.
    pub async fn into_file(mut self) -> io::Result<PartFile> {
        self.flush().await
    }

    async fn flush(&mut self) -> io::Result<PartFile> {
        let (store, file) = (Arc::clone(&self.store), self.file.take());
        let buffer = std::mem::take(&mut self.buffer);
        let append = move || {
            let mut file = file.map_or_else(|| PartFile::create(&store), Ok)?;
            file.append(&buffer).map(|()| (file, buffer))
        };
        let (file, buffer) = run_blocking(append).await?;
        self.buffer = buffer;
        self.buffer.clear();
        Ok(file)
    }
}
