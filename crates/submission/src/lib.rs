//! The seams between HTTP and agreement: how requests enter, and how batches reach the app.
//!
//! All queues here are bounded. A request that was accepted is answered once its leaf is
//! certified; its client may give up at any time without harm.

#![allow(clippy::missing_errors_doc, reason = "the error type says it")]

pub mod outcalls;
pub mod readers;
pub mod reads;
pub mod restart_points;
pub mod voids;

use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use byzantine_base::config::limits::DISPATCH_WAIT;
use byzantine_base::message::request::{ClientSignatures, is_safe};
use byzantine_base::runtime::tasks::{in_turn, run_blocking};
use byzantine_base::telemetry::status::{ReplayDifferences, ReplayProgress};
use byzantine_base::telemetry::unix_milliseconds;
use byzantine_consensus::{
    Answer, Blob, Body, Execution, KnownRequest, Outcome, Request, RequestId, Sequence, UnixMillis,
};
use byzantine_proof::{Digest, Membership, ResponseLeaf};
use byzantine_status::Cause;
use byzantine_store::app_volume::AppVolume;
use byzantine_store::blobs::BlobStore;
use byzantine_store::disk_space::DiskMonitor;
use byzantine_store::ledger::Ledger;
pub use byzantine_store::ledger::{History, Proved};
use tokio::sync::{Semaphore, mpsc, oneshot, watch};

/// Submissions on their way to the driver, before it looks at them.
const SUBMISSION_QUEUE: usize = 256;

/// Answers that are read from the ledger at a time.
const LOOKUPS: usize = 2;

/// Stored contents that are read and checked at a time.
const READS: usize = 2;

/// Up to this length, checking a stored content costs no more than passing it to another thread.
const SHORT_CONTENT_BYTES: u64 = 64 << 10;

/// Long bodies that are written at a time. Each takes a thread and a file descriptor.
const WRITES: usize = 4;

/// Between two looks for the first certificate of a configuration.
const START_POLL: Duration = Duration::from_millis(10);

/// Why there is no certified answer, and what that says about the request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SubmitError {
    /// This gateway did not accept it: it will not run on its account. (503)
    #[error("this gateway did not accept the request: {0}; retry it with the same key")]
    NotAccepted(NotAccepted),
    /// It was accepted and may run or have run; not decided within the time. (504)
    #[error("the request was accepted and is not decided yet; retry it with the same key")]
    Undecided,
    /// The end of its key is too far from the agreed time for the log to say what became of it. (410)
    #[error(
        "its key's expiry is too far from the agreed time: it will not run, and whether it \
         ever ran is no longer known"
    )]
    Gone,
    /// It was answered, and the answer's body was dropped since. (410)
    #[error("it has already run and will not run again, and its response was pruned")]
    NotKept,
}

/// Why a gateway did not accept a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "the messages say it")]
pub enum NotAccepted {
    #[error("too many requests are waiting here")]
    QueueFull,
    #[error("this replica is shutting down")]
    ShuttingDown,
    #[error("this replica is catching up with the others")]
    CatchingUp,
    #[error("this replica's disk is nearly full")]
    NoRoom,
    #[error("the request has no valid canonical form")]
    Invalid,
}

/// A request on its way to the driver.
#[derive(Debug)]
pub struct Submission {
    /// The request.
    pub request: Request,
    /// Its identity.
    pub id: RequestId,
    /// What its key is remembered under.
    pub key_hash: Digest,
    /// Where it comes from: clients take turns.
    pub client: IpAddr,
    /// How long it is, encoded.
    pub length: usize,
    /// Where the answer goes; dropped without one when the driver stops.
    pub reply: oneshot::Sender<Reply>,
    /// Signaled when the request leaves the queue for the other replicas. If that fails, the client
    /// has been told that it was not accepted, and it must not be sent.
    pub dispatched: oneshot::Sender<()>,
}

/// What a client is told; `None` where the ledger has the answer.
pub type Reply = Result<Option<Proved>, SubmitError>;

/// The gateway's way into the driver.
#[derive(Clone)]
pub struct Driver {
    membership: Arc<Membership>,
    ledger: Arc<Ledger>,
    blobs: Arc<BlobStore>,
    disk: Arc<DiskMonitor>,
    app_volume: Arc<AppVolume>,
    lookups: Arc<Semaphore>,
    reads: Arc<Semaphore>,
    writes: Arc<Semaphore>,
    submissions: mpsc::Sender<Submission>,
    timeout: Duration,
    /// The last sequence of the configuration before.
    start: Sequence,
    signatures: ClientSignatures,
}

