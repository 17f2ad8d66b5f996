//! Answers the app's outcalls from the log, during each execution of a request.
//!
//! The k-th outcall of the calling request at s gets what was committed at s+k, in the first execution
//! and in every replay. Only the first has its bytes voted for.

pub(in crate::executor) mod log;
pub(in crate::executor) mod ports;

use std::sync::atomic::{AtomicU8, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use byzantine_consensus::limits::OUTCALLS;
use byzantine_consensus::{BatchId, Execution, ExecutionItem, Outcall, OutcallVote, Sequence};
use byzantine_determinism::UpstreamFile;
use byzantine_status::OutcallOutcome;
use http::HeaderValue;

use super::failure::CallFailure;
use super::stamp::summary;
use crate::message::outcall::OutcallResponse;
use crate::message::response::Received;
use crate::message::rules::HttpRules;
use crate::runtime::tasks::lock;
use crate::telemetry::Telemetry;
use log::{Lost, OutcallLog};
use ports::{Asked, Desk, Ports};

/// How much longer than the upstream's timeout a record is expected.
const MARGIN: Duration = Duration::from_secs(3);

/// An app that responds while an outcall has waited this long has given it up. One that responds sooner,
/// and keeps the connection, has left the outcall to a background task.
const PATIENCE: Duration = Duration::from_secs(1);

/// How long the outcome is awaited after the app has hung up, so that its next execution need not wait.
const OUTCOME_WAIT: Duration = Duration::from_mins(1);

/// Added to the response of an app that has asked for other bytes than the record names. The response
/// then differs from the certified one, even if the app has hidden its 504.
const DIFFERING: &str = "outcall-differs";

/// The outcalls of one app.
pub(in crate::executor) struct Outcalls {
    ports: Arc<Ports>,
    waiting: Option<Arc<UpstreamFile>>,
    telemetry: Option<Arc<Telemetry>>,
    log: OutcallLog,
    /// The batch that the app executes in its turn, and whose responses are this member's votes.
    live: Option<Sequence>,
    /// The last such calling request, and how many outcalls it has made.
    made: Mutex<Option<(BatchId, Arc<AtomicU8>)>>,
}

/// One execution of one request.
pub(in crate::executor) struct Attempt {
    ports: Arc<Ports>,
    waiting: Option<Arc<UpstreamFile>>,
    /// Absent in a replay.
    telemetry: Option<Arc<Telemetry>>,
    log: OutcallLog,
    rules: Arc<HttpRules>,
    request: String,
    /// Absent unless the request is a calling one.
    next: Option<Outcall>,
    made: Arc<AtomicU8>,
    is_live: bool,
    /// Whether an earlier outcall had no usable record.
    is_closed: bool,
    has_differed: bool,
    pending: Option<Pending>,
}

/// The outcall for which the app waits.
struct Pending {
    asked: Asked,
    outcall: Outcall,
    since: Instant,
    /// Whether its outcome was not known at once.
    has_waited: bool,
}

impl Outcalls {
    pub(in crate::executor) fn new(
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
            made: Mutex::default(),
        }
    }

    pub(in crate::executor) fn set_log(&mut self, log: OutcallLog) {
        self.log = log;
    }

    /// Says which batch the app executes in its turn. A replay, a trial or a muted app has none.
    pub(in crate::executor) fn set_live(&mut self, batch: Option<&Execution>) {
        self.live = batch.map(|it| it.sequence);
        let claim = batch.and_then(|it| OutcallVote::claimed_by(&it.items.first()?.request));
        if let (Some(claim), Some(telemetry)) = (claim, &self.telemetry)
            && let Some((batch, made)) = &*lock(&self.made)
            && *batch == claim.outcall.batch
            && made.load(Ordering::Relaxed) < claim.outcall.number
        {
            telemetry.note_outcall("", OutcallOutcome::Unused, None, None);
        }
    }

    pub(in crate::executor) fn attempt(
        &self,
        batch: &Execution,
        item: &ExecutionItem,
        rules: Arc<HttpRules>,
    ) -> Attempt {
        let (sequence, digest, request) = (batch.sequence, batch.batch, &item.request);
        let (batch, is_live) = (BatchId { sequence, digest }, self.live == Some(sequence));
        let agreed = rules.outcalls.as_ref();
        let is_calling = agreed.is_some_and(|it| it.is_calling(&request.method, &request.target));
        let made = Arc::default();
        if is_calling && is_live {
            *lock(&self.made) = Some((batch, Arc::clone(&made)));
        }
        Attempt {
            ports: Arc::clone(&self.ports),
            waiting: self.waiting.clone(),
            telemetry: self.telemetry.clone().filter(|_| is_live),
            log: self.log.clone(),
            rules,
            request: summary(item),
            next: is_calling.then(|| Outcall::first(batch)),
            made,
            is_live,
            is_closed: false,
            has_differed: false,
            pending: None,
        }
    }
}

