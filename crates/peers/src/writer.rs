//! Writes a lane's frames to its link, without ever blocking.
//!
//! Whoever flushes a lane writes short frames itself, which saves waking another thread in each round
//! of the protocol. The link's task writes the rest.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};
use tokio::io::AsyncWrite;

/// Frames up to this length are joined, until they have it together.
pub(super) const JOINED_BYTES: usize = 64 * 1024;

/// The sending half of a link, with what it has not taken yet.
pub(super) struct Writer {
    stream: Pin<Box<dyn AsyncWrite + Send>>,
    /// Short frames, and the length of `long`.
    joined: BytesMut,
    long: Bytes,
}

impl Writer {
    pub(super) fn new(stream: impl AsyncWrite + Send + 'static) -> Self {
        Self {
            stream: Box::pin(stream),
            joined: BytesMut::new(),
            long: Bytes::new(),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.joined.is_empty() && self.long.is_empty()
    }

    /// Writes and flushes the frames that `next` gives, each after its length as a big-endian `u32`.
    pub(super) fn poll_write(
        &mut self,
        context: &mut Context<'_>,
        mut next: impl FnMut() -> Option<Bytes>,
    ) -> Poll<io::Result<()>> {
        loop {
            while self.long.is_empty()
                && self.joined.len() < JOINED_BYTES
                && let Some(frame) = next()
            {
                let length = u32::try_from(frame.len()).map_err(io::Error::other)?;
                self.joined.put_u32(length);
                if frame.len() > JOINED_BYTES {
                    self.long = frame;
                } else {
                    self.joined.put_slice(&frame);
                }
            }
            if self.is_empty() {
                return self.stream.as_mut().poll_flush(context);
            }
            let mut rest = (&mut self.joined).chain(&mut self.long);
            match ready!(self.stream.as_mut().poll_write(context, rest.chunk()))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                written => rest.advance(written),
            }
        }
    }
}
