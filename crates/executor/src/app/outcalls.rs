//! Answers the app's outcalls from the log, during each execution of a request.
//!
//! An outcall gets the first unused record of its request that has its digest, in the first execution and
//! in every replay. So neither the order in which outcalls arrive nor a stray one changes what another
//! gets. Only the first execution has its bytes voted for.

pub(crate) mod log;
pub(crate) mod ports;

use std::ops::Range;
use std::sync::atomic::{AtomicU8, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use byzantine_base::message::outcall::{OutcallRequest, OutcallResponse};
use byzantine_base::message::response::Received;
use byzantine_base::message::rules::HttpRules;
use byzantine_base::runtime::tasks::lock;
use byzantine_base::telemetry::Telemetry;
use byzantine_behavior::Feature;
use byzantine_consensus::limits::OUTCALLS;
use byzantine_consensus::{BatchId, Execution, ExecutionItem, Outcall, OutcallVote, Sequence};
use byzantine_determinism::UpstreamFile;
use byzantine_proof::Digest;
use byzantine_status::OutcallOutcome;
use http::HeaderValue;
use log::{Lost, OutcallLog};
use ports::{Asked, Desk, Ports};
use tokio::time::Instant;

use super::failure::CallFailure;
use super::stamp::summary;

/// How much longer than the upstream's timeout a record is expected.
const MARGIN: Duration = Duration::from_secs(3);

/// An app that responds while an outcall has waited this long has given it up. One that responds sooner,
/// and keeps the connection, has not awaited it, and would be rebuilt for every such request.
const PATIENCE: Duration = Duration::from_millis(100);

/// How long the outcome is awaited after the app has hung up, so that its next execution need not wait.
const OUTCOME_WAIT: Duration = Duration::from_mins(1);

/// Added to the response of an app that has asked for other bytes in place of recorded ones. The response
/// then differs from the certified one, even if the app has hidden its 504.
const DIFFERING: &str = "outcall-differs";

/// The outcalls of one app.
pub(crate) struct Outcalls {
    ports: Arc<Ports>,
    waiting: Option<Arc<UpstreamFile>>,
    telemetry: Option<Arc<Telemetry>>,
    log: OutcallLog,
    /// The batch that the app executes in its turn, and whose responses are this member's votes.
    live: Option<Sequence>,
    /// The last such calling request, and how many of its positions the app has looked at.
    reached: Mutex<Option<(BatchId, Arc<AtomicU8>)>>,
}

/// One execution of one request.
pub(crate) struct Attempt {
    ports: Arc<Ports>,
    waiting: Option<Arc<UpstreamFile>>,
    /// Absent in a replay.
    telemetry: Option<Arc<Telemetry>>,
    log: OutcallLog,
    rules: Arc<HttpRules>,
    request: String,
    is_calling: bool,
    is_live: bool,
    /// The position after the records that were read. Absent once the request is known to be closed.
    next: Option<Outcall>,
    reached: Arc<AtomicU8>,
    /// The digests and bodies of the records that were read, and that no outcall has got.
    unused: Vec<(Digest, Bytes)>,
    /// Whether an outcall has got no record.
    has_missed: bool,
    pending: Option<Pending>,
}

/// The outcall for which the app waits.
struct Pending {
    asked: Asked,
    since: Instant,
    /// Whether its outcome was not known at once.
    has_waited: bool,
}

impl Outcalls {
    pub(crate) fn new(
        ports: Ports,
        waiting: Option<Arc<UpstreamFile>>,
        log: OutcallLog,
        telemetry: Option<Arc<Telemetry>>,
    ) -> Self {
        if let Some(telemetry) = telemetry.clone() {
            ports.report_to(move |it| telemetry.note_outcall(&it.upstream, it.outcome, None, None));
        }
        Self {
            ports: Arc::new(ports),
            waiting,
            telemetry,
            log,
            live: None,
            reached: Mutex::default(),
        }
    }

    /// See [`Ports::watch`].
    pub(crate) fn watch(&self) -> impl Fn() -> bool + use<> {
        self.ports.watch()
    }

    pub(crate) fn set_log(&mut self, log: OutcallLog) {
        self.log = log;
    }

    /// Says which batch the app executes in its turn. A replay, a trial or a muted app has none.
    pub(crate) fn set_live(&mut self, batch: Option<&Execution>) {
        self.live = batch.map(|it| it.sequence);
        let claim = batch.and_then(|it| OutcallVote::claimed_by(&it.items.first()?.request));
        if let (Some(claim), Some(telemetry)) = (claim, &self.telemetry)
            && let Some((batch, reached)) = &*lock(&self.reached)
            && *batch == claim.outcall.batch
            && reached.load(Ordering::Relaxed) < claim.outcall.number
        {
            telemetry.note_outcall("", OutcallOutcome::Unused, None, None);
        }
    }

    pub(crate) fn attempt(
        &self,
        batch: &Execution,
        item: &ExecutionItem,
        rules: Arc<HttpRules>,
    ) -> Attempt {
        let (sequence, digest, request) = (batch.sequence, batch.batch, &item.request);
        let (batch, is_live) = (BatchId { sequence, digest }, self.live == Some(sequence));
        let agreed = rules.outcalls.as_ref();
        let is_calling = agreed.is_some_and(|it| it.is_calling(&request.method, &request.target));
        let reached = Arc::default();
        if is_calling && is_live {
            *lock(&self.reached) = Some((batch, Arc::clone(&reached)));
        }
        Attempt {
            ports: Arc::clone(&self.ports),
            waiting: self.waiting.clone(),
            telemetry: self.telemetry.clone().filter(|_| is_live),
            log: self.log.clone(),
            rules,
            request: summary(item),
            is_calling,
            is_live,
            next: Some(Outcall::first(batch)),
            reached,
            unused: Vec::new(),
            has_missed: false,
            pending: None,
        }
    }
}

impl Attempt {
    pub(crate) const fn is_calling(&self) -> bool {
        self.is_calling
    }

    /// Answers outcalls until `call`, which sends the request to the app, has ended. `is_rebuilt` says
    /// whether an app is replaced after a failed execution.
    pub(crate) async fn during(
        mut self: Box<Self>,
        mut call: impl Future<Output = Result<Received, CallFailure>> + Unpin,
        is_rebuilt: bool,
    ) -> Result<Received, CallFailure> {
        let mut desk = self.ports.open_desk();
        let mut result = tokio::select! {
            biased;
            result = &mut call => result,
            failure = self.answer_all(&mut desk) => {
                // A handler that went on would take the positions of the next request.
                if !is_rebuilt {
                    self.set_waiting(false);
                    tokio::select! {
                        _ = call => {}
                        () = desk.fail_all() => {}
                    }
                }
                return Err(failure);
            }
        };
        drop(desk);
        // What an app does without the outcome depends on timing, so it is no result of the call.
        let ended_itself = (result.as_ref().err())
            .is_none_or(|it| it.is_final() || matches!(it, CallFailure::TimedOut));
        let has_given_up = |it: &Pending| it.has_waited && it.since.elapsed() >= PATIENCE;
        if ended_itself
            && (self.pending.as_ref()).is_some_and(|it| has_given_up(it) || it.has_hung_up())
        {
            self.count(OutcallOutcome::HungUp, None);
            // With a 504, a handler that goes on might try again.
            let found = tokio::time::timeout(OUTCOME_WAIT, self.find_record()).await;
            if let (Ok(Ok(Ok(body))), Some(pending)) = (found, self.pending.take()) {
                pending.asked.respond(OutcallResponse::of_record(&body).0);
            }
            return Err(CallFailure::WithoutOutcome);
        }
        if let (true, Ok(received)) = (self.has_missed && !self.unused.is_empty(), &mut result) {
            let call = &self.request;
            tracing::warn!(
                call,
                "the app asked for other outcalls than the recorded ones"
            );
            let headers = &mut received.response.headers;
            headers.insert(DIFFERING, HeaderValue::from_static("1"));
        }
        result
    }

    /// Returns only if this execution cannot go on.
    async fn answer_all(&mut self, desk: &mut Desk) -> CallFailure {
        let mut last_wait: Option<(Arc<OutcallRequest>, Range<Instant>)> = None;
        loop {
            let mut asked = desk.next().await;
            if self.rules.responder.rules().has(Feature::FaithfulOutcalls) {
                asked.request = Arc::new(asked.request.faithful());
            }
            let (upstream, arrived) = (&asked.request.upstream, asked.arrived);
            let agreed = self.rules.outcalls.as_ref().filter(|_| self.is_calling);
            let is_agreed = agreed.is_some_and(|it| it.upstreams().contains(upstream));
            let overlapped = last_wait.as_ref().filter(|it| arrived < it.1.end);
            // An app that calls again after such a time has given the earlier outcall up.
            let is_retry = overlapped.is_some_and(|(earlier, wait)| {
                earlier.upstream == *upstream && arrived >= wait.start + PATIENCE
            });
            self.pending = Some(Pending {
                asked,
                since: Instant::now(),
                has_waited: false,
            });
            if overlapped.is_some() && !is_retry {
                self.count(OutcallOutcome::Overlapping, None);
            }
            let response = if is_agreed && is_retry {
                self.count(OutcallOutcome::HungUp, None);
                Err(Lost)
            } else if is_agreed {
                self.answer().await
            } else {
                self.count(OutcallOutcome::NotCalling, None);
                Ok(OutcallResponse::not_calling())
            };
            match (response, self.pending.take()) {
                (Ok(response), Some(pending)) => {
                    if pending.has_waited {
                        let request = Arc::clone(&pending.asked.request);
                        last_wait = Some((request, pending.since..Instant::now()));
                    }
                    pending.asked.respond(response);
                }
                _ => return CallFailure::WithoutOutcome,
            }
        }
    }

    /// Rule 100: the outcome that the log has for the pending outcall, or will have.
    async fn answer(&mut self) -> Result<OutcallResponse, Lost> {
        let since = Instant::now();
        self.set_waiting(true);
        let found = self.find_record().await?;
        if self.pending.as_ref().is_some_and(Pending::has_hung_up) {
            self.count(OutcallOutcome::HungUp, None);
            return Err(Lost);
        }
        self.has_missed |= found.is_err();
        let (response, outcome) = match found {
            Ok(body) => OutcallResponse::of_record(&body),
            Err(why) if self.unused.is_empty() => (OutcallResponse::unrecorded(), why),
            Err(_) => (OutcallResponse::unrecorded(), OutcallOutcome::Differing),
        };
        let took = (outcome != OutcallOutcome::Closed).then(|| since.elapsed());
        self.count(outcome, took);
        self.set_waiting(false);
        Ok(response)
    }

    /// The body of the pending outcall's record, or why there is none. At each position that is not decided
    /// yet, a live execution asks for that outcall.
    async fn find_record(&mut self) -> Result<Result<Bytes, OutcallOutcome>, Lost> {
        let pending = self.pending.as_mut().ok_or(Lost)?;
        let (request, limit) = (
            Arc::clone(&pending.asked.request),
            pending.asked.timeout + MARGIN,
        );
        let digest = request.digest();
        loop {
            if let Some(position) = self.unused.iter().position(|it| it.0 == digest) {
                return Ok(Ok(self.unused.remove(position).1));
            }
            let Some(outcall) = self.next.filter(|it| it.number <= OUTCALLS) else {
                return Ok(Err(OutcallOutcome::Closed));
            };
            self.reached.store(outcall.number, Ordering::Relaxed);
            let undecided = || {
                pending.has_waited = true;
                if self.is_live {
                    self.log.ask(outcall, Arc::clone(&request));
                }
            };
            let record = self
                .log
                .outcome(outcall, Instant::now() + limit, undecided)
                .await?;
            self.next = record.is_some().then(|| outcall.next());
            match record {
                Some(record) => self.unused.push(record),
                None => return Ok(Err(self.log.why_none(outcall))),
            }
        }
    }

    /// Counts the pending outcall.
    fn count(&self, outcome: OutcallOutcome, took: Option<Duration>) {
        if let (Some(telemetry), Some(pending)) = (&self.telemetry, &self.pending) {
            let upstream = &pending.asked.request.upstream;
            telemetry.note_outcall(upstream, outcome, Some(&self.request), took);
        }
    }

    fn set_waiting(&self, is_waiting: bool) {
        if let Some(file) = &self.waiting {
            file.set_waiting(is_waiting);
        }
    }
}

impl Drop for Attempt {
    fn drop(&mut self) {
        if self.reached.load(Ordering::Relaxed) > 0 {
            self.set_waiting(false);
        }
    }
}

impl Pending {
    /// An app may close its sending side with the request. That counts only if it had to wait, so that
    /// its next execution, which need not, gets through.
    fn has_hung_up(&self) -> bool {
        self.has_waited && self.asked.is_closed()
    }
}
