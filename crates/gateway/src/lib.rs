//! The clients' way in: HTTP/1.1 and h2c, limits, and certified answers with their proofs.
//!
//! Every request but those for the gateway itself is put into canonical form, ordered, and
//! answered with what a quorum certified. Errors of the gateway's own are problem documents.

#![allow(clippy::missing_errors_doc, reason = "the error type says it")]

mod admission;
mod body;
mod budget;
mod consistency;
mod cors;
mod digests;
mod download;
mod front;
mod http1;
mod http2;
mod http2_body;
mod http2_input;
mod http2_response;
mod lookups;
mod ordering;
mod origin_check;
mod public_ledger;
mod reads;
mod relay;
pub(crate) mod reply;
mod server;
mod strict_http1;
mod unordered;
mod well_known;

use std::collections::BTreeSet;
use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use admission::{Admission, Pools, overloaded, until_sent};
use body::{Stored, Upload};
use budget::Charge;
use bytes::Bytes;
use byzantine_base::config::ProofTransport;
use byzantine_base::config::limits::{REQUEST_OVERHEAD, TRANSFER_BYTES, buffered_bytes};
use byzantine_base::message::problem::{Problem, ProblemKind};
use byzantine_base::message::request::{RequestRules, addresses, check_sha512, names_sha512};
use byzantine_base::runtime::app_timers::AppTimers;
use byzantine_base::runtime::connection_limit::{Visitor, Work};
use byzantine_base::runtime::gate::Gate;
use byzantine_base::runtime::interposer::Interposer;
use byzantine_base::runtime::tasks::run_blocking;
use byzantine_base::telemetry::Telemetry;
use byzantine_consensus::limits::INLINE_BYTES;
use byzantine_consensus::{Blob, Body, Request};
use byzantine_proof::{IdempotencyKey, ReplicaId};
use byzantine_store::blobs::{BlobReader, NoSpace};
use byzantine_store::differences::SharedDifferences;
use byzantine_submission::{AppHealth, Driver, NotAccepted, Proved, SubmitError};
use cors::Cors;
use digests::WantedDigests;
use download::Download;
pub use front::Front;
use http::request::Parts;
use http::{HeaderMap, HeaderValue, Method, Version, header};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt as _, Either, Full};
use hyper::body::Incoming;
pub use origin_check::Pages;
use reply::{Asked, Reply};
use sha2::{Digest as _, Sha512};
use strict_http1::{Framing, REFUSED_METHOD, Violation};
use tokio::net::TcpListener;
use tokio::sync::{Semaphore, watch};
use unordered::Unordered;

/// A response's fields exist as certified, in the proof, parsed, and in the write buffer.
const FIELD_COPIES: usize = 4;

/// Questions about proofs and the tree that are looked up at a time; others wait.
const LOOKUPS: usize = 4;

/// When to try again where no better time is known, in seconds.
const RETRY_SECONDS: u32 = 1;

/// The length of the head at the front of a connection's bytes, if it is whole and strict enough
/// to reach the HTTP parser; none for HTTP/2, which has no such head.
pub fn strict_head(connection: &[u8]) -> Option<usize> {
    let mut framing = Framing::new();
    let some = (!connection.is_empty()).then_some(connection)?;
    let length = framing.step(some).ok().filter(|length| *length > 0)?;
    (!framing.is_opaque()).then_some(length)
}

/// What a gateway is made of.
pub struct GatewayParts {
    /// Where requests are ordered.
    pub driver: Driver,
    /// Which requests are canonical.
    pub rules: RequestRules,
    /// How far ahead the end of a key may be.
    pub key_retention: Duration,
    /// How proofs travel.
    pub transport: ProofTransport,
    /// The origins whose pages may read responses.
    pub cors_allow_origins: Vec<String>,
    /// The ports of all gateways where all listen on loopback alone; empty elsewhere.
    pub loopback_ports: Vec<u16>,
    /// Alters responses in tests; honest otherwise.
    pub interposer: Arc<dyn Interposer>,
    /// Whose gateway it is.
    pub replica: ReplicaId,
    /// Takes metrics, and tells the page what was noticed.
    pub telemetry: Arc<Telemetry>,
}

/// A replica's gateway.
pub struct Gateway {
    fronts: watch::Receiver<Arc<Front>>,
    transport: ProofTransport,
    cors: Cors,
    interposer: Arc<dyn Interposer>,
    telemetry: Arc<Telemetry>,
    unordered: Option<Unordered>,
    memory: Pools,
    lookups: Arc<Semaphore>,
    /// Pieces of the ledger are read one at a time, because one entry may have a batch of responses.
    pieces: Arc<Semaphore>,
    stopping: AtomicBool,
    health: Option<(watch::Receiver<AppHealth>, Arc<SharedDifferences>)>,
}

