//! Limits what the HTTP/2 library holds of a client's frames.
//!
//! The library decodes whatever it can read, and its tables never shrink. So it gets only so many
//! frames until the gateway has taken them, and the client has read some of the replies. It shows the
//! gateway nothing of a head before the last frame, so the first of several waits for a charge.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use byzantine_base::config::limits::{FRAMES_PER_TURN, SPLIT_HEAD_BYTES};
use byzantine_base::runtime::connection_limit::Visitor;
use futures_util::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::budget::{Budget, Charge, Exhausted};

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
    /// How many of those bytes are counted in `frames`.
    counted: usize,
    turns: Turns,
    /// Whether the last write had to wait, and whether one has succeeded in this turn.
    is_blocked: bool,
    has_written: bool,
    waiting: Option<BoxFuture<'static, Result<Charge, Exhausted>>>,
    charge: Option<Charge>,
}

/// Tells an [`Input`] when the gateway has taken all frames from the library.
#[derive(Clone, Default)]
pub(super) struct Turns(Arc<AtomicBool>);

/// Follows the boundaries of frames.
struct Frames {
    /// How many more may begin in this turn.
    allowed: usize,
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
            counted: 0,
            turns: Turns::default(),
            is_blocked: false,
            has_written: false,
            waiting: None,
            charge: None,
        }
    }

    pub(super) fn turns(&self) -> Turns {
        self.turns.clone()
    }

    fn poll_turn(&mut self, context: &Context<'_>) -> Poll<()> {
        if self.is_blocked && !self.has_written {
            // The next write that succeeds wakes the task.
            return Poll::Pending;
        }
        if !self.turns.0.swap(false, Ordering::Relaxed) {
            context.waker().wake_by_ref();
            return Poll::Pending;
        }
        (self.frames.allowed, self.has_written) = (FRAMES_PER_TURN, false);
        Poll::Ready(())
    }

    fn note_write<T>(&mut self, context: &Context<'_>, write: Poll<T>) -> Poll<T> {
        if write.is_ready() && self.frames.must_wait() {
            context.waker().wake_by_ref();
        }
        self.is_blocked = write.is_pending();
        self.has_written |= write.is_ready();
        write
    }
}

impl Turns {
    pub(super) fn end(&self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

impl Frames {
    const fn new() -> Self {
        Self {
            allowed: FRAMES_PER_TURN,
            header: Vec::new(),
            remaining: PREFACE_BYTES,
            continues: false,
            is_continued: false,
        }
    }

    const fn must_wait(&self) -> bool {
        self.allowed == 0 && self.remaining == 0
    }

    const fn is_in_head(&self) -> bool {
        self.continues || (self.is_continued && self.remaining > 0)
    }

    /// Takes as many of the next bytes as this turn allows, and returns their number.
    fn count(&mut self, all: &[u8]) -> usize {
        let mut bytes = all;
        while let Some((&byte, rest)) = bytes.split_first().filter(|_| !self.must_wait()) {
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
                self.allowed -= 1;
            }
        }
        all.len() - bytes.len()
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Input<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let (this, start) = (&mut *self, buffer.filled().len());
        if this.counted == 0 {
            if this.frames.must_wait() {
                ready!(this.poll_turn(context));
            }
            if this.held.is_empty() {
                ready!(Pin::new(&mut this.stream).poll_read(context, buffer))?;
                this.held = Bytes::copy_from_slice(&buffer.filled()[start..]);
                buffer.set_filled(start);
            }
            this.counted = this.frames.count(&this.held);
            if !this.frames.is_in_head() {
                this.charge = None;
            } else if this.charge.is_none() {
                let (budget, visitor) = (Arc::clone(&this.budget), this.visitor.clone());
                let charged = async move { budget.charge(&visitor, SPLIT_HEAD_BYTES).await };
                this.waiting = Some(Box::pin(charged));
            }
        }
        if let Some(waiting) = &mut this.waiting {
            let charge = ready!(waiting.as_mut().poll(context));
            this.waiting = None;
            this.charge = Some(charge.map_err(|_| io::ErrorKind::OutOfMemory)?);
        }
        let length = this.counted.min(buffer.remaining());
        this.counted -= length;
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
        let write = Pin::new(&mut self.stream).poll_write(context, bytes);
        self.note_write(context, write)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let write = Pin::new(&mut self.stream).poll_write_vectored(context, slices);
        self.note_write(context, write)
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

    use byzantine_base::runtime::connection_limit::ConnectionSlots;
    use byzantine_test_support::PATIENCE;
    use futures_util::FutureExt as _;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    use super::*;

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
                end += frames.count(piece);
                assert_eq!(frames.is_in_head(), head.contains(&end), "{end}");
            }
        }
    }

    fn parts() -> (Arc<Budget>, Visitor) {
        let slot = ConnectionSlots::new(1, PATIENCE).take(Ipv4Addr::LOCALHOST.into());
        let budget = Budget::new(4 * SPLIT_HEAD_BYTES, PATIENCE);
        (budget, slot.unwrap().visitor().clone())
    }

    #[tokio::test]
    async fn further_frames_wait_until_the_gateway_has_taken_some_and_the_client_reads() {
        let ((budget, visitor), (mut client, replies)) = (parts(), tokio::io::duplex(1));
        let frames = connection(&[(DATA, 0); 3 * FRAMES_PER_TURN]);
        let mut input = Input::new(tokio::io::join(&frames[..], replies), &budget, &visitor);
        let turn = |input: &mut Input<_>| {
            input.turns().end();
            let read = input
                .read(&mut [0; 8192])
                .now_or_never()
                .map(Result::unwrap);
            read.map(|bytes| bytes / 11)
        };
        let mut read = [0; 8192];
        let first = input.read(&mut read).await.unwrap();
        assert_eq!(first, PREFACE_BYTES + 11 * FRAMES_PER_TURN);
        assert!(input.read(&mut read).now_or_never().is_none());
        assert!(input.write_all(b"ab").now_or_never().is_none());
        assert_eq!(
            [turn(&mut input), turn(&mut input)],
            [Some(FRAMES_PER_TURN), None]
        );
        client.read_u8().await.unwrap();
        input.write_all(b"b").await.unwrap();
        assert_eq!(turn(&mut input), Some(FRAMES_PER_TURN));
    }

    #[tokio::test]
    async fn a_head_of_several_frames_waits_until_another_has_ended() {
        let (budget, visitor) = parts();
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
