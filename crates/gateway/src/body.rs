//! Reads a request's body within its limits of size and time: into memory if it is small, and into
//! the store otherwise.

use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use byzantine_base::config::limits::{BODY_TIMEOUT, SLOWEST_CLIENT, TRANSFER_BYTES};
use byzantine_base::message::problem::{Problem, ProblemKind};
use byzantine_base::runtime::connection_limit::Visitor;
use byzantine_base::runtime::progress::Progress;
use byzantine_base::runtime::tasks::run_blocking;
use byzantine_consensus::limits::INLINE_BYTES;
use byzantine_store::blobs::{BlobStore, NoSpace, Pinned, Reservation, Sender, Spool};
use http::{HeaderMap, header};
use http_body_util::BodyExt as _;
use hyper::body::Body as _;
use tokio::time::timeout_at;

use super::RequestBody;
use super::admission::{Pools, overloaded};
use super::budget::Charge;

/// How long what nobody wants is read, so that the client gets to read the refusal.
pub(super) const DISCARD_TIMEOUT: Duration = Duration::from_secs(3);

/// How much of it is read before the refusal is sent.
const MAX_DISCARDED: usize = 16 * 1024 * 1024;

/// When to try again after a refusal for lack of disk space, in seconds.
const DISK_RETRY_SECONDS: u32 = 60;

/// A body that has arrived.
pub(super) enum Upload {
    Memory(Bytes),
    Stored(Stored),
}

/// A body in the store, and what it holds until its request is over.
pub(super) struct Stored {
    pub(super) pinned: Pinned,
    _space: Reservation,
    _buffers: Charge,
}

/// Reads one body.
pub(super) struct Reader<'a> {
    pub(super) limit: usize,
    /// A longer body goes to the disk.
    pub(super) buffered: usize,
    pub(super) visitor: &'a Visitor,
    pub(super) memory: &'a Pools,
    pub(super) blobs: &'a Arc<BlobStore>,
    /// Covers a body in memory beyond what admission covers. Reading pauses while it waits.
    pub(super) charge: &'a mut Charge,
}

/// A body that is arriving.
struct Arriving {
    body: RequestBody,
    announced: Option<usize>,
    length: usize,
    progress: Progress,
}

