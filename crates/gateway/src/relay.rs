//! Passes a response from the app to its client in short pieces, one at a time.
//!
//! Such a response may last for ever, and its client may read nothing. The rest then stays in the
//! app's socket, where TCP slows the app down.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use hyper::body::{Body, Frame, Incoming, SizeHint};
use tokio::io::{AsyncRead, ReadBuf};
use tokio::sync::oneshot;

use super::admission::until_sent;

/// The HTTP library doubles its buffer of 8 KiB whenever a read fills it.
const READ_BYTES: usize = (8 << 10) - 1;

/// The reading half of a connection to the app.
pub(super) struct ShortReads<R>(pub(super) R);

/// The body of the app's response.
pub(super) struct Relayed {
    body: Incoming,
    /// Ends the body early.
    stopped: Pin<Box<dyn Future<Output = ()> + Send>>,
    /// Resolves when the previous piece has been sent.
    unsent: Option<oneshot::Receiver<()>>,
}

impl Relayed {
    pub(super) fn new(body: Incoming, stopped: impl Future<Output = ()> + Send + 'static) -> Self {
        Self {
            body,
            stopped: Box::pin(stopped),
            unsent: None,
        }
    }
}

impl Body for Relayed {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        if self.stopped.as_mut().poll(context).is_ready() {
            self.stopped = Box::pin(std::future::ready(()));
            return Poll::Ready(None);
        }
        if let Some(unsent) = &mut self.unsent {
            // Its sender is only ever dropped.
            let _ = ready!(Pin::new(unsent).poll(context));
            self.unsent = None;
        }
        let frame = Pin::new(&mut self.body).poll_frame(context);
        frame.map_err(io::Error::other).map_ok(|frame| {
            frame.map_data(|piece| {
                let (sent, unsent) = oneshot::channel();
                self.unsent = Some(unsent);
                until_sent(piece, sent)
            })
        })
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

impl<R: AsyncRead + Unpin> AsyncRead for ShortReads<R> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let room = buffer.remaining().min(READ_BYTES);
        let mut short = ReadBuf::new(buffer.initialize_unfilled_to(room));
        ready!(Pin::new(&mut self.0).poll_read(context, &mut short))?;
        let length = short.filled().len();
        buffer.advance(length);
        Poll::Ready(Ok(()))
    }
}
