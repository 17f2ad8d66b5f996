//! Streams a large certified response from the store to its client.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::Bytes;
use byzantine_base::runtime::connection_limit::Visitor;
use byzantine_store::blobs::BlobReader;
use hyper::body::{Body, Frame, SizeHint};

use super::admission::until_sent;

/// What a client may have to read from its socket before the gateway sees progress.
const SOCKET_BYTES: usize = 2 << 20;

/// A body whose first chunk was read before the head was sent.
pub(super) struct Download {
    first: Option<Bytes>,
    rest: BlobReader,
    /// Released when the last byte has been sent.
    kept: Option<Box<dyn Send>>,
}

impl Download {
    /// The connection stays open for as long as the client keeps reading.
    pub(super) fn new(
        first: Bytes,
        rest: BlobReader,
        visitor: &Visitor,
        kept: impl Send + 'static,
    ) -> Self {
        let visitor = visitor.clone();
        visitor.expect_silence(SOCKET_BYTES);
        Self {
            first: Some(first),
            rest: rest.observed(move |_| visitor.expect_silence(SOCKET_BYTES)),
            kept: Some(Box::new(kept)),
        }
    }
}

impl Body for Download {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        let this = self.get_mut();
        if let Some(first) = this.first.take() {
            return Poll::Ready(Some(Ok(Frame::data(first))));
        }
        let frame = Pin::new(&mut this.rest).poll_frame(context);
        frame.map_ok(
            |frame| match this.kept.take_if(|_| this.rest.is_end_stream()) {
                Some(kept) => frame.map_data(|last| until_sent(last, kept)),
                None => frame,
            },
        )
    }

    fn is_end_stream(&self) -> bool {
        self.first.is_none() && self.rest.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        let first = self.first.as_ref().map_or(0, Bytes::len);
        SizeHint::with_exact(first as u64 + self.rest.size_hint().lower())
    }
}