impl Driver {
    /// The gateway's end of a new driver, and the driver's.
    /// `timeout` is how long [`Driver::submit`] waits once the request has left the queue.
    pub fn channel(
        membership: Arc<Membership>,
        ledger: Arc<Ledger>,
        (blobs, disk): (Arc<BlobStore>, Arc<DiskMonitor>),
        timeout: Duration,
    ) -> (Self, mpsc::Receiver<Submission>) {
        let (submissions, received) = mpsc::channel(SUBMISSION_QUEUE);
        let driver = Self {
            membership,
            ledger,
            blobs,
            disk,
            app_volume: Arc::default(),
            lookups: Arc::new(Semaphore::new(LOOKUPS)),
            reads: Arc::new(Semaphore::new(READS)),
            writes: Arc::new(Semaphore::new(WRITES)),
            submissions,
            timeout,
            start: Sequence(0),
            signatures: ClientSignatures::default(),
        };
        (driver, received)
    }

    /// Sets the sequence after which the driver's configuration starts.
    #[must_use]
    pub fn starting_after(self, start: u64) -> Self {
        let start = Sequence(start);
        Self { start, ..self }
    }

    /// Sets the configuration's rules for client signatures.
    #[must_use]
    pub fn signing(self, signatures: ClientSignatures) -> Self {
        Self { signatures, ..self }
    }

    /// Makes the driver refuse writes while this volume is nearly full.
    #[must_use]
    pub fn watching(self, app_volume: Arc<AppVolume>) -> Self {
        Self { app_volume, ..self }
    }

    fn can_store(&self, request: &Request) -> bool {
        let (method, is_large) = (&request.method, request.body.blob().is_some());
        (is_safe(method) || self.app_volume.admits_write(method, is_large))
            && self.disk.admits_request(is_large)
    }

    /// Whether the driver has ended, at a reconfiguration or for good.
    pub fn has_stopped(&self) -> bool {
        self.submissions.is_closed()
    }

    /// Rule 39: waits for the configuration's first certificate, without which there are no proofs.
    async fn await_start(&self, limit: Duration, give_up: impl Fn() -> bool) -> bool {
        let deadline = tokio::time::Instant::now() + limit;
        while self.start > Sequence(0) && self.ledger.sequence() <= self.start {
            if tokio::time::Instant::now() >= deadline || give_up() {
                return false;
            }
            tokio::time::sleep(START_POLL).await;
        }
        true
    }

    /// Whether the key of a leaf had a remembered call at the leaf's time.
    pub fn had_call(&self, leaf: &ResponseLeaf) -> bool {
        let found = self.ledger.find(&leaf.key, &RequestId(leaf.id));
        let call = found.ok().and_then(|it| it.call);
        call.is_some_and(|it| it.until.0 >= leaf.time_ms)
    }

    /// The answer that an earlier configuration gave to a request; `None` if it did not run there.
    /// `then` is that configuration's setting.
    pub async fn recall(
        &self,
        request: Request,
        then: &ClientSignatures,
    ) -> Result<Option<Proved>, SubmitError> {
        let signer = then.signer_key_hash(&request);
        let known = KnownRequest::parse(&set_apart(request).0.encode());
        let known = known.ok_or(SubmitError::NotAccepted(NotAccepted::Invalid))?;
        if !self.await_start(self.timeout, || false).await {
            return Err(SubmitError::Undecided);
        }
        let (key, id) = (signer.unwrap_or(known.key_hash), known.identity);
        match self.ledger.remembered(&key, id) {
            Ok(None) => Ok(None),
            _ => self
                .remembered(key, id, SubmitError::Undecided)
                .await
                .map(Some),
        }
    }

