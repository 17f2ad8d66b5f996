//! A connection whose bytes are screened before the HTTP parser sees them.
//!
//! For HTTP/1.1 the parser reads one request and then the end of the stream. Heads are read with
//! [`Screened::fill`] and [`Screened::next`], before there is a parser.

use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Waker, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::framing::Framing;
use super::violation::Violation;
use crate::admission::RequestSize;

/// Bytes read from the socket at a time.
pub(crate) const READ_BYTES: usize = 8 * 1024;

/// What is read and thrown away behind a refused request, lest closing resets the connection
/// before the client has read why.
const MAX_DISCARDED: usize = 256 * 1024;

/// The screen in front of a stream.
pub(crate) struct Screened<S> {
    stream: S,
    framing: Framing,
    held: Vec<u8>,
    cleared: usize,
    refused: bool,
    discarded: usize,
    /// The parser was told that the stream has ended, but only its request has.
    paused: bool,
    /// The client does not read what it asked for, so no more of what it asks is read either.
    unread: bool,
    /// Who wants to read meanwhile.
    reader: Option<Waker>,
    /// Whether the current response ends only with the connection.
    is_endless: Option<Arc<AtomicBool>>,
}

/// What a connection continues with.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Next {
    /// An HTTP/1.1 request, or the stand-in for a refused one.
    Request(RequestSize),
    Http2,
}

impl<S: AsyncRead + AsyncWrite + Unpin> Screened<S> {
    /// Screens a fresh connection.
    pub(crate) fn new(stream: S) -> Self {
        Self {
            stream,
            framing: Framing::new(),
            held: Vec::new(),
            cleared: 0,
            refused: false,
            discarded: 0,
            paused: false,
            unread: false,
            reader: None,
            is_endless: None,
        }
    }

    /// The stream behind the screen.
    pub(crate) const fn inner(&self) -> &S {
        &self.stream
    }

    /// The memory of what was read and has not reached the parser.
    pub(crate) const fn held_bytes(&self) -> usize {
        self.held.capacity()
    }

    /// Reads up to [`READ_BYTES`] more; false at the end of the stream.
    pub(crate) async fn fill(&mut self) -> io::Result<bool> {
        poll_fn(|context| self.poll_fill(context)).await
    }

    /// Between requests: what the held bytes begin with; `None` while the head is incomplete.
    pub(crate) fn next(&mut self) -> Option<Next> {
        match self.framing.step(&self.held) {
            Ok(0) => return None,
            Ok(count) => self.cleared = count,
            Err(violation) => return Some(self.refuse(violation)),
        }
        if self.framing.is_opaque() {
            return Some(Next::Http2);
        }
        Some(self.request(self.framing.body_bytes()))
    }

    /// Puts the refusal in the place of what is held.
    pub(crate) fn refuse(&mut self, violation: Violation) -> Next {
        self.held = violation.request();
        self.cleared = self.held.len();
        self.refused = true;
        self.request(Some(0))
    }

    /// Once the returned flag is set, a client that closes its side has gone, and the next flush fails.
    /// Until then it may be waiting for its response.
    pub(crate) fn watch_for_end(&mut self) -> Arc<AtomicBool> {
        Arc::clone(self.is_endless.insert(Arc::default()))
    }

    /// After the parser has ended: whether the connection can carry another request.
    pub(crate) fn resume(&mut self) -> bool {
        self.is_endless = None;
        std::mem::take(&mut self.paused)
    }

    /// Whether the client may still be sending a well-formed body.
    pub(crate) fn is_within_body(&self) -> bool {
        !self.refused && !self.framing.expects_head()
    }

    /// Throws away input until the client closes the connection.
    pub(crate) async fn discard_all(&mut self) -> io::Result<()> {
        loop {
            self.held = Vec::new();
            if !self.fill().await? {
                return Ok(());
            }
        }
    }

    fn request(&self, body_bytes: Option<u64>) -> Next {
        let lines = self.held[..self.cleared].split(|byte| *byte == b'\n');
        Next::Request(RequestSize {
            head_bytes: self.cleared,
            fields: lines.count(),
            body_bytes,
        })
    }

    /// Hands out cleared bytes.
    fn hand_out(&mut self, buffer: &mut ReadBuf<'_>) {
        let count = self.cleared.min(buffer.remaining());
        buffer.put_slice(&self.held[..count]);
        self.held.drain(..count);
        self.cleared -= count;
        if self.held.is_empty() {
            // An idle connection keeps no buffer here.
            self.held = Vec::new();
        }
    }

    /// Looks at what is held of a body; whether something may be handed out now.
    fn screen(&mut self) -> io::Result<bool> {
        if self.held.is_empty() {
            return Ok(false);
        }
        // The head has passed: its handler learns of a violation as a broken body.
        self.cleared = self.framing.step(&self.held).map_err(|violation| {
            self.refused = true;
            io::Error::new(io::ErrorKind::InvalidData, violation.detail())
        })?;
        Ok(self.cleared > 0)
    }

    /// Reads more; `Ready(false)` at the end of the stream.
    fn poll_fill(&mut self, context: &mut Context<'_>) -> Poll<io::Result<bool>> {
        let mut space = [0; READ_BYTES];
        let mut buffer = ReadBuf::new(&mut space);
        ready!(Pin::new(&mut self.stream).poll_read(context, &mut buffer))?;
        let read = buffer.filled();
        if self.held.capacity() - self.held.len() < read.len() {
            // Grows geometrically, but never by more than was charged for one read.
            let step = self.held.len().min(READ_BYTES);
            self.held.reserve_exact(step.max(read.len()));
        }
        self.held.extend_from_slice(read);
        Poll::Ready(Ok(!read.is_empty()))
    }

