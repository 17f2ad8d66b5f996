//! Charges an HTTP/2 connection for a head that spans several frames.
//!
//! The library decodes each frame at once, and shows the gateway nothing before the last one. So the
//! bytes that begin such a head are held back until there is memory for all of it.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::budget::{Budget, Charge, Exhausted};
use crate::config::limits::SPLIT_HEAD_BYTES;
use crate::runtime::connection_limit::Visitor;

/// The lengths of the connection's preface and of a frame's header (RFC 9113 §3.4 and §4.1).
const PREFACE_BYTES: usize = 24;
const HEADER_BYTES: usize = 9;

const HEADERS: u8 = 1;
const PUSH_PROMISE: u8 = 5;
const CONTINUATION: u8 = 9;
const END_HEADERS: u8 = 4;

/// A client's connection, from its preface on.
pub(super) struct Input<S> {
    stream: S,
    frames: Frames,
    budget: Arc<Budget>,
    visitor: Visitor,
    /// What was read, and not passed on yet.
    held: Bytes,
    waiting: Option<BoxFuture<'static, Result<Charge, Exhausted>>>,
    charge: Option<Charge>,
}

/// Follows the boundaries of frames.
struct Frames {
    header: Vec<u8>,
    /// The bytes before the next header.
    remaining: usize,
    /// Whether the last frame says that its head continues, and whether the one before said so.
    continues: bool,
    is_continued: bool,
}

impl<S> Input<S> {
    pub(super) fn new(stream: S, budget: &Arc<Budget>, visitor: &Visitor) -> Self {
        Self {
            stream,
            frames: Frames::new(),
            budget: Arc::clone(budget),
            visitor: visitor.clone(),
            held: Bytes::new(),
            waiting: None,
            charge: None,
        }
    }
}

impl Frames {
    const fn new() -> Self {
        Self {
            header: Vec::new(),
            remaining: PREFACE_BYTES,
            continues: false,
            is_continued: false,
        }
    }

    /// Takes the next bytes, and returns whether they end within a head of several frames.
    fn end_in_head(&mut self, mut bytes: &[u8]) -> bool {
        while let Some((&byte, rest)) = bytes.split_first() {
            let skipped = self.remaining.min(bytes.len());
            if skipped > 0 {
                (self.remaining, bytes) = (self.remaining - skipped, &bytes[skipped..]);
                continue;
            }
            self.header.push(byte);
            bytes = rest;
            if let Ok([high, middle, low, kind, flags, ..]) =
                <[u8; HEADER_BYTES]>::try_from(&self.header[..])
            {
                self.remaining = u32::from_be_bytes([0, high, middle, low]) as usize;
                self.is_continued = self.continues;
                self.continues = matches!(kind, HEADERS | PUSH_PROMISE | CONTINUATION)
                    && flags & END_HEADERS == 0;
                self.header.clear();
            }
        }
        self.continues || (self.is_continued && self.remaining > 0)
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Input<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let (this, start) = (&mut *self, buffer.filled().len());
        if this.held.is_empty() {
            ready!(Pin::new(&mut this.stream).poll_read(context, buffer))?;
            let read = &buffer.filled()[start..];
            if !this.frames.end_in_head(read) {
                this.charge = None;
                return Poll::Ready(Ok(()));
            }
            if this.charge.is_some() {
                return Poll::Ready(Ok(()));
            }
            this.held = Bytes::copy_from_slice(read);
            buffer.set_filled(start);
            let (budget, visitor) = (Arc::clone(&this.budget), this.visitor.clone());
            let charged = async move { budget.charge(&visitor, SPLIT_HEAD_BYTES).await };
            this.waiting = Some(Box::pin(charged));
        }
        if let Some(waiting) = &mut this.waiting {
            let charge = ready!(waiting.as_mut().poll(context));
            this.waiting = None;
            this.charge = Some(charge.map_err(|_| io::ErrorKind::OutOfMemory)?);
        }
        let length = this.held.len().min(buffer.remaining());
        buffer.put_slice(&this.held.split_to(length));
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Input<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(context, slices)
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
mod tests {
    use std::net::Ipv4Addr;

    use byzantine_test_support::PATIENCE;
    use futures_util::FutureExt as _;
    use tokio::io::AsyncReadExt as _;

    use super::*;
    use crate::runtime::connection_limit::ConnectionSlots;

    const DATA: u8 = 0;

    fn frame(kind: u8, flags: u8) -> [u8; 11] {
        [0, 0, 2, kind, flags, 0, 0, 0, 1, HEADERS, 0]
    }

    fn connection(frames: &[(u8, u8)]) -> Vec<u8> {
        let frames = frames.iter().flat_map(|(kind, flags)| frame(*kind, *flags));
        [0; PREFACE_BYTES].into_iter().chain(frames).collect()
    }

    #[test]
    fn a_head_lasts_from_its_first_header_to_its_last_byte_however_it_is_read() {
        let bytes = connection(&[
            (HEADERS, END_HEADERS),
            (DATA, 0),
            (HEADERS, 0),
            (CONTINUATION, 0),
            (CONTINUATION, END_HEADERS),
            (DATA, 0),
        ]);
        let head = PREFACE_BYTES + 2 * 11 + HEADER_BYTES..PREFACE_BYTES + 5 * 11;
        for size in 1..bytes.len() {
            let (mut frames, mut end) = (Frames::new(), 0);
            for piece in bytes.chunks(size) {
                end += piece.len();
                assert_eq!(frames.end_in_head(piece), head.contains(&end), "{end}");
            }
        }
    }

    #[tokio::test]
    async fn a_head_of_several_frames_waits_until_another_has_ended() {
        let slot = ConnectionSlots::new(1, PATIENCE).take(Ipv4Addr::LOCALHOST.into());
        let visitor = slot.unwrap().visitor().clone();
        let budget = Budget::new(4 * SPLIT_HEAD_BYTES, PATIENCE);
        let (begun, end) = (
            connection(&[(HEADERS, 0)]),
            frame(CONTINUATION, END_HEADERS),
        );
        let open = |()| Input::new(begun.chain(&end[..]), &budget, &visitor);
        let ([mut first, mut second, mut third], mut read) = ([(); 3].map(open), [0; 100]);
        assert_eq!(first.read(&mut read).await.unwrap(), begun.len());
        assert_eq!(second.read(&mut read).await.unwrap(), begun.len());
        assert!(third.read(&mut read).now_or_never().is_none());
        assert_eq!(first.read(&mut read).await.unwrap(), end.len());
        let mut all = Vec::new();
        third.read_to_end(&mut all).await.unwrap();
        assert_eq!(all, [&begun[..], &end].concat());
    }
}