    /// Orders a request; resolves once its answer is certified. Equal requests share the first
    /// answer, however often and wherever they are submitted.
    ///
    /// # Errors
    /// [`SubmitError`] says whether the request may have run.
    pub async fn submit(&self, request: Request, client: IpAddr) -> Result<Proved, SubmitError> {
        let (request, long) = set_apart(request);
        // Here, since many gateway tasks run at once and the driver's thread is one.
        let known = KnownRequest::parse(&request.encode());
        let known = known.ok_or(SubmitError::NotAccepted(NotAccepted::Invalid))?;
        let signer = self.signatures.signer_key_hash(&request);
        let key_hash = signer.unwrap_or(known.key_hash);
        let (id, length) = (known.identity, known.bytes.len());
        if !self.await_start(DISPATCH_WAIT, || self.has_stopped()).await && !self.has_stopped() {
            return Err(SubmitError::NotAccepted(NotAccepted::CatchingUp));
        }
        if !self.can_store(&request) || !self.keep(long).await {
            let no_space = SubmitError::NotAccepted(NotAccepted::NoRoom);
            return self.remembered(key_hash, id, no_space).await;
        }
        let blob = request.body.blob();
        let (reply, answer) = oneshot::channel();
        let (dispatched, dispatch) = oneshot::channel();
        let submission = Submission {
            request,
            id,
            key_hash,
            client,
            length,
            reply,
            dispatched,
        };
        let queued = self.queue(submission, dispatch).await;
        queued.map_err(SubmitError::NotAccepted)?;
        if let Some(blob) = blob {
            self.blobs.quota().note_stored(client, &blob);
        }
        match self.wait(answer).await {
            Ok(Ok(Ok(Some(certified)))) => Ok(certified),
            Ok(Ok(Ok(None))) => self.remembered(key_hash, id, SubmitError::Undecided).await,
            Ok(Ok(Err(error))) => Err(error),
            // The driver stopped: what it had proposed may still be decided by the others.
            Ok(Err(_)) | Err(_) => Err(SubmitError::Undecided),
        }
    }

    /// Waits for the driver's reply. Periods in which the app streams a large body do not count.
    async fn wait(
        &self,
        mut answer: oneshot::Receiver<Reply>,
    ) -> Result<Result<Reply, oneshot::error::RecvError>, tokio::time::error::Elapsed> {
        loop {
            let before = self.blobs.executed_bytes();
            let reply = tokio::time::timeout(self.timeout, &mut answer).await;
            if reply.is_ok() || self.blobs.executed_bytes() == before {
                return reply;
            }
        }
    }

    /// The store for long bodies, which requests name by digest.
    pub const fn blobs(&self) -> &Arc<BlobStore> {
        &self.blobs
    }

    /// Whether the disk has space for more requests of this client.
    pub fn has_space_for(&self, client: IpAddr) -> bool {
        self.blobs.quota().admits(client, || self.disk.space())
    }

    /// Waits until the driver has sent the request to the other replicas, or has replied itself.
    async fn queue(
        &self,
        submission: Submission,
        mut dispatch: oneshot::Receiver<()>,
    ) -> Result<(), NotAccepted> {
        let queued = async {
            let sent = self.submissions.send(submission).await;
            sent.map_err(|_| NotAccepted::ShuttingDown)?;
            // An error means that there is a reply already, or that the driver has stopped.
            let _ = (&mut dispatch).await;
            Ok(())
        };
        if let Ok(queued) = tokio::time::timeout(DISPATCH_WAIT, queued).await {
            return queued;
        }
        // After this the driver either has sent the request or never will.
        dispatch.close();
        dispatch.try_recv().map_err(|_| NotAccepted::QueueFull)
    }

    /// Puts a long body on disk, if there is one; `false` where that is not possible.
    async fn keep(&self, long: Option<(Blob, Bytes)>) -> bool {
        let Some((blob, bytes)) = long else {
            return true;
        };
        let blobs = Arc::clone(&self.blobs);
        let write = move || {
            blobs.expect_call(blob, &bytes);
            blobs.keep(&blob, &bytes)
        };
        let kept = tokio::task::spawn_blocking(in_turn(&self.writes, write).await).await;
        let told = |error| tracing::warn!(%error, "cannot store the large body of a request");
        kept.is_ok_and(|kept| kept.map_err(told).is_ok())
    }

    /// The answer of before with a proof of today. Few are looked up at a time: each is read from
    /// the disk with the other leaves of its batch.
    async fn remembered(
        &self,
        key: Digest,
        id: RequestId,
        otherwise: SubmitError,
    ) -> Result<Proved, SubmitError> {
        let ledger = Arc::clone(&self.ledger);
        let read = move || {
            let leaf = ledger
                .remembered(&key, id)
                .ok()
                .flatten()
                .ok_or(otherwise)?;
            ledger
                .proved(leaf)
                .or(Err(otherwise))?
                .ok_or(SubmitError::NotKept)
        };
        run_blocking(in_turn(&self.lookups, read).await).await
    }