/// The body of an HTTP/1.1 or an HTTP/2 request.
type RequestBody = Either<Incoming, http2_body::Http2Body>;

/// A body of our own, or one that is streamed from the app or the store.
type ReplyBody = Either<Full<Bytes>, StreamedBody>;

type StreamedBody = UnsyncBoxBody<Bytes, std::io::Error>;

/// What becomes of a request.
enum Served {
    Whole(Reply),
    /// A reply with the first chunk of its body, and the other chunks.
    Stored(Reply, Box<BlobReader>, Charge),
    Streamed(http::Response<StreamedBody>, (Work, Charge)),
}

/// What the body of a request occupies until the request is ordered, or the app has the body.
struct HeldBody {
    charge: Charge,
    _stored: Option<Stored>,
}

impl Gateway {
    /// A gateway that serves nobody yet.
    #[allow(
        clippy::needless_pass_by_value,
        reason = "releases offered this signature"
    )]
    pub fn new(parts: GatewayParts) -> Self {
        let front = Arc::new(Front::new(&parts, None, true, None));
        Self::following(&parts, watch::channel(front).1)
    }

    /// A gateway that gives each request to the newest of `fronts`.
    pub fn following(parts: &GatewayParts, fronts: watch::Receiver<Arc<Front>>) -> Self {
        let cors = Cors::new(parts.cors_allow_origins.clone()).among(&parts.loopback_ports);
        let cors = cors.including(&fronts.borrow().about.gateways);
        Self {
            fronts,
            transport: parts.transport,
            cors,
            interposer: Arc::clone(&parts.interposer),
            telemetry: Arc::clone(&parts.telemetry),
            unordered: None,
            health: None,
            memory: Pools::new(),
            lookups: Arc::new(Semaphore::new(LOOKUPS)),
            pieces: Arc::new(Semaphore::new(1)),
            stopping: AtomicBool::new(false),
        }
    }

    /// Passes exactly these paths to the app at `address`, unordered and without proof; `host` is
    /// what it sees as `Host`.
    #[must_use]
    pub fn passing(self, paths: BTreeSet<String>, address: String, host: String) -> Self {
        self.passing_through(paths, (address, None, AppTimers::default()), host)
    }

    /// The same, but with a gate the app has such connections only while that is open. Its time
    /// passes while it has one.
    #[must_use]
    pub fn passing_through(
        self,
        paths: BTreeSet<String>,
        (address, gate, timers): (String, Option<Gate>, AppTimers),
        host: String,
    ) -> Self {
        let gate = gate.unwrap_or_else(|| Gate::new(true));
        let unordered =
            (!paths.is_empty()).then(|| Unordered::new(address, gate, timers, host, paths));
        Self { unordered, ..self }
    }

    /// Rule 92: refuses requests while the app has a replay mismatch, unless q others say that they
    /// vote. A request would get a 502 and take effect much later, when the cause is corrected.
    #[must_use]
    pub fn watching(
        self,
        health: watch::Receiver<AppHealth>,
        differences: Arc<SharedDifferences>,
    ) -> Self {
        let health = Some((health, differences));
        Self { health, ..self }
    }

    /// Serves clients until `stop` resolves. Then it accepts nothing new and finishes what was
    /// accepted, for at most `drain`.
    pub async fn serve(
        self,
        listener: TcpListener,
        stop: impl Future<Output = ()>,
        drain: Duration,
    ) {
        server::serve(Arc::new(self), listener, stop, drain).await;
    }

    /// From now on, each HTTP/1.1 response closes its connection. Event streams end.
    fn close_after_responses(&self) {
        self.unordered.iter().for_each(Unordered::end_event_streams);
        self.stopping.store(true, Ordering::Release);
    }

    /// Counts the 503 of a request that was not admitted.
    fn count_overload(&self) {
        self.telemetry.metrics().http_request(503, Duration::ZERO);
    }

    /// Answers one admitted request.
    async fn handle(
        &self,
        request: hyper::Request<RequestBody>,
        visitor: &Visitor,
        admission: Arc<Admission>,
    ) -> http::Response<ReplyBody> {
        let started = admission.arrived;
        visitor.expect_silence(0);
        let (mut head, body) = request.into_parts();
        let front = Arc::clone(&self.fronts.borrow());
        match front.published {
            Some(_) => addresses::withhold(&mut head.headers),
            None => addresses::add_peer(&mut head.headers, visitor.peer()),
        }
        let mut charge = front.responses.open(visitor);
        let response = match self
            .respond(&front, &head, body, visitor, &mut charge)
            .await
        {
            Served::Whole(mut reply) => {
                self.add_fields(&head, reply.headers_mut());
                if head.method == Method::HEAD {
                    leave_out_body(&mut reply);
                }
                let reply = self.interposer.client_response(reply);
                visitor.expect_silence(reply.body().len());
                let kept = (admission, charge);
                reply.map(|content| Either::Left(Full::new(until_sent(content, kept))))
            }
            Served::Stored(mut reply, rest, buffers) => {
                self.add_fields(&head, reply.headers_mut());
                self.interposer.client_response(reply).map(|first| {
                    let download =
                        Download::new(first, *rest, visitor, (admission, charge, buffers));
                    Either::Right(download.boxed_unsync())
                })
            }
            Served::Streamed(mut response, kept) => {
                admission.release();
                self.add_fields(&head, response.headers_mut());
                response.map(|body| Either::Right(lasting(body, kept)))
            }
        };
        self.telemetry
            .metrics()
            .http_request(response.status().as_u16(), started.elapsed());
        response
    }

    /// What depends on who asks and when.
    fn add_fields(&self, head: &Parts, headers: &mut HeaderMap) {
        self.cors.apply(&head.headers, headers);
        let stopping = self.stopping.load(Ordering::Acquire);
        if stopping && matches!(head.version, Version::HTTP_10 | Version::HTTP_11) {
            headers.insert(header::CONNECTION, HeaderValue::from_static("close"));
        }
    }

    async fn respond(
        &self,
        front: &Arc<Front>,
        head: &Parts,
        body: RequestBody,
        visitor: &Visitor,
        charge: &mut Charge,
    ) -> Served {
        if head.method.as_str() == REFUSED_METHOD {
            return Served::Whole(reply::problem(&Violation::problem(head.uri.path())));
        }
        if let Err(problem) = front.pages.check(head) {
            return Served::Whole(reply::problem(&problem));
        }
        if let Some(preflight) = self.cors.preflight(head) {
            return Served::Whole(preflight);
        }
        if let Some(route) = public_ledger::route(head) {
            let served = self.public_ledger(front, route, visitor, charge).await;
            return served.unwrap_or_else(|problem| Served::Whole(reply::problem(&problem)));
        }
        if is_well_known(head.uri.path()) {
            return Served::Whole(self.well_known(front, head, charge).await);
        }
        let mut upload = front.bodies.open(visitor);
        let (request, stored) = match self.accept(front, head, body, visitor, &mut upload).await {
            Ok(accepted) => accepted,
            Err(problem) => return Served::Whole(reply::problem(&problem)),
        };
        let work = visitor.work();
        let upload = HeldBody {
            charge: upload,
            _stored: stored,
        };
        let unordered = self.unordered.as_ref();
        if let Some(unordered) = unordered.filter(|paths| paths.serves(&request.target)) {
            return match self.pass(front, unordered, &request, upload, visitor).await {
                Ok((response, charge)) => Served::Streamed(response, (work, charge)),
                Err(problem) => Served::Whole(reply::problem(&problem)),
            };
        }
        if let Some(reply) = self.read(front, head, &request, charge).await {
            return Served::Whole(reply);
        }
        self.order(front, head, visitor, request, upload, charge)
            .await
    }

    /// Sends a request on an unordered path to the app.
    async fn pass(
        &self,
        front: &Front,
        unordered: &Unordered,
        request: &Request,
        upload: HeldBody,
        visitor: &Visitor,
    ) -> Result<(http::Response<StreamedBody>, Charge), Problem> {
        // The buffers of both connections keep the size that the head gave them.
        let fields = request.headers.iter();
        let fields: usize = fields.map(|(name, value)| name.len() + value.len()).sum();
        let bytes = REQUEST_OVERHEAD.max(FIELD_COPIES * (request.target.len() + fields));
        let charge = self.memory.streamed.charge(visitor, bytes).await;
        let charge = charge.map_err(|_| overloaded())?;
        let passed = unordered.pass(request, upload, &front.rules, front.driver.blobs());
        Ok((passed.await?, charge))
    }

    async fn well_known(&self, front: &Front, head: &Parts, charge: &mut Charge) -> Reply {
        let (driver, method) = (front.driver.clone(), head.method.clone());
        let (about, path) = (Arc::clone(&front.about), head.uri.path().to_owned());
        let read = move || well_known::respond(&driver, &about, &method, &path);
        lookups::look_up(&self.lookups, charge, 0, read).await
    }

    /// Reads the body and puts the request into canonical form.
    async fn accept(
        &self,
        front: &Front,
        head: &Parts,
        body: RequestBody,
        visitor: &Visitor,
        charge: &mut Charge,
    ) -> Result<(Request, Option<Stored>), Problem> {
        if self.health.as_ref().is_some_and(|(it, differences)| {
            it.borrow().replay_mismatch && !differences.do_others_serve()
        }) {
            let detail = "This replica's application did not reproduce the certified history. \
                          The operator finds the request that differs in the replica's status.";
            return Err(Problem::new(ProblemKind::NotAccepted, detail).retry_after(RETRY_SECONDS));
        }
        if !self
            .unordered
            .as_ref()
            .is_some_and(|it| it.serves(head.uri.path()))
        {
            front.check_open()?;
        }
        if !front.driver.has_space_for(visitor.address()) {
            return Err(body::no_space(NoSpace));
        }
        let reader = body::Reader {
            limit: front.rules.max_body_bytes(),
            buffered: front.buffered_request_bytes(),
            visitor,
            memory: &self.memory,
            blobs: front.driver.blobs(),
            charge,
        };
        match reader.read(&head.headers, body).await? {
            Upload::Memory(bytes) => Ok((front.canonical(head, Body::Inline(bytes))?, None)),
            Upload::Stored(stored) => {
                let blob = stored.pinned.blob();
                let request = front.canonical(head, Body::Blob(blob))?;
                if names_sha512(&request) {
                    let actual = Self::sha512(front, blob)
                        .await
                        .map_err(|it| body::unstored(&it))?;
                    check_sha512(&request, &actual)?;
                }
                Ok((request, Some(stored)))
            }
        }
    }

    async fn sha512(front: &Front, blob: Blob) -> std::io::Result<Vec<u8>> {
        let (reader, mut hasher) = (front.driver.blobs().reader(&blob)?, Sha512::new());
        let hash = move || {
            reader.unchecked().scan(|chunk| hasher.update(chunk))?;
            Ok(hasher.finalize().to_vec())
        };
        run_blocking(hash).await
    }

    /// What waits to be sent takes memory: it is charged for before it is read from the disk.
    async fn reply(
        &self,
        front: &Front,
        certified: &Proved,
        asked: &Asked,
        visitor: &Visitor,
        charge: &mut Charge,
    ) -> Result<Served, Problem> {
        let buffered = buffered_bytes(front.rules.max_body_bytes());
        let length = usize::try_from(certified.content_length()).unwrap_or(usize::MAX);
        let blob = (length > INLINE_BYTES)
            .then(|| certified.answer.blob())
            .flatten();
        if let Some(blob) = &blob {
            front
                .driver
                .blobs()
                .quota()
                .note_stored(visitor.address(), blob);
        }
        let streamed = blob.filter(|_| length > buffered);
        let buffers = match streamed {
            Some(_) => Some(
                self.memory
                    .transfers
                    .charge(visitor, TRANSFER_BYTES)
                    .await
                    .map_err(|_| unsent())?,
            ),
            None => None,
        };
        let held = if streamed.is_some() { 0 } else { length };
        let bytes = held.saturating_add(FIELD_COPIES * certified.answer.fields.len());
        // Admission covers a small response.
        if bytes > INLINE_BYTES && charge.grow(bytes, bytes).await.is_err() {
            return Err(unsent());
        }
        if let Some((blob, buffers)) = streamed.zip(buffers) {
            let (reply, rest) = self
                .begin_download(front, certified, asked, blob)
                .await
                .map_err(|it| unreadable(&it))?;
            return Ok(Served::Stored(reply, Box::new(rest), buffers));
        }
        let content = front
            .driver
            .read_content(&certified.answer)
            .await
            .map_err(|it| unreadable(&it))?;
        let digest = |known| asked.digests.repr_digest(known, &content);
        let reply = reply::certified(certified, content.clone(), digest, asked, self.transport);
        Ok(Served::Whole(reply))
    }

    async fn begin_download(
        &self,
        front: &Front,
        certified: &Proved,
        asked: &Asked,
        blob: Blob,
    ) -> std::io::Result<(Reply, BlobReader)> {
        let blobs = front.driver.blobs();
        let (wanted, whole, mut rest) = (asked.digests, blobs.reader(&blob)?, blobs.reader(&blob)?);
        let digest = run_blocking(move || wanted.stored_repr_digest(blob.digest, whole)).await?;
        let first = rest.chunk().await?.unwrap_or_default();
        let reply = reply::certified(certified, first, |_| digest, asked, self.transport);
        Ok((reply, rest))
    }

    /// Has a request ordered and answers it.
    async fn order(
        &self,
        front: &Arc<Front>,
        head: &Parts,
        visitor: &Visitor,
        mut request: Request,
        upload: HeldBody,
        charge: &mut Charge,
    ) -> Served {
        let mut copies = None;
        if let Some((links, blob)) = front.links.as_ref().zip(request.body.blob()) {
            copies = links.copy(blob).await;
            // A key of the gateway's own lasts a minute, which must not include the copying.
            let renewed = front.canonical(head, Body::Blob(blob));
            match copies.as_ref().ok_or_else(uncopied).and(renewed) {
                Ok(renewed) => request = renewed,
                Err(problem) => return Served::Whole(reply::problem(&problem)),
            }
        }
        let Ok(key) = IdempotencyKey::new(&request.key) else {
            return Served::Whole(reply::problem(&not_accepted(NotAccepted::Invalid)));
        };
        let asked = Asked {
            method: head.method.clone(),
            key,
            digests: WantedDigests::of(&head.headers),
        };
        let submitted = self
            .submit(Arc::clone(front), head, request, upload.charge.address())
            .await;
        // Held until now, which also bounds the bodies that wait on the disk.
        drop((upload, copies));
        let served = async {
            let certified = submitted?;
            let reply = self.reply(front, &certified, &asked, visitor, charge);
            let (mut served, size) = (reply.await?, certified.proof.note.checkpoint.size);
            self.add_consistency(front, head, size, &mut served).await;
            Ok(served)
        };
        let served: Result<Served, Problem> = served.await;
        served.unwrap_or_else(|problem| Served::Whole(refusal(&problem, &asked)))
    }
}

