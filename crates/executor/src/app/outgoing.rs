//! A call's request in the forms in which it can be sent.

use bytes::Bytes;
use byzantine_store::blobs::BlobReader;
use http::Method;
use http_body_util::{Either, Full};

use super::outcalls::Attempt;
use super::plain::Head;
use super::reuse::Turn;

/// The body of a call: in memory, or streamed from the store.
pub(crate) type CallBody = Either<Full<Bytes>, BlobReader>;

/// The longest body that is written without the HTTP library. A socket seldom takes more at once.
const PLAIN_BODY_BYTES: usize = 128 << 10;

/// The request of a call, ready to be sent.
pub(crate) struct Outgoing {
    pub(crate) request: http::Request<CallBody>,
    /// Its bytes, unless the body is long.
    pub(crate) plain: Option<(Head, Bytes)>,
    /// Present if it may share a connection with the calls beside it.
    pub(crate) turn: Option<Turn>,
    /// Present if the app has upstreams.
    pub(crate) attempt: Option<Box<Attempt>>,
}

impl Outgoing {
    pub(crate) fn in_memory(request: http::Request<Bytes>) -> Self {
        let body = request.body();
        let is_short = body.len() <= PLAIN_BODY_BYTES;
        Self {
            plain: is_short.then(|| (Head::of(&request, body.len()), body.clone())),
            request: request.map(|body| Either::Left(Full::new(body))),
            turn: None,
            attempt: None,
        }
    }

    pub(crate) fn streamed(request: http::Request<BlobReader>) -> Self {
        Self {
            request: request.map(Either::Right),
            plain: None,
            turn: None,
            attempt: None,
        }
    }

    pub(crate) fn method(&self) -> &Method {
        self.request.method()
    }
}