    /// This replica's clock or the agreed time, whichever is later.
    pub fn now(&self) -> UnixMillis {
        UnixMillis(unix_milliseconds()).max(self.ledger.time())
    }

    /// The content of an answer, wherever it lies.
    pub fn content(&self, answer: &Answer) -> io::Result<Bytes> {
        match answer.blob() {
            Some(blob) => self.blobs.read(&blob),
            None => Ok(answer.content.clone()),
        }
    }

    /// Like `content`, for an async task. Hashing long contents there would hold up every other
    /// connection.
    pub async fn read_content(&self, answer: &Answer) -> io::Result<Bytes> {
        let Some(blob) = answer.blob().filter(|it| it.length > SHORT_CONTENT_BYTES) else {
            return self.content(answer);
        };
        let blobs = Arc::clone(&self.blobs);
        run_blocking(in_turn(&self.reads, move || blobs.read(&blob)).await).await
    }

    /// Who the replicas are.
    pub fn membership(&self) -> &Membership {
        &self.membership
    }

    /// The newest checkpoint with its k cosignatures, as a signed note.
    pub fn latest_checkpoint(&self) -> Option<String> {
        Some(self.ledger.latest_checkpoint()?.note().to_string())
    }

    /// What was settled.
    pub fn ledger(&self) -> &Ledger {
        &self.ledger
    }
}

/// The request as it is ordered, and its body where that lies apart.
fn set_apart(request: Request) -> (Request, Option<(Blob, Bytes)>) {
    let Body::Inline(bytes) = request.body else {
        return (request, None);
    };
    let body = Body::of(bytes.clone());
    let long = body.blob().map(|blob| (blob, bytes));
    (Request { body, ..request }, long)
}

/// The executor's ends of its channels to the rest of the sidecar.
pub struct ExecutorPort {
    /// Batches to run, strictly in order. Bounded by the core's window.
    pub executions: mpsc::Receiver<Execution>,
    /// Where outcomes go, in the same order.
    pub outcomes: OutcomeSender,
    /// The last sequence where this replica's own answer was not the settled one.
    pub diverged: watch::Receiver<Option<Sequence>>,
    /// Unordered reads.
    pub reads: mpsc::Receiver<reads::AppRead>,
    /// With tentative execution, the newest batch that is prepared.
    pub offers: Option<watch::Receiver<Option<Execution>>>,
    /// Absent without readers.
    pub readers: Option<readers::ReaderPort>,
    /// The configurations so far.
    pub chain: watch::Receiver<byzantine_proof::Chain>,
    /// Takes the app's health.
    pub health: watch::Sender<AppHealth>,
    /// Takes the calls that this replica would vote to void.
    pub voids: watch::Sender<voids::VoidView>,
    /// Takes the restart point that waits for an idle moment.
    pub due_point: watch::Sender<Option<restart_points::DuePoint>>,
}

/// Takes outcomes back to the driver.
#[derive(Debug, Clone)]
pub struct OutcomeSender(mpsc::Sender<(Sequence, Vec<Outcome>)>);

impl OutcomeSender {
    /// A bounded queue of outcomes.
    pub fn channel(limit: usize) -> (Self, mpsc::Receiver<(Sequence, Vec<Outcome>)>) {
        let (sender, receiver) = mpsc::channel(limit);
        (Self(sender), receiver)
    }

    /// Hands over the outcomes of a sequence, one per item; false when the driver has stopped.
    pub async fn send(&self, sequence: Sequence, outcomes: Vec<Outcome>) -> bool {
        self.0.send((sequence, outcomes)).await.is_ok()
    }
}

/// Where the state lies that is not what was agreed on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Diverged {
    /// In the process: a new start helps.
    Memory,
    /// In its own data: a new start helps only without them.
    Data,
}

/// The app as the executor sees it; watched by the admin server.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AppHealth {
    /// It answers, and its state is what the ledger says.
    pub healthy: bool,
    /// It is being brought up to date.
    pub rebuilding: bool,
    /// Its state can no longer be trusted.
    pub diverged: Option<Diverged>,
    /// How far the running replay has come.
    pub replay: Option<ReplayProgress>,
    /// A replayed write gave another response than the certified one, so the app is not used.
    pub replay_mismatch: bool,
    /// Differences in the replay that did not stop it.
    pub replay_differences: Option<ReplayDifferences>,
    /// Cause and next step in plain words.
    pub detail: String,
    /// The facts behind `detail`.
    pub causes: Vec<Cause>,
}
