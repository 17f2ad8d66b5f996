//! A complete body, which can be read any number of times.

use std::fs::File;
use std::io::{self, Read, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll};
use std::time::SystemTime;

use bytes::Bytes;
use byzantine_proof::{Content, ContentHasher};
use hyper::body::{Frame, SizeHint};
use tokio::task::block_in_place;

use super::SpoolError;
use super::quota::Charge;

/// How much is read at a time. A multiple of 3, so that each chunk can be base64-encoded alone.
const CHUNK_BYTES: usize = 96 << 10;

/// Bytes in memory or in a file. Clones share them; reading a clone consumes only that clone.
#[derive(Debug, Clone, Default)]
pub struct Body {
    storage: Storage,
    start: u64,
    length: u64,
    /// Known if the bytes were hashed as they arrived.
    content: Option<Content>,
}

#[derive(Debug, Clone)]
enum Storage {
    Memory(Bytes),
    File(Arc<Stored>),
}

#[derive(Debug)]
struct Stored {
    file: Mutex<File>,
    owner: Owner,
}

#[derive(Debug)]
enum Owner {
    Spool {
        _charge: Charge,
    },
    /// A change between hashing and sending would run a request that cannot be verified.
    User {
        path: PathBuf,
        stamp: Stamp,
    },
}

/// The length and modification time of a file.
type Stamp = (u64, Option<SystemTime>);

impl Body {
    /// The user's regular file, which is read in place.
    pub fn of_file(file: File, path: &Path) -> io::Result<Self> {
        let (path, stamp) = (path.to_owned(), stamp(&file)?);
        Ok(Self::stored(file, stamp.0, Owner::User { path, stamp }))
    }

    pub(super) fn in_memory(bytes: Bytes, content: Content) -> Self {
        let content = Some(content);
        Self {
            content,
            ..bytes.into()
        }
    }

    pub(super) fn spooled(file: File, content: Content, charge: Charge) -> Self {
        Self {
            content: Some(content),
            ..Self::stored(file, content.length, Owner::Spool { _charge: charge })
        }
    }

    fn stored(file: File, length: u64, owner: Owner) -> Self {
        let file = Mutex::new(file);
        Self {
            storage: Storage::File(Arc::new(Stored { file, owner })),
            length,
            ..Self::default()
        }
    }

    /// The size of the whole body, in bytes.
    pub fn len(&self) -> u64 {
        self.length
    }

    /// Whether the body has no bytes.
    pub fn is_empty(&self) -> bool {
        self.length == 0
    }

    /// The length and digest. This reads the whole body unless it came from a spool.
    pub fn content(&self) -> Result<Content, SpoolError> {
        if let Some(content) = self.content {
            return Ok(content);
        }
        let mut hasher = ContentHasher::default();
        for chunk in self.chunks() {
            hasher.update(&chunk?);
        }
        Ok(hasher.finish())
    }

    /// [`Body::content`], which is kept for later calls.
    pub fn hash(&mut self) -> Result<Content, SpoolError> {
        let content = self.content()?;
        self.content = Some(content);
        Ok(content)
    }

    /// What follows the first `count` bytes.
    #[must_use]
    pub fn skip(&self, count: u64) -> Self {
        let count = count.min(self.length);
        Self {
            storage: self.storage.clone(),
            start: self.start + count,
            length: self.length - count,
            content: None,
        }
    }

    /// The first `count` bytes, or all if there are fewer.
    pub fn prefix(&self, count: usize) -> Result<Bytes, SpoolError> {
        let count = usize::try_from(self.length).map_or(count, |length| length.min(count));
        match &self.storage {
            Storage::Memory(bytes) => {
                let start = usize::try_from(self.start).expect("it is an offset in memory");
                Ok(bytes.slice(start..start + count))
            }
            Storage::File(stored) => block_in_place(|| stored.read(self.start, count)),
        }
    }

    /// The bytes in order. All chunks but the last have a length that is a multiple of 3.
    pub fn chunks(&self) -> impl Iterator<Item = Result<Bytes, SpoolError>> + use<> {
        let mut rest = self.clone();
        std::iter::from_fn(move || rest.take_chunk(CHUNK_BYTES, <[u8]>::len))
    }

