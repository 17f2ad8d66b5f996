//! A connection to the app on which the executor writes and reads ordinary calls itself.
//!
//! That spares each call the HTTP library's task, channels and buffers. At the first thing that is
//! unusual, the library takes over the connection, as if it had done everything so far.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::{Buf as _, Bytes};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, ReadBuf};

use super::plain::{self, NotPlain, Plain, RESPONSE_BYTES};
use super::stream::AppStream;

/// The stream, with what was done on it for the current call.
pub(crate) struct PlainConnection<S = AppStream> {
    stream: S,
    /// How many bytes of the request are written.
    written: usize,
    received: Vec<u8>,
}

impl<S: AsyncRead + AsyncWrite + Unpin> PlainConnection<S> {
    pub(crate) const fn new(stream: S) -> Self {
        Self {
            stream,
            written: 0,
            received: Vec::new(),
        }
    }

    pub(crate) const fn stream(&self) -> &S {
        &self.stream
    }

    pub(crate) const fn stream_mut(&mut self) -> &mut S {
        &mut self.stream
    }

    pub(crate) fn into_stream(self) -> S {
        self.stream
    }

    /// Sends a request and returns its response, if that is plain and its body has at most `limit`
    /// bytes. Otherwise the same request must be given to the HTTP library on [`Self::hand_over`].
    pub(crate) async fn exchange(
        &mut self,
        request: [&[u8]; 4],
        is_head: bool,
        limit: usize,
    ) -> Option<Plain> {
        let parts = request.map(IoSlice::new);
        // After an error the library finds the connection broken, too.
        self.written = self.stream.write_vectored(&parts).await.ok()?;
        // An app may respond before it reads the rest, which takes reading and writing at once.
        if self.written < request.iter().map(|part| part.len()).sum() {
            return None;
        }
        self.received.reserve_exact(RESPONSE_BYTES);
        while self.received.len() < RESPONSE_BYTES {
            let read = self.stream.read_buf(&mut self.received).await;
            read.ok().filter(|read| *read > 0)?;
            match plain::response(&self.received, is_head) {
                Ok(plain) if plain.body_bytes() <= limit => {
                    self.received.clear();
                    self.written = 0;
                    return Some(plain);
                }
                Err(NotPlain::Incomplete) => {}
                Ok(_) | Err(NotPlain::Surplus | NotPlain::Unusual) => break,
            }
        }
        None
    }

    /// Whether the last exchange has read bytes behind the end of its response.
    pub(crate) fn has_surplus(&self, is_head: bool) -> bool {
        plain::response(&self.received, is_head).err() == Some(NotPlain::Surplus)
    }

    /// Whether the app may have got a part of the current request.
    pub(crate) const fn has_written(&self) -> bool {
        self.written > 0
    }

    /// Whether the current request has got no byte of a response.
    pub(crate) fn is_unanswered(&self) -> bool {
        self.received.is_empty()
    }

    pub(crate) fn hand_over(self) -> HandedOver<S> {
        HandedOver {
            stream: self.stream,
            written: self.written,
            awaits_request: self.written > 0,
            received: self.received.into(),
        }
    }
}

/// A stream that drops what was written before, and repeats what was read before.
pub(crate) struct HandedOver<S> {
    stream: S,
    written: usize,
    /// The library would take a response before its request for an error of the connection.
    awaits_request: bool,
    received: Bytes,
}

impl<S: AsyncRead + Unpin> AsyncRead for HandedOver<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.awaits_request {
            // The library reads and writes in one task, which the first write wakes.
            return Poll::Pending;
        }
        if self.received.is_empty() {
            return Pin::new(&mut self.stream).poll_read(context, buffer);
        }
        let length = self.received.len().min(buffer.remaining());
        buffer.put_slice(&self.received[..length]);
        self.received.advance(length);
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for HandedOver<S> {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(context, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        if self.written == 0 {
            return Pin::new(&mut self.stream).poll_write_vectored(context, parts);
        }
        if std::mem::take(&mut self.awaits_request) {
            context.waker().wake_by_ref();
        }
        let dropped = self.written.min(parts.iter().map(|part| part.len()).sum());
        self.written -= dropped;
        Poll::Ready(Ok(dropped))
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests;