impl Reader<'_> {
    /// A body that is announced as too large is refused before any of it is requested.
    pub(super) async fn read(
        mut self,
        headers: &HeaderMap,
        body: RequestBody,
    ) -> Result<Upload, Problem> {
        let announced = body.size_hint().exact();
        let mut arriving = Arriving {
            announced: announced.map(|length| usize::try_from(length).unwrap_or(usize::MAX)),
            body,
            length: 0,
            progress: Progress::new(SLOWEST_CLIENT),
        };
        let read = match arriving.announced {
            Some(length) if length > self.limit => Err(too_large(self.limit)),
            Some(length) if length > self.buffered => self.spool(&mut arriving, Bytes::new()).await,
            _ => self.collect(&mut arriving).await,
        };
        // Reading would send 100 Continue to a client that waits for it.
        let awaited = arriving.length > 0 || !headers.contains_key(header::EXPECT);
        let short = arriving.announced.is_none_or(|it| it <= MAX_DISCARDED);
        let oversized = |problem: &Problem| problem.kind == ProblemKind::BodyTooLarge;
        if awaited && short && read.as_ref().is_err_and(oversized) {
            // Too slow a client only does without the explanation.
            let _ = tokio::time::timeout(DISCARD_TIMEOUT, discard(&mut arriving.body)).await;
        }
        read
    }

    async fn collect(&mut self, arriving: &mut Arriving) -> Result<Upload, Problem> {
        let (buffered, mut content) = (self.buffered, BytesMut::new());
        while let Some(data) = self.next(arriving, Duration::ZERO).await? {
            let covered = content.len().max(INLINE_BYTES);
            content.extend_from_slice(&data);
            if content.len() > buffered {
                return self.spool(arriving, content.freeze()).await;
            }
            if content.len() > covered {
                let remaining = arriving.announced.unwrap_or(buffered) - covered;
                let grown = self.charge.grow(content.len() - covered, remaining).await;
                grown.map_err(|_| overloaded())?;
            }
        }
        Ok(Upload::Memory(content.freeze()))
    }

    /// Stores `first` and the rest of the body.
    async fn spool(&mut self, arriving: &mut Arriving, first: Bytes) -> Result<Upload, Problem> {
        let buffers = self.memory.transfers.charge(self.visitor, TRANSFER_BYTES);
        let buffers = buffers.await.map_err(|_| overloaded())?;
        let (sender, announced) = (Sender::Client(self.visitor.address()), arriving.announced);
        let quota = self.blobs.quota();
        let reserved = quota.reserve(sender, announced.unwrap_or(0) as u64);
        let mut space = reserved.map_err(no_space)?;
        let (mut spool, mut next) = (Spool::new(self.blobs), Some(first));
        while let Some(data) = next {
            space.consume(data.len()).map_err(no_space)?;
            spool.write(&data).await.map_err(|it| unstored(&it))?;
            if data.len() == arriving.length {
                self.charge.set(0);
            }
            drop(data);
            next = self.next(arriving, buffers.waited()).await?;
        }
        let file = spool.into_file().await.map_err(|it| unstored(&it))?;
        let pinned = run_blocking(move || file.finish()).await;
        Ok(Upload::Stored(Stored {
            pinned: pinned.map_err(|it| unstored(&it))?,
            _space: space,
            _buffers: buffers,
        }))
    }

    /// The next bytes. Waits for memory, `waited` and that of the charge, extend the timeout.
    async fn next(
        &self,
        arriving: &mut Arriving,
        waited: Duration,
    ) -> Result<Option<Bytes>, Problem> {
        loop {
            let timeout = BODY_TIMEOUT + waited + self.charge.waited();
            let frame = timeout_at(arriving.progress.deadline(timeout), arriving.body.frame());
            let Some(frame) = frame.await.map_err(|_| slow())? else {
                return Ok(None);
            };
            let Ok(data) = frame.map_err(|error| broken(&*error))?.into_data() else {
                continue;
            };
            arriving.length += data.len();
            if arriving.length > self.limit {
                return Err(too_large(self.limit));
            }
            arriving.progress.advance(data.len());
            if arriving.length > INLINE_BYTES {
                self.visitor.expect_silence(0);
            }
            return Ok(Some(data));
        }
    }
}

async fn discard(body: &mut RequestBody) {
    let mut discarded = 0;
    while let Some(Ok(frame)) = body.frame().await {
        discarded += frame.data_ref().map_or(0, Bytes::len);
        if discarded > MAX_DISCARDED {
            return;
        }
    }
}

fn too_large(limit: usize) -> Problem {
    let detail = format!("The body has more than the {limit} bytes that are allowed.");
    Problem::new(ProblemKind::BodyTooLarge, detail)
}

pub(super) fn no_space(_: NoSpace) -> Problem {
    let detail = "The request was not run: this replica is short of disk space, or large bodies \
                  from your address have used their share of it. The operator can enlarge the \
                  ledger volume.";
    Problem::new(ProblemKind::NotAccepted, detail).retry_after(DISK_RETRY_SECONDS)
}

pub(super) fn unstored(error: &std::io::Error) -> Problem {
    tracing::warn!(%error, "cannot store the large body of a request");
    let detail = format!("The request was not run: this replica cannot store its body: {error}.");
    Problem::new(ProblemKind::NotAccepted, detail).retry_after(DISK_RETRY_SECONDS)
}

fn slow() -> Problem {
    let detail = format!(
        "The body stalled for {} seconds, or arrived at less than {} KiB per second.",
        BODY_TIMEOUT.as_secs(),
        SLOWEST_CLIENT >> 10
    );
    Problem::new(ProblemKind::SlowRequest, detail)
}

fn broken(error: &dyn std::error::Error) -> Problem {
    let cause = error
        .source()
        .map_or_else(String::new, |it| format!(": {it}"));
    let detail = format!("The body is incomplete: {error}{cause}");
    Problem::new(ProblemKind::MalformedRequest, detail)
}
