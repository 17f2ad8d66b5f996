//! Runs ordered requests on the app, strictly in order, and makes answers of its responses.
//!
//! The app is only ever sent a call after all calls before it. What this replica cannot know - a
//! response lost in a crash, or too late - is `Lost`, never guessed: the others settle it, and an
//! app whose state has become doubtful is brought up to date or rebuilt before it counts again.

mod client;
pub mod determinism;
mod failure;
mod instance;
mod late;
mod listening;
mod outcome_log;
mod recovery;
mod replay;
mod replay_check;
mod skipped_calls;
mod snapshot_io;
mod snapshotting;
mod stamp;
mod stream;
mod unread_body;

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use byzantine_consensus::limits::INLINE_BYTES;
use byzantine_consensus::{
    Answer, Blob, Body, Execution, ExecutionItem, Judgement, Outcome, Sequence,
};
use byzantine_proof::{RequestBase, ResponseLeaf};
use http_body_util::Full;
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::config::Behavior;
use crate::config::{App, ReplayCheck, StateKind};
use crate::executor::determinism::Inputs;
use crate::message::request::is_safe;
use crate::message::response::{AppBody, AppResponse, Responder};
use crate::runtime::interposer::Interposer;
use crate::storage::blobs::BlobStore;
use crate::storage::disk_space::RoomWatch;
use crate::storage::snapshots::Snapshots;
use crate::submission::{AppHealth, ExecutorPort, History};

use client::AppClient;
use failure::CallFailure;
use instance::{Instance, Instances};
use late::LateCall;
use outcome_log::OutcomeLog;
use recovery::{AppState, Readiness};
use replay_check::ReplayChecker;
use skipped_calls::LeftOut;
use stamp::Stamp;

pub use late::LATE_TIMEOUT;
pub use snapshotting::SNAPSHOT_CHECKPOINTS;

/// The most reads on the app at once: as many answers of `http.maxBodyBytes` are in memory, 16 MiB
/// by default.
const MAX_CONCURRENT: usize = 16;

/// How often a call that the app does not survive is sent. Once may be an accident; each time more
/// costs every replica another start of its app, for one request.
const MAX_ATTEMPTS: usize = 2;

/// What an executor is made of.
pub struct ExecutorParts {
    /// Its two ends to the driver.
    pub port: ExecutorPort,
    /// Every call ever handed over, as far back as it is kept.
    pub history: Arc<dyn History>,
    /// Snapshots of the app's state; none are made without `app.state.snapshotPath`.
    pub snapshots: Arc<Snapshots>,
    /// Long bodies of requests and answers.
    pub blobs: Arc<BlobStore>,
    /// How full the disk is.
    pub room: Arc<RoomWatch>,
    /// `consensus.checkpointInterval`.
    pub checkpoint_interval: u64,
    /// Makes answers of responses.
    pub responder: Responder,
    /// The app.
    pub app: App,
    /// What it takes for time and randomness.
    pub inputs: Inputs,
    /// What the app sees as `Host`: `<name>.<namespace>`.
    pub host: String,
    /// The largest response body in bytes.
    pub max_body_bytes: usize,
    /// A file of the executor's own, in the sidecar's data directory: which start of the app was
    /// used last.
    pub instance_record: PathBuf,
    /// Another one: the outcomes of the batch that is being executed.
    pub outcome_log: PathBuf,
    /// A third one: the calls that replays leave out.
    pub left_out: PathBuf,
    /// How long the app may take for one call before its state counts as unknown: [`LATE_TIMEOUT`].
    pub late_timeout: Duration,
    /// Where the app's health is announced.
    pub health: watch::Sender<AppHealth>,
    /// Alters the app's responses in tests; honest otherwise.
    pub interposer: Arc<dyn Interposer>,
    /// Told how long each call took.
    pub observer: Box<dyn Fn(Duration) + Send + Sync>,
}