impl Attempt {
    pub(in crate::executor) const fn is_calling(&self) -> bool {
        self.next.is_some()
    }

    /// Answers outcalls until `call`, which sends the request to the app, has ended. `is_rebuilt` says
    /// whether an app is replaced after a failed execution.
    pub(in crate::executor) async fn during(
        mut self: Box<Self>,
        mut call: impl Future<Output = Result<Received, CallFailure>> + Unpin,
        is_rebuilt: bool,
    ) -> Result<Received, CallFailure> {
        let mut desk = self.ports.open_desk();
        let mut result = tokio::select! {
            biased;
            result = &mut call => result,
            failure = self.answer_all(&mut desk) => {
                // A handler that went on would take the positions of the next execution.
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
        if let Some(pending) = self.pending.take().filter(|_| ended_itself)
            && (pending.since.elapsed() >= PATIENCE || pending.has_hung_up())
        {
            return Err(self.hung_up(pending).await);
        }
        if let (true, Ok(received)) = (self.has_differed, &mut result) {
            let headers = &mut received.response.headers;
            headers.insert(DIFFERING, HeaderValue::from_static("1"));
        }
        result
    }

    /// Returns only if this execution cannot go on.
    async fn answer_all(&mut self, desk: &mut Desk) -> CallFailure {
        loop {
            let asked = desk.next().await;
            let agreed = self.rules.outcalls.as_ref();
            let is_agreed =
                agreed.is_some_and(|it| it.upstreams().contains(&asked.request.upstream));
            let Some(outcall) = self.next.filter(|_| is_agreed) else {
                self.count(&asked, OutcallOutcome::NotCalling, None);
                asked.respond(OutcallResponse::not_calling());
                continue;
            };
            self.next = Some(outcall.next());
            self.made.store(outcall.number, Ordering::Relaxed);
            if self.is_closed || outcall.number > OUTCALLS {
                self.count(&asked, OutcallOutcome::Closed, None);
                asked.respond(OutcallResponse::unrecorded());
            } else if let Err(failure) = self.answer(asked, outcall).await {
                return failure;
            }
        }
    }

    /// Rule 100: gives the app the outcome that the log has, or will have.
    async fn answer(&mut self, asked: Asked, outcall: Outcall) -> Result<(), CallFailure> {
        self.set_waiting(true);
        let (request, since) = (Arc::clone(&asked.request), Instant::now());
        let deadline = since + asked.timeout + MARGIN;
        let pending = self.pending.insert(Pending {
            asked,
            outcall,
            since,
            has_waited: false,
        });
        let (log, votes) = (&self.log, self.is_live);
        let undecided = || {
            pending.has_waited = true;
            if votes {
                log.ask(outcall, Arc::clone(&request));
            }
        };
        let outcome = log.outcome(outcall, deadline, undecided).await;
        let pending = self.pending.take().expect("it was inserted above");
        let record = outcome.map_err(|Lost| CallFailure::WithoutOutcome)?;
        if pending.has_hung_up() {
            return Err(self.hung_up(pending).await);
        }
        self.is_closed = record.as_ref().is_none_or(|it| it.0 != request.digest());
        let (response, outcome) = match record {
            None => (OutcallResponse::unrecorded(), self.log.why_none(outcall)),
            Some(_) if self.is_closed => (OutcallResponse::unrecorded(), OutcallOutcome::Differing),
            Some((_, body)) => OutcallResponse::of_record(&body),
        };
        if outcome == OutcallOutcome::Differing {
            self.has_differed = true;
            let (upstream, call) = (&request.upstream, &self.request);
            tracing::warn!(
                upstream,
                call,
                "the app asked for another outcall than the recorded one"
            );
        }
        self.count(&pending.asked, outcome, Some(since.elapsed()));
        self.set_waiting(false);
        pending.asked.respond(response);
        Ok(())
    }

    async fn hung_up(&self, pending: Pending) -> CallFailure {
        self.count(&pending.asked, OutcallOutcome::HungUp, None);
        let deadline = pending.since + pending.asked.timeout + MARGIN;
        let outcome = self.log.outcome(pending.outcall, deadline, || {});
        let _ = tokio::time::timeout(OUTCOME_WAIT, outcome).await;
        CallFailure::WithoutOutcome
    }

    fn count(&self, asked: &Asked, outcome: OutcallOutcome, took: Option<Duration>) {
        if let Some(telemetry) = &self.telemetry {
            telemetry.note_outcall(&asked.request.upstream, outcome, Some(&self.request), took);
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
        if self.made.load(Ordering::Relaxed) > 0 {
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
