//! A connection to the app, which may answer and hang up before it has taken the whole request.
//!
//! The answer is there then, but a writer that goes on is told that the connection is broken, and
//! would not read it. So what the app does not take any more counts as written.
//!
//! If it hangs up with bytes unread, its system resets the connection and discards what it has not
//! sent yet. Ours reports that only once, to a read or a write, and then looks as if the answer had ended.
//!
//! An app may also write its answer in pieces, each of which its system holds back until the one
//! before is acknowledged (RFC 896). Ours waits 40 ms with that, unless it is told not to.

use std::error::Error;
use std::io::{self, ErrorKind, IoSlice};
use std::mem::MaybeUninit;
use std::net::Shutdown;
use std::pin::Pin;
use std::task::{Context, Poll, Waker};

use socket2::SockRef;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;

use super::protocol::Protocol;

/// The error of reading an answer that a reset has ended.
#[derive(Debug, thiserror::Error)]
#[error(
    "the app reset the connection during its response; make it read a request's body before it responds"
)]
pub(crate) struct CutOff;

impl CutOff {
    pub(crate) fn has_caused(error: &(dyn Error + 'static)) -> bool {
        std::iter::successors(Some(error), |&it| it.source())
            .filter_map(|it| it.downcast_ref::<io::Error>()?.get_ref())
            .any(<dyn Error + Send + Sync>::is::<Self>)
    }
}

/// Whether the app has reset the connection before the orderly end of its answer.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reset {
    /// As before behavior version 8.
    Ignored,
    Unseen,
    Seen,
}

/// What the app has sent that is not read yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Unread {
    Nothing,
    Bytes,
    /// It has closed or reset the connection.
    End,
}

/// The stream. That it is broken is told by reading.
pub(crate) struct AppStream {
    stream: TcpStream,
    /// Whether bytes were read that nothing has acknowledged since.
    owes_acknowledgement: bool,
    /// Whether nothing was written yet, so that Tokio may not know that a write would succeed.
    is_new: bool,
    /// Gets the first bytes that are read.
    protocol: Option<Protocol>,
    /// Whether another handle keeps the connection open after this one.
    is_shared: bool,
    reset: Reset,
}

impl AppStream {
    pub(crate) const fn new(stream: TcpStream, protocol: Protocol) -> Self {
        Self {
            stream,
            owes_acknowledgement: false,
            is_new: true,
            protocol: Some(protocol),
            is_shared: false,
            reset: Reset::Ignored,
        }
    }

    /// Ends an answer with [`CutOff`] if a reset has ended it. On a reused connection, that includes
    /// a reset before the answer.
    pub(crate) const fn reporting_cuts(mut self) -> Self {
        self.reset = Reset::Unseen;
        self
    }

    /// Tells the app that no further request follows.
    pub(crate) fn end_requests(&mut self) {
        self.owes_acknowledgement = false;
        // After an error the app has closed the connection already.
        let _ = SockRef::from(&self.stream).shutdown(Shutdown::Write);
    }

    /// A second handle, on which the app's end can be read after the HTTP library is done.
    pub(crate) fn share(&mut self) -> io::Result<TcpStream> {
        let shared = TcpStream::from_std(SockRef::from(&self.stream).try_clone()?.into())?;
        self.is_shared = true;
        Ok(shared)
    }

    /// Whether the app has neither closed the connection nor sent anything, as far as is known.
    pub(crate) fn is_quiet(&self) -> bool {
        let mut context = Context::from_waker(Waker::noop());
        let peeked = self
            .stream
            .poll_peek(&mut context, &mut ReadBuf::new(&mut [0]));
        peeked.is_pending()
    }

    /// Unlike [`Self::is_quiet`], this asks the kernel, and so misses nothing that has arrived.
    pub(crate) fn unread(&self) -> Unread {
        match SockRef::from(&self.stream).peek(&mut [MaybeUninit::uninit()]) {
            Err(error) if error.kind() == ErrorKind::WouldBlock => Unread::Nothing,
            Ok(1..) => Unread::Bytes,
            Ok(0) | Err(_) => Unread::End,
        }
    }

    /// Whether the app has closed the connection after reading all that was written. An earlier close has
    /// reset it already, and one that only ends the app's writing takes further bytes without a reset.
    pub(crate) fn has_ended_in_order(&self) -> bool {
        let is_connected = || self.stream.peer_addr().is_ok();
        self.unread() == Unread::End
            && is_connected()
            && SockRef::from(&self.stream).send(b"\r\n").is_ok()
            && !is_connected()
    }

    /// Acknowledges a piece while the next is waited for. That costs a packet, which a whole answer saves.
    fn acknowledge(&mut self) {
        if std::mem::take(&mut self.owes_acknowledgement) {
            // Without it the answer comes all the same.
            let _ = SockRef::from(&self.stream).set_tcp_quickack(true);
        }
    }

    /// A reset that follows the orderly end is a broken pipe instead.
    fn note(&mut self, error: &io::Error) {
        if self.reset == Reset::Unseen && error.kind() == ErrorKind::ConnectionReset {
            self.reset = Reset::Seen;
        }
    }

    /// The first bytes of an answer are sent at once. So without any, the app has written none.
    fn is_cut_off(&self) -> bool {
        self.reset == Reset::Seen && self.protocol.is_none()
    }

    fn or_hung_up(&mut self, written: io::Result<usize>, length: usize) -> io::Result<usize> {
        written.or_else(|error| {
            self.note(&error);
            match error.kind() {
                ErrorKind::BrokenPipe | ErrorKind::ConnectionReset => Ok(length),
                _ => Err(error),
            }
        })
    }

