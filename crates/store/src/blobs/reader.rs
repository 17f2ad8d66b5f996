//! Reads a stored body in chunks, as an HTTP body.

use std::fs::File;
use std::io::{self, ErrorKind, Read as _};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use byzantine_base::config::limits::CHUNK_BYTES;
use byzantine_consensus::Blob;
use byzantine_proof::ContentHasher;
use hyper::body::{Body, Frame, SizeHint};
use tokio::task::JoinHandle;

use super::{Damage, corrupt};

type Observer = Box<dyn Fn(usize) + Send + Sync>;

/// A stored body. If the file is corrupt, an error takes the place of the last chunk, so that no
/// receiver gets a complete body that differs from its name.
pub struct BlobReader {
    /// `None` while a chunk is being read, and after an error.
    source: Option<Source>,
    reading: Option<JoinHandle<io::Result<(Source, Bytes)>>>,
    remaining: u64,
    observer: Option<Observer>,
}

struct Source {
    file: File,
    blob: Blob,
    remaining: u64,
    hasher: Option<ContentHasher>,
    damage: Arc<Damage>,
}

impl BlobReader {
    pub(super) fn new(file: File, blob: Blob, damage: Arc<Damage>) -> Self {
        let source = Source {
            file,
            blob,
            remaining: blob.length,
            hasher: Some(ContentHasher::default()),
            damage,
        };
        Self {
            source: Some(source),
            reading: None,
            remaining: blob.length,
            observer: None,
        }
    }

    /// For a receiver that checks the digest itself.
    #[must_use]
    pub fn unchecked(mut self) -> Self {
        if let Some(source) = &mut self.source {
            source.hasher = None;
        }
        self
    }

    /// Reports the length of each chunk. `observer` is dropped with the reader.
    #[must_use]
    pub fn observed(mut self, observer: impl Fn(usize) + Send + Sync + 'static) -> Self {
        self.observer = Some(Box::new(observer));
        self
    }

    /// The next chunk; `None` at the end.
    pub async fn chunk(&mut self) -> io::Result<Option<Bytes>> {
        let chunk = std::future::poll_fn(|context| self.poll_chunk(context));
        chunk.await.transpose()
    }

    /// Shows every chunk to `each`. It blocks.
    pub fn scan(self, mut each: impl FnMut(&[u8])) -> io::Result<()> {
        let mut source = self.source.ok_or(ErrorKind::InvalidInput)?;
        while source.remaining > 0 {
            each(&source.read()?);
        }
        Ok(())
    }

    fn poll_chunk(&mut self, context: &mut Context<'_>) -> Poll<Option<io::Result<Bytes>>> {
        if let Some(mut source) = self.source.take_if(|it| it.remaining > 0) {
            let read = move || source.read().map(|chunk| (source, chunk));
            self.reading = Some(tokio::task::spawn_blocking(read));
        }
        let Some(reading) = &mut self.reading else {
            return Poll::Ready(None);
        };
        let read = ready!(Pin::new(reading).poll(context));
        self.reading = None;
        let (source, chunk) = read.map_err(io::Error::other)??;
        (self.remaining, self.source) = (source.remaining, Some(source));
        if let Some(observer) = &self.observer {
            observer(chunk.len());
        }
        Poll::Ready(Some(Ok(chunk)))
    }
}

impl Source {
    fn read(&mut self) -> io::Result<Bytes> {
        let chunk = self.read_checked();
        if chunk.is_err() {
            self.damage.note_corrupt(self.blob);
        } else if self.remaining == 0 && self.hasher.is_some() {
            self.damage.clear(&self.blob.digest);
        }
        chunk
    }

    fn read_checked(&mut self) -> io::Result<Bytes> {
        let length = usize::try_from(self.remaining).map_or(CHUNK_BYTES, |it| it.min(CHUNK_BYTES));
        let mut chunk = vec![0; length];
        self.file.read_exact(&mut chunk)?;
        self.remaining -= length as u64;
        if let Some(hasher) = &mut self.hasher {
            hasher.update(&chunk);
            if self.remaining == 0 && hasher.clone().finish().digest != self.blob.digest {
                return Err(corrupt(&self.blob));
            }
        }
        Ok(chunk.into())
    }
}

impl Body for BlobReader {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        self.get_mut().poll_chunk(context).map_ok(Frame::data)
    }

    fn is_end_stream(&self) -> bool {
        self.remaining == 0
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.remaining)
    }
}
