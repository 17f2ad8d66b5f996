//! Which memory a request needs at each stage, and from which pool it comes.
//!
//! A request takes from the pools in the order of the fields of [`Pools`] and never waits for an
//! earlier one, so requests and responses cannot deadlock each other.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use byzantine_base::config::limits::{
    ADMITTED_BYTES, FIELD_OVERHEAD, MEMORY_WAIT, QUEUED_BYTES, REQUEST_OVERHEAD, SPLIT_HEADS_BYTES,
    STREAMED_BYTES, STREAMED_WAIT, TRANSFERS_BYTES, UPLOAD_BUFFER_BYTES,
};
use byzantine_base::message::problem::{Problem, ProblemKind};
use byzantine_base::runtime::connection_limit::{Exchange, Visitor};
use byzantine_consensus::limits::INLINE_BYTES;
use tokio::time::Instant;

use super::budget::{Budget, Charge, Exhausted};

/// A head exists as received, in canonical form, and encoded.
const HEAD_COPIES: usize = 3;

/// The memory that clients can fill, apart from large bodies.
pub(super) struct Pools {
    /// HTTP/2 heads of which only some frames have arrived.
    pub(super) split_heads: Arc<Budget>,
    /// What was read of requests that are not admitted yet.
    pub(super) queued: Arc<Budget>,
    /// Read buffers of requests with large bodies. These wait here first, so that slow uploads
    /// cannot take all of `admitted` from small requests.
    uploads: Arc<Budget>,
    /// Requests in progress, with their small bodies and small responses.
    admitted: Arc<Budget>,
    /// The chunks of bodies that are streamed to and from the disk.
    pub(super) transfers: Arc<Budget>,
    /// Responses that are streamed from the app on unordered paths.
    pub(super) streamed: Arc<Budget>,
}

/// The size of a request, as far as its head tells.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct RequestSize {
    pub(super) head_bytes: usize,
    pub(super) fields: usize,
    /// `None` if the length is not announced.
    pub(super) body_bytes: Option<u64>,
}

/// The memory of a request in progress.
pub(super) struct Admission {
    pub(super) arrived: Instant,
    charges: Vec<Charge>,
    _exchange: Exchange,
}

impl Pools {
    pub(super) fn new() -> Self {
        let pool = |bytes| Budget::new(bytes, MEMORY_WAIT);
        Self {
            split_heads: pool(SPLIT_HEADS_BYTES),
            queued: pool(QUEUED_BYTES),
            uploads: pool(UPLOAD_BUFFER_BYTES),
            admitted: pool(ADMITTED_BYTES),
            transfers: pool(TRANSFERS_BYTES),
            streamed: Budget::new(STREAMED_BYTES, STREAMED_WAIT),
        }
    }

    /// Waits until there is memory to work on a request.
    pub(super) async fn admit(
        &self,
        visitor: &Visitor,
        size: RequestSize,
    ) -> Result<Admission, Exhausted> {
        let (arrived, mut charges) = (Instant::now(), Vec::new());
        if size.body_bytes.is_none_or(|it| it > INLINE_BYTES as u64) {
            charges.push(self.uploads.charge(visitor, REQUEST_OVERHEAD).await?);
        }
        let bytes = REQUEST_OVERHEAD + size.parsed_bytes() + (HEAD_COPIES - 1) * size.head_bytes;
        charges.push(self.admitted.charge(visitor, bytes).await?);
        Ok(Admission {
            arrived,
            charges,
            _exchange: visitor.exchange(),
        })
    }

    /// Refuses the requests that still wait to be admitted.
    pub(super) fn stop_admitting(&self) {
        for pool in [&self.queued, &self.uploads, &self.admitted] {
            pool.close();
        }
    }
}

impl RequestSize {
    /// What the parsed head takes.
    pub(super) const fn parsed_bytes(self) -> usize {
        self.head_bytes + self.fields * FIELD_OVERHEAD
    }
}

impl Admission {
    /// Keeps another charge for as long as the request lasts.
    pub(super) fn with(mut self, charge: Charge) -> Self {
        self.charges.push(charge);
        self
    }

    /// Releases the memory early, for a response that may never end and has its own charge.
    pub(super) fn release(&self) {
        for charge in &self.charges {
            charge.set(0);
        }
    }
}

/// Wraps `content` so that `kept` is dropped when its last byte has been sent.
pub(super) fn until_sent(content: Bytes, kept: impl Send + 'static) -> Bytes {
    struct Owner<T>(Bytes, T);
    impl<T> AsRef<[u8]> for Owner<T> {
        fn as_ref(&self) -> &[u8] {
            &self.0
        }
    }
    Bytes::from_owner(Owner(content, kept))
}

/// The problem for a request that did not get its memory.
pub(super) fn overloaded() -> Problem {
    let detail = "The request was not run: this gateway is overloaded or stopping, and earlier \
                  requests from your address still use its share of memory. Retry later, or at \
                  another gateway.";
    Problem::new(ProblemKind::NotAccepted, detail).retry_after(1)
}

/// A client's timeout, extended by the time that the gateway kept the client waiting.
pub(super) fn deadline(
    started: tokio::time::Instant,
    timeout: Duration,
    charge: &Charge,
) -> tokio::time::Instant {
    started + timeout + charge.waited()
}