/// The executor of one replica.
pub struct Executor {
    port: ExecutorPort,
    history: Arc<dyn History>,
    snapshots: Arc<Snapshots>,
    blobs: Arc<BlobStore>,
    room: Arc<RoomWatch>,
    snapshot_interval: u64,
    responder: Responder,
    app: App,
    inputs: Inputs,
    client: Arc<AppClient>,
    instances: Arc<Instances>,
    health: watch::Sender<AppHealth>,
    interposer: Arc<dyn Interposer>,
    observer: Box<dyn Fn(Duration) + Send + Sync>,
    outcome_log: PathBuf,
    state: AppState,
    /// The batch being executed, or else the last one that was.
    executing: Sequence,
    /// The last batch that called the app.
    last_called: Sequence,
    /// The last call of the batches that are behind it; the app is ready once it has that one.
    due: u64,
    /// Whether batches that the journal had at the start may still be on their way here.
    starting: bool,
    checker: ReplayChecker,
    /// The last call, if the app dropped its connection and has responded to none since.
    dropped: Option<u64>,
    /// What `dropped` was when the previous instance ended: that call may have ended it.
    suspect: Option<u64>,
    /// Calls that the app did not survive or answer.
    left_out: LeftOut,
    /// The call that the app still works on after `app.timeout`.
    late: Option<LateCall>,
    late_timeout: Duration,
    /// What diverged before this batch was another state of the app.
    rebuilt_from: Sequence,
    /// When an app that is up to date was last asked for its health.
    health_checked: Instant,
    /// A call whose replay ran out of time, and how often.
    stumble: (u64, usize),
    /// A durable app that has executed this call has a wrong state on its disk.
    diverged_at: Option<u64>,
}

impl Executor {
    /// An executor that has not looked at the app yet.
    pub fn new(parts: ExecutorParts) -> Self {
        let address = parts.app.address.clone();
        let behavior = parts.responder.rules().behavior();
        let client = AppClient::new(
            address,
            parts.host,
            parts.max_body_bytes,
            behavior,
            parts.app.timeout,
        );
        let mode = match behavior {
            Behavior::V1 => ReplayCheck::Report,
            Behavior::V2 => ReplayCheck::Strict,
        };
        let marker = parts.left_out.with_file_name("replay-mismatch");
        let checker = ReplayChecker::new(mode, parts.app.state.kind, marker);
        let instances = Instances::of(&parts.app, parts.instance_record);
        Self {
            port: parts.port,
            history: parts.history,
            snapshots: parts.snapshots,
            blobs: parts.blobs,
            room: parts.room,
            snapshot_interval: parts
                .checkpoint_interval
                .saturating_mul(SNAPSHOT_CHECKPOINTS),
            responder: parts.responder,
            app: parts.app,
            inputs: parts.inputs,
            client: Arc::new(client),
            instances: Arc::new(instances),
            health: parts.health,
            interposer: parts.interposer,
            observer: parts.observer,
            outcome_log: parts.outcome_log,
            state: AppState::Unknown,
            executing: Sequence(0),
            last_called: Sequence(0),
            due: 0,
            starting: true,
            checker,
            dropped: None,
            suspect: None,
            left_out: LeftOut::open(parts.left_out),
            late: None,
            late_timeout: parts.late_timeout,
            rebuilt_from: Sequence(0),
            health_checked: Instant::now(),
            stumble: (0, 0),
            diverged_at: None,
        }
    }

    /// Names the last batch in the ledger, behind which the driver goes on: the app is brought up
    /// to there at the start instead of with the first batch.
    #[must_use]
    pub fn starting_after(self, last: Sequence) -> Self {
        Self {
            executing: last,
            last_called: last,
            ..self
        }
    }

    /// Names the last call in the ledger, by which the progress of the first replay is measured.
    #[must_use]
    pub fn with_last_call(self, due: u64) -> Self {
        Self { due, ..self }
    }

    /// Overrides what a replayed write with another response leads to.
    #[must_use]
    pub fn checking_replays(mut self, mode: Option<ReplayCheck>) -> Self {
        if let Some(mode) = mode {
            self.checker.set_mode(mode);
        }
        self
    }