    /// The bytes in order, in chunks that split no UTF-8 sequence.
    pub fn text_chunks(&self) -> impl Iterator<Item = Result<Bytes, SpoolError>> + use<> {
        let mut rest = self.clone();
        std::iter::from_fn(move || rest.take_chunk(CHUNK_BYTES, last_character_start))
    }

    /// Removes up to `count` bytes from the front. If more follow, `end` says where to cut them.
    fn take_chunk(
        &mut self,
        count: usize,
        end: fn(&[u8]) -> usize,
    ) -> Option<Result<Bytes, SpoolError>> {
        let mut chunk = match (!self.is_empty()).then(|| self.prefix(count))? {
            Ok(chunk) => chunk,
            Err(error) => return Some(Err(error)),
        };
        if (chunk.len() as u64) < self.length {
            chunk.truncate(end(&chunk));
        }
        *self = self.skip(chunk.len() as u64);
        Some(Ok(chunk))
    }

    /// Reads the next part of the body, or returns `None` at the end.
    pub fn next_chunk(&mut self) -> Option<Result<Bytes, SpoolError>> {
        self.take_chunk(CHUNK_BYTES, <[u8]>::len)
    }
}

fn last_character_start(bytes: &[u8]) -> usize {
    let mut last_four = (1..bytes.len()).rev().take(4);
    let start = last_four.find(|at| bytes[*at] & 0xc0 != 0x80);
    start.unwrap_or(bytes.len())
}

fn stamp(file: &File) -> io::Result<Stamp> {
    let metadata = file.metadata()?;
    Ok((metadata.len(), metadata.modified().ok()))
}

impl Stored {
    fn read(&self, start: u64, count: usize) -> Result<Bytes, SpoolError> {
        let mut file = self.file.lock().unwrap_or_else(PoisonError::into_inner);
        let mut bytes = vec![0; count];
        let read = file.seek(SeekFrom::Start(start));
        let read = read.and_then(|_| file.read_exact(&mut bytes));
        match &self.owner {
            Owner::Spool { .. } => read.map_err(super::temporary)?,
            Owner::User { path, stamp: first } => {
                let read = match stamp(&file) {
                    Ok(now) if now != *first => {
                        Err(io::Error::other("it changed while it was in use"))
                    }
                    _ => read,
                };
                read.map_err(|source| SpoolError::Read {
                    path: path.clone(),
                    source,
                })?;
            }
        }
        Ok(bytes.into())
    }
}

impl Default for Storage {
    fn default() -> Self {
        Self::Memory(Bytes::new())
    }
}

impl From<Bytes> for Body {
    fn from(bytes: Bytes) -> Self {
        Self {
            length: bytes.len() as u64,
            storage: Storage::Memory(bytes),
            ..Self::default()
        }
    }
}

impl Read for Body {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let chunk = self.take_chunk(buffer.len(), <[u8]>::len).transpose();
        let chunk = chunk.map_err(io::Error::other)?.unwrap_or_default();
        buffer[..chunk.len()].copy_from_slice(&chunk);
        Ok(chunk.len())
    }
}

impl hyper::body::Body for Body {
    type Data = Bytes;
    type Error = SpoolError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, SpoolError>>> {
        Poll::Ready(self.next_chunk().map(|chunk| chunk.map(Frame::data)))
    }

    fn is_end_stream(&self) -> bool {
        self.is_empty()
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.length)
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use super::*;

    #[test]
    fn a_file_that_changes_is_not_read() {
        let mut file = tempfile::NamedTempFile::new().unwrap();
        file.write_all(b"first").unwrap();
        let body = Body::of_file(file.reopen().unwrap(), file.path()).unwrap();
        assert_eq!(body.prefix(9).unwrap(), "first");
        file.write_all(b" and more").unwrap();
        let error = body.prefix(9).unwrap_err().to_string();
        assert!(error.contains("it changed"), "{error}");
    }
}
