//! The body of an HTTP/2 request, with flow control that follows the handler.
//!
//! A received frame refers to the connection's read buffer, so a few waiting bytes could keep many
//! buffers alive. The connection therefore copies frames out at once, and the client's window reopens
//! only when the handler has taken the bytes. A waiting body holds one window at most.

use std::pin::Pin;
use std::sync::{Arc, Mutex, Weak};
use std::task::{Context, Poll, Waker};

use bytes::Bytes;
use byzantine_base::runtime::tasks::lock;
use h2::{FlowControl, RecvStream};
use hyper::body::{Body, Frame, SizeHint};

/// The handler's end.
pub(super) struct Http2Body {
    shared: Arc<Mutex<Shared>>,
    flow: FlowControl,
    length: Option<u64>,
}

/// The connection's end.
pub(super) struct Feeder(Weak<Mutex<Shared>>);

struct Shared {
    /// `None` after the end of the body.
    stream: Option<RecvStream>,
    received: Vec<u8>,
    error: Option<h2::Error>,
    reader: Option<Waker>,
}

impl Http2Body {
    /// `length` is the announced one, which the HTTP/2 library enforces.
    pub(super) fn new(mut stream: RecvStream, length: Option<u64>) -> (Self, Feeder) {
        let length = stream.is_end_stream().then_some(0).or(length);
        let flow = stream.flow_control().clone();
        let shared = Arc::new(Mutex::new(Shared {
            stream: Some(stream),
            received: Vec::new(),
            error: None,
            reader: None,
        }));
        let feeder = Feeder(Arc::downgrade(&shared));
        let body = Self {
            shared,
            flow,
            length,
        };
        (body, feeder)
    }
}

impl Feeder {
    /// Copies what the connection has just read; false if the body needs no more.
    pub(super) fn feed(&self) -> bool {
        let Some(shared) = self.0.upgrade() else {
            return false;
        };
        let shared = &mut *lock(&shared);
        // Frames arrive only while the connection is polled, and it calls this afterwards.
        let mut context = Context::from_waker(Waker::noop());
        while let Some(stream) = &mut shared.stream
            && let Poll::Ready(data) = stream.poll_data(&mut context)
        {
            match data {
                Some(Ok(data)) => shared.received.extend_from_slice(&data),
                Some(Err(error)) => (shared.stream, shared.error) = (None, Some(error)),
                None => shared.stream = None,
            }
            if let Some(reader) = shared.reader.take() {
                reader.wake();
            }
        }
        shared.stream.is_some()
    }
}

impl Body for Http2Body {
    type Data = Bytes;
    type Error = h2::Error;

    fn poll_frame(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, h2::Error>>> {
        let this = self.get_mut();
        let mut shared = lock(&this.shared);
        if !shared.received.is_empty() {
            let data = Bytes::from(std::mem::take(&mut shared.received));
            // It fails only after the stream has ended, when no more is expected.
            let _ = this.flow.release_capacity(data.len());
            this.length = this.length.map(|it| it.saturating_sub(data.len() as u64));
            return Poll::Ready(Some(Ok(Frame::data(data))));
        }
        if shared.stream.is_none() {
            return Poll::Ready(shared.error.take().map(Err));
        }
        shared.reader = Some(context.waker().clone());
        Poll::Pending
    }

    fn size_hint(&self) -> SizeHint {
        self.length.map_or_default(SizeHint::with_exact)
    }
}