    /// Runs until the driver stops, or the disk fails: nothing may be executed unnoted.
    pub async fn run(mut self) {
        if let Err(error) = self.run_noting().await {
            let path = self.outcome_log.display();
            tracing::error!(%error, %path, "outcomes cannot be noted: nothing is executed any \
                more; make room on the disk or repair it, then restart this replica");
        }
    }

    async fn run_noting(&mut self) -> io::Result<()> {
        let mut log = OutcomeLog::open(&self.outcome_log)?;
        self.bring_up_to_date().await;
        let mut checks = tokio::time::interval(self.instances.check_interval());
        checks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            if self.port.executions.is_empty() {
                self.catch_up().await;
            }
            tokio::select! {
                execution = self.port.executions.recv() => {
                    let Some(execution) = execution else { return Ok(()) };
                    if !self.take(execution, &mut log).await? {
                        return Ok(());
                    }
                }
                Ok(()) = self.port.diverged.changed() => self.note_divergence().await,
                _ = checks.tick() => {
                    self.check_app().await;
                    self.snapshot_at_rest().await;
                }
            }
        }
    }

    /// Runs a batch and reports it; false when the driver has stopped. What was recorded before a
    /// restart is not reported again: it is replayed if the app's state lacks it.
    async fn take(&mut self, execution: Execution, log: &mut OutcomeLog) -> io::Result<bool> {
        let sequence = execution.sequence;
        self.snapshot_before(&execution).await;
        self.executing = sequence;
        let due = execution
            .items
            .iter()
            .rev()
            .find_map(ordinal)
            .unwrap_or(self.due);
        if execution.recorded.is_some() {
            self.due = due;
            return Ok(true);
        }
        self.starting = false;
        let outcomes = self.execute(execution, log).await?;
        self.due = due;
        Ok(self.port.outcomes.send(sequence, outcomes).await)
    }

    /// One outcome per item, in order; each is noted before the next call is sent, and what a
    /// killed process had noted is not asked for again.
    async fn execute(
        &mut self,
        execution: Execution,
        log: &mut OutcomeLog,
    ) -> io::Result<Vec<Outcome>> {
        if self.port.diverged.has_changed().unwrap_or(false) {
            self.note_divergence().await;
        }
        let noted = log.begin(execution.sequence)?;
        let mut outcomes = self.resumed(&execution, noted);
        while let Some(item) = execution.items.get(outcomes.len()) {
            let rest = &execution.items[outcomes.len()..];
            let together = self.concurrent(rest);
            let next = if together > 1 {
                self.perform_together(&execution, &rest[..together]).await
            } else {
                vec![self.perform(&execution, item).await]
            };
            for outcome in next {
                let outcome = self.set_apart(outcome)?;
                log.note(&outcome)?;
                outcomes.push(outcome);
            }
        }
        Ok(outcomes)
    }

    /// What a killed process had noted for a batch. An answer is lost if its long content is, or if
    /// it is another item's: a batch that was certified meanwhile comes with its calls alone.
    fn resumed(&self, execution: &Execution, noted: Vec<Outcome>) -> Vec<Outcome> {
        let usable = |answer: &Answer, item: &ExecutionItem| {
            let leaf = ResponseLeaf::parse(&String::from_utf8_lossy(&answer.leaf));
            leaf.is_ok_and(|leaf| leaf.index == item.place.index)
                && answer
                    .blob()
                    .is_none_or(|blob| self.blobs.keep_again(&blob))
        };
        let outcomes = noted.into_iter().zip(&execution.items);
        let checked = outcomes.map(|(outcome, item)| match outcome {
            Some(answer) if !usable(&answer, item) => None,
            outcome => outcome,
        });
        checked.collect()
    }

    /// How many items at the front may run at once: reads, if the app says that they change
    /// nothing. Durable apps note the ordinal of every call, so they get one at a time.
    fn concurrent(&self, items: &[ExecutionItem]) -> usize {
        let durable = self.app.state.kind == StateKind::Durable;
        if !self.app.concurrent_reads || durable || self.inputs.are_provided() {
            return 1;
        }
        let safe = |item: &&ExecutionItem| {
            let request = &item.request;
            let called = ordinal(item).is_some() && is_safe(&request.method);
            called && self.responder.admit(item.place, request).is_ok()
        };
        items.iter().take(MAX_CONCURRENT).take_while(safe).count()
    }

    /// Runs one item.
    async fn perform(&mut self, execution: &Execution, item: &ExecutionItem) -> Outcome {
        let place = item.place;
        let ordinal = match item.judgement {
            Judgement::Call(ordinal) => ordinal,
            Judgement::Reused(sequence, index) => {
                return Some(
                    self.responder
                        .reused(place, &item.request, (sequence, index)),
                );
            }
            Judgement::Late => {
                return Some(self.responder.late(place, &item.request));
            }
        };
        let base = match self.responder.admit(place, &item.request) {
            Ok(base) => base,
            Err(answer) => {
                self.skip(ordinal);
                return Some(*answer);
            }
        };
        let mut attempts = 0;
        while attempts < MAX_ATTEMPTS {
            let Readiness::Send(instance) = self.bring_to(ordinal).await else {
                return None;
            };
            let Some(request) = self.begun(execution, item, ordinal) else {
                break;
            };
            let result = self.call(request, &instance, ordinal).await;
            // Only an app with its state in memory may not be sent a call again. For the others a
            // second attempt tells a handler that throws from a connection that was closing.
            let repeatable = self.app.state.kind != StateKind::Memory && attempts == 0;
            if repeatable && matches!(result, Err(CallFailure::Dropped)) {
                self.state = AppState::Unknown;
                attempts += 1;
                continue;
            }
            match self
                .conclude((item, &base), instance, ordinal, result)
                .await
            {
                Some(outcome) => return outcome,
                None => attempts += usize::from(self.is_in_doubt()),
            }
        }
        self.leave_out(ordinal);
        self.skip(ordinal);
        None
    }

    /// What a call's result means; `None` when it is to be sent again.
    async fn conclude(
        &mut self,
        (item, base): (&ExecutionItem, &RequestBase),
        instance: Instance,
        ordinal: u64,
        result: Result<AppResponse, CallFailure>,
    ) -> Option<Outcome> {
        let result = result.map(|response| self.interposed(response));
        match self.answer((item, base), ordinal, result) {
            Ok(answer) => {
                self.applied(instance, ordinal);
                Some(Some(answer))
            }
            Err(failure) => {
                tracing::warn!(ordinal, %failure, "a call to the app failed");
                if matches!(failure, CallFailure::Late) {
                    return Some(None);
                }
                self.doubt(instance, ordinal, is_safe(&item.request.method), &failure)
                    .await;
                matches!(failure, CallFailure::TimedOut).then_some(None)
            }
        }
    }

    /// The answer to a call that the app is done with.
    fn answer(
        &mut self,
        (item, base): (&ExecutionItem, &RequestBase),
        ordinal: u64,
        result: Result<AppResponse, CallFailure>,
    ) -> Result<Answer, CallFailure> {
        let (place, request, responder) = (item.place, &item.request, &self.responder);
        let dropped = matches!(result, Err(CallFailure::Dropped));
        let answer = match result {
            Ok(response) => responder.answer_admitted(place, request, base, response),
            Err(CallFailure::Unreadable(_)) => responder.unreadable(place, request),
            Err(CallFailure::Dropped) => responder.dropped(place, request),
            Err(CallFailure::EventStream) => responder.event_stream(place, request),
            Err(failure) => return Err(failure),
        };
        self.dropped = dropped.then_some(ordinal);
        Ok(answer)
    }

    /// Runs consecutive safe items at once; those that fail are then run one by one.
    async fn perform_together(
        &mut self,
        execution: &Execution,
        items: &[ExecutionItem],
    ) -> Vec<Outcome> {
        let first = items.iter().find_map(ordinal).unwrap_or_default();
        let Readiness::Send(instance) = self.bring_to(first).await else {
            return vec![None; items.len()];
        };
        let results = self.call_together(execution, items, &instance).await;
        let mut outcomes = Vec::with_capacity(items.len());
        for (item, result) in items.iter().zip(results) {
            let number = ordinal(item).unwrap_or_default();
            let base = self.responder.admit(item.place, &item.request);
            let concluded = match (result, base) {
                (Some(result), Ok(base)) if !matches!(self.state, AppState::Unknown) => {
                    self.conclude((item, &base), instance.clone(), number, result)
                        .await
                }
                _ => None,
            };
            outcomes.push(match concluded {
                Some(outcome) => outcome,
                None => self.perform(execution, item).await,
            });
        }
        outcomes
    }

    /// The results, `None` where there is none for whatever reason.
    async fn call_together(
        &self,
        execution: &Execution,
        items: &[ExecutionItem],
        instance: &Instance,
    ) -> Vec<Option<Result<AppResponse, CallFailure>>> {
        let started = Instant::now();
        let mut calls = JoinSet::new();
        for (position, item) in items.iter().enumerate() {
            let request = ordinal(item).and_then(|number| self.stamped(execution, item, number));
            let Some(request) = request else { continue };
            let (client, instances) = (Arc::clone(&self.client), Arc::clone(&self.instances));
            let (instance, limit) = (instance.clone(), self.app.timeout);
            let call = async move { client.call(request, (&instances, &instance), limit).await };
            calls.spawn(async move { (position, call.await) });
        }
        let mut results: Vec<_> = items.iter().map(|_| None).collect();
        while let Some(done) = calls.join_next().await {
            if let Ok((position, result)) = done {
                results[position] = Some(result);
            }
        }
        (self.observer)(started.elapsed());
        results
    }

    /// The next call, whose time and randomness an unmodified app sees from now on.
    fn begun(
        &mut self,
        execution: &Execution,
        item: &ExecutionItem,
        ordinal: u64,
    ) -> Option<http::Request<Full<Bytes>>> {
        Stamp::new(execution.batch, item.place, ordinal).begin(&mut self.inputs);
        self.stamped(execution, item, ordinal)
    }

    fn stamped(
        &self,
        execution: &Execution,
        item: &ExecutionItem,
        ordinal: u64,
    ) -> Option<http::Request<Full<Bytes>>> {
        let (request, site) = (&item.request, (self.responder.rules(), self.client.host()));
        let body = match &request.body {
            Body::Inline(bytes) => bytes.clone(),
            Body::Blob(blob) => self.blob(blob)?,
        };
        Stamp::new(execution.batch, item.place, ordinal).request(&self.inputs, site, request, body)
    }

    /// A long body, which was here when its request was agreed to.
    fn blob(&self, blob: &Blob) -> Option<Bytes> {
        let read = self.blobs.read(blob);
        let lost =
            |error| tracing::error!(%error, "the body of a request is lost; look at the disk");
        read.map_err(lost).ok()
    }

    /// Puts a long content where it takes no memory; the answer names it.
    fn set_apart(&self, outcome: Outcome) -> io::Result<Outcome> {
        let Some(mut answer) = outcome else {
            return Ok(outcome);
        };
        if answer.content.len() > INLINE_BYTES
            && let Some(blob) = answer.blob()
        {
            self.blobs
                .keep(&blob, &std::mem::take(&mut answer.content))?;
        }
        Ok(Some(answer))
    }

    fn interposed(&self, mut response: AppResponse) -> AppResponse {
        if let AppBody::Whole(body) = &mut response.body {
            let (status, headers) = (&mut response.status, &mut response.headers);
            self.interposer.application_response(status, headers, body);
        }
        response
    }
}

/// The call's number, if the item is one.
fn ordinal(item: &ExecutionItem) -> Option<u64> {
    match item.judgement {
        Judgement::Call(ordinal) => Some(ordinal),
        Judgement::Reused(..) | Judgement::Late => None,
    }
}
