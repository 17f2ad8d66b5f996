//! A call's request in the forms in which it can be sent.

use bytes::Bytes;
use http::Method;
use http_body_util::{Either, Full};

use super::outcalls::Attempt;
use super::plain::Head;
use super::reuse::Turn;
use crate::storage::blobs::BlobReader;

/// The body of a call: in memory, or streamed from the store.
pub(in crate::executor) type CallBody = Either<Full<Bytes>, BlobReader>;

/// The longest body that is written without the HTTP library. A socket seldom takes more at once.
const PLAIN_BODY_BYTES: usize = 128 << 10;

/// The request of a call, ready to be sent.
pub(in crate::executor) struct Outgoing {
    pub(in crate::executor) request: http::Request<CallBody>,
    /// Its bytes, unless the body is long.
    pub(in crate::executor) plain: Option<(Head, Bytes)>,
    /// Present if it may share a connection with the calls beside it.
    pub(in crate::executor) turn: Option<Turn>,
    /// Present if the app has upstreams.
    pub(in crate::executor) attempt: Option<Box<Attempt>>,
}

impl Outgoing {
    pub(in crate::executor) fn in_memory(request: http::Request<Bytes>) -> Self {
        let body = request.body();
        let is_short = body.len() <= PLAIN_BODY_BYTES;
        Self {
            plain: is_short.then(|| (Head::of(&request, body.len()), body.clone())),
            request: request.map(|body| Either::Left(Full::new(body))),
            turn: None,
            attempt: None,
        }
    }

    pub(in crate::executor) fn streamed(request: http::Request<BlobReader>) -> Self {
        Self {
            request: request.map(Either::Right),
            plain: None,
            turn: None,
            attempt: None,
        }
    }

    pub(in crate::executor) fn method(&self) -> &Method {
        self.request.method()
    }
}