/// A body from the app, and what is kept until its end.
fn lasting(body: StreamedBody, kept: impl Send + 'static) -> StreamedBody {
    let body = body.map_frame(move |frame| {
        let _ = &kept;
        frame
    });
    body.boxed_unsync()
}

/// A problem with the key under which the request is to be sent again.
fn refusal(problem: &Problem, asked: &Asked) -> Reply {
    let mut reply = reply::problem(problem);
    reply::name_key(reply.headers_mut(), &asked.key);
    reply
}

fn is_well_known(path: &str) -> bool {
    let rest = path.strip_prefix(well_known::PREFIX);
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// What is known of the length stays: it is that of the response to GET.
fn leave_out_body(reply: &mut Reply) {
    let length = std::mem::take(reply.body_mut()).len();
    if length > 0 {
        reply
            .headers_mut()
            .insert(header::CONTENT_LENGTH, HeaderValue::from(length));
    }
}

fn not_accepted(why: NotAccepted) -> Problem {
    let detail = format!("This gateway will not run the request: {why}.");
    Problem::new(ProblemKind::NotAccepted, detail).retry_after(RETRY_SECONDS)
}

fn uncopied() -> Problem {
    let detail = "The request was not run: too few replicas have received its large body. They may \
                  be unreachable, busy with other large bodies, or short of disk space.";
    Problem::new(ProblemKind::NotAccepted, detail).retry_after(RETRY_SECONDS)
}

fn unreadable(error: &std::io::Error) -> Problem {
    let detail = format!("The response is certified, but this replica cannot read it: {error}.");
    Problem::new(ProblemKind::NotAccepted, detail).retry_after(RETRY_SECONDS)
}

fn unsent() -> Problem {
    let detail = "The response is ready, but unread responses for your address fill its share \
                of this gateway's memory.";
    Problem::new(ProblemKind::Unsent, detail).retry_after(RETRY_SECONDS)
}

/// Rule 11: the 410 that a gateway gives by itself.
fn gone(why: SubmitError) -> Problem {
    Problem::new(
        ProblemKind::KeyGone,
        format!("The request has no response here, because {why}."),
    )
}

fn undecided() -> Problem {
    let detail = "The request was accepted and sent to the other replicas, but its response \
                was not certified in time; too few replicas may be connected.";
    Problem::new(ProblemKind::Undecided, detail).retry_after(RETRY_SECONDS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_whole_segment_is_well_known() {
        for path in [
            "/.well-known/byzantine",
            "/.well-known/byzantine/",
            "/.well-known/byzantine/x",
        ] {
            assert!(is_well_known(path), "{path}");
        }
        for path in ["/.well-known/byzantine2", "/.well-known/", "/"] {
            assert!(!is_well_known(path), "{path}");
        }
    }
}