    /// Notes whether the client reads.
    fn written(&mut self, written: Poll<io::Result<usize>>) -> Poll<io::Result<usize>> {
        self.unread = written.is_pending();
        if let Some(reader) = self.reader.take_if(|_| !written.is_pending()) {
            reader.wake();
        }
        written
    }

    /// Throws away what has arrived behind a refused request.
    fn discard(&mut self, context: &mut Context<'_>) {
        let mut space = [0; READ_BYTES];
        while self.discarded < MAX_DISCARDED {
            let mut buffer = ReadBuf::new(&mut space);
            let read = Pin::new(&mut self.stream).poll_read(context, &mut buffer);
            if !matches!(read, Poll::Ready(Ok(()))) || buffer.filled().is_empty() {
                return;
            }
            self.discarded += buffer.filled().len();
        }
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for Screened<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = &mut *self;
        if this.unread {
            this.reader = Some(context.waker().clone());
            return Poll::Pending;
        }
        loop {
            if this.cleared > 0 {
                this.hand_out(buffer);
                return Poll::Ready(Ok(()));
            }
            if this.refused {
                this.discard(context);
                return Poll::Ready(Ok(()));
            }
            if this.framing.expects_head() {
                this.paused = true;
                return Poll::Ready(Ok(()));
            }
            if this.screen()? {
                continue;
            }
            if !ready!(this.poll_fill(context))? {
                return Poll::Ready(Ok(()));
            }
        }
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for Screened<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write(context, bytes);
        self.written(written)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        // The HTTP library flushes whenever it is woken, but reads nothing during a response.
        if (self.is_endless.as_ref()).is_some_and(|it| it.load(Ordering::Relaxed))
            && self.held.is_empty()
            && self.poll_fill(context)? == Poll::Ready(false)
        {
            return Poll::Ready(Err(io::ErrorKind::ConnectionAborted.into()));
        }
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.paused {
            return Poll::Ready(Ok(()));
        }
        Pin::new(&mut self.stream).poll_shutdown(context)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write_vectored(context, slices);
        self.written(written)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream, duplex};

    use super::*;

    /// Reads the next head.
    async fn advance(server: &mut Screened<DuplexStream>) -> Next {
        loop {
            if let Some(next) = server.next() {
                return next;
            }
            assert!(server.fill().await.unwrap());
        }
    }

    /// What the parser sees of the next request.
    async fn seen(server: &mut Screened<DuplexStream>) -> Vec<u8> {
        advance(server).await;
        let mut seen = Vec::new();
        server.read_to_end(&mut seen).await.unwrap();
        seen
    }

    #[tokio::test]
    async fn good_requests_pass_one_by_one_and_bad_ones_become_a_refusal() {
        let (mut client, server) = duplex(1024);
        let good = b"POST / HTTP/1.1\r\nhost: a\r\ncontent-length: 2\r\n\r\nab";
        let bytes = [&good[..], good, b"GET / HTTP/1.1\nhost: a\n\n"].concat();
        client.write_all(&bytes).await.unwrap();
        let mut server = Screened::new(server);
        for _ in 0..2 {
            assert_eq!(seen(&mut server).await, good);
            server.shutdown().await.unwrap();
            assert!(server.resume());
            server.write_all(b"still open").await.unwrap();
        }
        assert_eq!(seen(&mut server).await, Violation::LineEnding.request());
        assert!(!server.resume());
    }

    #[tokio::test]
    async fn nothing_is_held_between_requests() {
        let (mut client, server) = duplex(1 << 17);
        let head = format!("GET / HTTP/1.0\r\nx: {}\r\n\r\n", "x".repeat(60_000));
        client.write_all(head.as_bytes()).await.unwrap();
        let mut server = Screened::new(server);
        assert_eq!(seen(&mut server).await, head.as_bytes());
        assert_eq!(server.held_bytes(), 0);
    }

    #[tokio::test]
    async fn who_does_not_read_is_not_read() {
        let (mut client, server) = duplex(64);
        let mut server = Screened::new(server);
        client
            .write_all(b"GET / HTTP/1.1\r\nhost: a\r\n\r\n")
            .await
            .unwrap();
        advance(&mut server).await;
        let full = poll_fn(|context| {
            while Pin::new(&mut server).poll_write(context, b"x").is_ready() {}
            Poll::Ready(Pin::new(&mut server).poll_read(context, &mut ReadBuf::new(&mut [0; 64])))
        });
        assert!(full.await.is_pending());
        client.read_exact(&mut [0; 64]).await.unwrap();
        server.write_all(b"x").await.unwrap();
        assert!(server.read(&mut [0; 64]).await.unwrap() > 0);
    }

    #[tokio::test]
    async fn broken_chunks_are_an_error_of_the_body() {
        let (mut client, server) = duplex(1024);
        let head = b"POST / HTTP/1.1\r\nhost: a\r\ntransfer-encoding: chunked\r\n\r\n";
        client.write_all(head).await.unwrap();
        client.write_all(b"+1\r\n").await.unwrap();
        let mut seen = Vec::new();
        let mut server = Screened::new(server);
        advance(&mut server).await;
        let error = server.read_to_end(&mut seen).await.unwrap_err();
        assert_eq!(
            (error.kind(), &seen[..]),
            (io::ErrorKind::InvalidData, &head[..])
        );
    }
}