    fn inner(self: Pin<&mut Self>) -> Pin<&mut TcpStream> {
        Pin::new(&mut self.get_mut().stream)
    }
}

impl Drop for AppStream {
    fn drop(&mut self) {
        if self.is_shared {
            self.end_requests();
        }
    }
}

impl AsyncRead for AppStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let room = buffer.remaining();
        let Poll::Ready(read) = self.as_mut().inner().poll_read(context, buffer) else {
            self.acknowledge();
            return Poll::Pending;
        };
        self.owes_acknowledgement = true;
        if let Some(protocol) = self.protocol.take_if(|_| !buffer.filled().is_empty()) {
            protocol.observe(buffer.filled());
        }
        if let Err(error) = &read {
            self.note(error);
        }
        if self.is_cut_off() && room > 0 && buffer.remaining() == room {
            return Poll::Ready(Err(io::Error::new(ErrorKind::ConnectionReset, CutOff)));
        }
        Poll::Ready(read)
    }
}

impl AsyncWrite for AppStream {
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
        let length = parts.iter().map(|part| part.len()).sum();
        let is_new = std::mem::take(&mut self.is_new);
        let at_once = is_new.then(|| SockRef::from(&self.stream).send_vectored(parts));
        let is_done =
            |it: &io::Result<_>| !matches!(it, Err(it) if it.kind() == ErrorKind::WouldBlock);
        let written = match at_once.filter(is_done) {
            Some(written) => Poll::Ready(written),
            None => self.as_mut().inner().poll_write_vectored(context, parts),
        };
        self.owes_acknowledgement &= written.is_pending();
        written.map(|written| self.or_hung_up(written, length))
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.inner().poll_flush(context)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.inner().poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, Interest};
    use tokio::net::TcpListener;

    use super::*;

    /// Whether reading fails with [`CutOff`], after the app has sent `answer` and closed with a byte unread.
    async fn is_cut(answer: &[u8], ends_in_order: bool, writes_first: bool) -> bool {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let stream = TcpStream::connect(listener.local_addr().unwrap()).await;
        let mut stream = AppStream::new(stream.unwrap(), Protocol::default()).reporting_cuts();
        let (mut app, _) = listener.accept().await.unwrap();
        stream.write_u8(0).await.unwrap();
        app.peek(&mut [0]).await.unwrap();
        app.write_all(answer).await.unwrap();
        if ends_in_order {
            app.shutdown().await.unwrap();
        }
        drop(app);
        stream.stream.ready(Interest::ERROR).await.unwrap();
        if writes_first {
            stream.write_u8(0).await.unwrap();
        }
        let mut got = Vec::new();
        let first = stream.read_to_end(&mut got).await;
        assert_eq!(got, answer);
        let again = stream.read(&mut [0]).await;
        let [first, again] = [first, again].map(|it| it.is_err_and(|it| CutOff::has_caused(&it)));
        assert_eq!(first, again);
        first
    }

    #[tokio::test]
    async fn a_reset_cuts_off_only_an_answer_that_has_begun_and_not_ended() {
        for writes_first in [false, true] {
            assert!(is_cut(b"part", false, writes_first).await);
            assert!(!is_cut(b"part", true, writes_first).await);
            assert!(!is_cut(b"", false, writes_first).await);
        }
    }

    #[tokio::test]
    async fn only_a_whole_close_after_the_request_was_read_is_in_order() {
        for end in ["read", "unread", "early", "half"] {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let stream = TcpStream::connect(listener.local_addr().unwrap()).await;
            let mut stream = AppStream::new(stream.unwrap(), Protocol::default());
            let app = (end != "early").then_some(listener.accept().await.unwrap().0);
            stream.write_u8(0).await.unwrap();
            let mut open = None;
            if let Some(mut app) = app {
                app.peek(&mut [0]).await.unwrap();
                if end == "read" {
                    app.read_u8().await.unwrap();
                } else if end == "half" {
                    app.shutdown().await.unwrap();
                    open = Some(app);
                }
            }
            if end != "read" && open.is_none() {
                stream.stream.ready(Interest::ERROR).await.unwrap();
            }
            stream.read_u8().await.unwrap_err();
            assert_eq!(stream.has_ended_in_order(), end == "read", "{end}");
        }
    }

    #[tokio::test]
    async fn an_answer_in_pieces_does_not_wait_for_a_delayed_acknowledgement() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let stream = TcpStream::connect(listener.local_addr().unwrap()).await;
        let mut stream = AppStream::new(stream.unwrap(), Protocol::default());
        let (mut app, _) = listener.accept().await.unwrap();
        let mut waits = 0;
        for round in 0..10 {
            stream.write_u8(0).await.unwrap();
            app.read_u8().await.unwrap();
            app.write_u8(1).await.unwrap();
            app.write_u8(2).await.unwrap();
            stream.read_u8().await.unwrap();
            // The app's second piece waits for the acknowledgement of its first.
            let mut context = Context::from_waker(Waker::noop());
            let second = Pin::new(&mut stream).poll_read(&mut context, &mut ReadBuf::new(&mut [0]));
            if second.is_pending() {
                let is_prompt = SockRef::from(&stream.stream).tcp_quickack().unwrap();
                assert!(is_prompt, "round {round}");
                stream.read_u8().await.unwrap();
                waits += 1;
            }
        }
        assert!(waits > 0);
    }
}
